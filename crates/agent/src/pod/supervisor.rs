//! Follows the pods that the API binds to this node, with one worker for each. Sandboxes whose pods no longer
//! exist are removed, but only after a complete list from the API. Evictions go to the pod's worker.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use xebec_api::object::Object;
use xebec_api::resource_table;
use xebec_client::{Cache, Change, Selection};

use super::model::{DesiredPod, EvictionVictim, WorkerMessage};
use super::worker;
use crate::eviction;
use crate::run::Agent;

/// The length of a worker's message queue.
const MESSAGE_QUEUE_LEN: usize = 64;

/// Follows the pods until the agent stops.
pub(crate) async fn run(agent: Arc<Agent>) {
    let row = resource_table::find("", "pods").expect("a built-in kind");
    let mut selection = Selection::all(row);
    selection.field_selector = format!("spec.nodeName={}", agent.config.name);
    let (cache, mut changes) = Cache::start(agent.client.clone(), selection);
    let mut workers = PodWorkers { agent: agent.clone(), by_uid: BTreeMap::new(), tasks: JoinSet::new() };
    // A pod needs the Services for its variables and its DNS server.
    let synced = async { cache.synced().await && agent.services.synced().await };
    tokio::select! {
        synced = synced => if !synced { return },
        () = agent.stop.cancelled() => return,
    }
    workers.resync(&cache).await;
    let (victims, mut evictions) = mpsc::channel(1);
    let mut eviction_tasks = JoinSet::new();
    eviction_tasks.spawn(eviction::run(agent.clone(), cache.clone(), victims));
    loop {
        tokio::select! {
            change = changes.recv() => match change {
                Ok(Change::Applied(pod)) => workers.run_pod(&pod),
                Ok(Change::Deleted(pod)) => workers.delete_pod(pod.uid()),
                // The watch missed changes: compare with the whole list.
                Err(tokio::sync::broadcast::error::RecvError::Lagged(_)) => workers.resync(&cache).await,
                Err(tokio::sync::broadcast::error::RecvError::Closed) => return,
            },
            Some(victim) = evictions.recv() => workers.evict(victim),
            Some(ended) = workers.tasks.join_next() => match ended {
                Ok(uid) => drop(workers.by_uid.remove(&uid)),
                Err(error) => tracing::error!(%error, "a pod's worker failed"),
            },
            () = agent.stop.cancelled() => break,
        }
    }
    while eviction_tasks.join_next().await.is_some() {}
    // The pods keep running; only their workers end.
    while workers.tasks.join_next().await.is_some() {}
}

struct PodWorkers {
    agent: Arc<Agent>,
    by_uid: BTreeMap<String, WorkerHandle>,
    tasks: JoinSet<String>,
}

/// The channels to a worker.
struct WorkerHandle {
    desired: watch::Sender<DesiredPod>,
    messages: mpsc::Sender<WorkerMessage>,
}

impl PodWorkers {
    fn run_pod(&mut self, pod: &Arc<Object>) {
        let desired = DesiredPod::Bound(pod.clone());
        match self.by_uid.get(pod.uid()) {
            Some(worker) => drop(worker.desired.send_replace(desired)),
            None => self.start(pod.uid(), desired),
        }
    }

    fn delete_pod(&mut self, uid: &str) {
        if let Some(worker) = self.by_uid.get(uid) {
            worker.desired.send_replace(DesiredPod::Deleted);
        }
    }

    fn evict(&self, victim: EvictionVictim) {
        let Some(worker) = self.by_uid.get(&victim.uid) else { return };
        let message = WorkerMessage::Evict { message: victim.message, is_disruption: true };
        if worker.messages.try_send(message).is_err() {
            tracing::warn!(pod = victim.name, "its worker has too much to hear: it is not evicted");
        }
    }

    fn start(&mut self, uid: &str, desired: DesiredPod) {
        let (sender, receiver) = watch::channel(desired);
        let (messages, inbox) = mpsc::channel(MESSAGE_QUEUE_LEN);
        let handle = WorkerHandle { desired: sender, messages: messages.clone() };
        self.by_uid.insert(uid.to_owned(), handle);
        self.tasks.spawn(worker::run(self.agent.clone(), uid.to_owned(), receiver, (messages, inbox)));
    }

    /// Updates all workers from the complete list, and removes pods that the API no longer has.
    async fn resync(&mut self, cache: &Cache) {
        let pods = cache.list();
        for pod in &pods {
            self.run_pod(pod);
        }
        let is_bound = |uid: &str| pods.iter().any(|pod| pod.uid() == uid);
        let deleted: Vec<String> = self.by_uid.keys().filter(|uid| !is_bound(uid)).cloned().collect();
        for uid in deleted {
            self.delete_pod(&uid);
        }
        match self.agent.runtime.list().await {
            Ok(sandboxes) => {
                for sandbox in sandboxes.iter().filter(|sandbox| !is_bound(&sandbox.pod_uid)) {
                    tracing::info!(pod = sandbox.name, "removed: the API does not know it any more");
                    if !self.by_uid.contains_key(&sandbox.pod_uid) {
                        self.start(&sandbox.pod_uid, DesiredPod::Deleted);
                    }
                }
            }
            Err(error) => tracing::error!(%error, "the runtime does not say what it runs"),
        }
    }
}
