//! Watches the pods that the API binds to this node, with one worker for each. Sandboxes whose pods no longer
//! exist are removed with their files, but only after a complete list from the API. Evictions go to the pod's
//! worker. [Static pods](super::static_pods) and their mirrors are left to their own runner.
//!
//! If the first list fails, the pods that still run get their workers from their restart records. These workers
//! restart containers and create no sandbox.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{broadcast, mpsc, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::object::Object;
use xebec_client::{Change, ListState};
use xebec_model::pod;

use super::model::{DesiredPod, EvictionVictim, WorkerMessage, pod_without_spec};
use super::status::reporter::StatusReporter;
use super::worker::factory::WorkerFactory;
use crate::container_run::has_running_containers;
use crate::data_dir::DataDir;
use crate::node::system_pods::OutdatedRun;
use crate::static_uid::{is_static_pod, is_static_uid};

/// The length of a worker's message queue.
pub(super) const MESSAGE_QUEUE_LEN: usize = 64;
/// How long the workers wait for the Services, which a new pod needs for its variables and its DNS server.
const SERVICES_TIMEOUT: Duration = Duration::from_secs(20);

/// Owns the workers of this node's pods.
pub(crate) struct PodSupervisor {
    factory: WorkerFactory,
    stop: CancellationToken,
    /// The workers by pod UID.
    workers: BTreeMap<String, WorkerHandle>,
    /// The workers' tasks. Each returns the UID of its pod.
    tasks: JoinSet<String>,
}

/// The channels to a worker.
struct WorkerHandle {
    desired: watch::Sender<DesiredPod>,
    messages: mpsc::Sender<WorkerMessage>,
}

impl PodSupervisor {
    pub(crate) fn new(factory: WorkerFactory, stop: CancellationToken) -> Self {
        Self { factory, stop, workers: BTreeMap::new(), tasks: JoinSet::new() }
    }

    /// Forwards pod changes, evictions and upgrades to the workers until the agent stops.
    pub(crate) async fn run(
        mut self,
        mut changes: broadcast::Receiver<Change>,
        mut evictions: mpsc::Receiver<EvictionVictim>,
        mut upgrades: mpsc::Receiver<OutdatedRun>,
    ) {
        let stop = self.stop.clone();
        let is_listed = stop.run_until_cancelled(self.wait_for_lists()).await == Some(true);
        if is_listed {
            self.resync().await;
        }
        while is_listed && !stop.is_cancelled() {
            tokio::select! {
                change = changes.recv() => match change {
                    Ok(Change::Applied(pod)) => self.run_pod(&pod),
                    Ok(Change::Deleted(pod)) => self.delete_pod(&pod),
                    // The watch missed changes: compare with the whole list.
                    Err(RecvError::Lagged(_)) => self.resync().await,
                    Err(RecvError::Closed) => return,
                },
                Some(victim) = evictions.recv() => self.evict(victim),
                Some(run) = upgrades.recv() => self.upgrade(run),
                Some(ended) = self.tasks.join_next() => match ended {
                    Ok(uid) => drop(self.workers.remove(&uid)),
                    Err(error) => tracing::error!(%error, "pod worker failed"),
                },
                () = self.stop.cancelled() => break,
            }
        }
        // The pods keep running; only their workers end.
        while self.tasks.join_next().await.is_some() {}
    }

    /// Returns whether the pods are listed.
    async fn wait_for_lists(&mut self) -> bool {
        let pods = self.factory.pods.clone();
        let has_failed = pods.list_state().wait_for(|state| *state != ListState::Pending).await.is_ok()
            && !pods.is_synced();
        if has_failed {
            self.run_recorded_pods().await;
        }
        let is_listed = pods.synced().await;
        // Without the Services, pods still stop and restart.
        let _ = tokio::time::timeout(SERVICES_TIMEOUT, self.factory.services.synced()).await;
        is_listed
    }

    async fn run_recorded_pods(&mut self) {
        let sandboxes = match self.factory.runtime.list().await {
            Ok(sandboxes) => sandboxes,
            Err(error) => return tracing::error!(%error, "failed to list sandboxes"),
        };
        let address = self.factory.node_addresses.primary.to_string();
        for sandbox in sandboxes.iter().filter(|sandbox| sandbox.alive) {
            let pod = self.factory.volumes.restart_records.read_pod(&sandbox.pod_uid);
            // Recorded variables may hold an earlier address of the node.
            if let Some(pod) = pod.filter(|pod| pod::status::HOST_IP.get(pod) == address) {
                tracing::info!(
                    pod = pod.name(),
                    "no master lists the pods: continuing from the pod's record"
                );
                self.run_pod(&Arc::new(pod));
            }
        }
    }

    fn run_pod(&mut self, pod: &Arc<Object>) {
        if is_static_pod(pod) {
            return;
        }
        let desired = DesiredPod::Bound(pod.clone());
        match self.workers.get(pod.uid()) {
            Some(worker) => drop(worker.desired.send_replace(desired)),
            None => self.start(pod.uid(), desired),
        }
    }

    fn delete_pod(&self, deleted: &Object) {
        let Some(worker) = self.workers.get(deleted.uid()) else { return };
        // A deletion has a revision of its own. Without one, the pod was only missing from a new list.
        let is_unchanged = worker
            .desired
            .borrow()
            .object()
            .is_some_and(|known| known.resource_version() == deleted.resource_version());
        if is_unchanged {
            self.mark_vanished(worker);
        } else {
            worker.desired.send_replace(DesiredPod::Deleted);
        }
    }

    fn mark_vanished(&self, worker: &WorkerHandle) {
        worker.desired.send_modify(|desired| {
            if let DesiredPod::Bound(pod) = desired {
                *desired = DesiredPod::vanished(Object::clone(pod), self.factory.clock.now());
            }
        });
    }

    /// How to end a pod that an earlier agent has left, and that the API does not have.
    fn describe_leftover(&self, uid: &str) -> DesiredPod {
        let Some(sandbox) = self.factory.runtime.sandbox(uid).filter(has_running_containers) else {
            return DesiredPod::Deleted;
        };
        let recorded = self.factory.volumes.restart_records.read_pod(uid);
        DesiredPod::vanished(recorded.unwrap_or_else(|| pod_without_spec(&sandbox)), self.factory.clock.now())
    }

    fn evict(&self, victim: EvictionVictim) {
        let Some(worker) = self.workers.get(&victim.uid) else { return };
        let message = WorkerMessage::Evict { message: victim.message, cause: victim.cause };
        if worker.messages.try_send(message).is_err() {
            tracing::warn!(pod = victim.name, "failed to evict pod: its worker's queue is full");
        }
    }

    fn upgrade(&self, run: OutdatedRun) {
        if let Some(worker) = self.workers.get(&run.pod_uid) {
            // The request is repeated if the queue is full.
            let _ = worker.messages.try_send(WorkerMessage::RunOutdated { run: run.id });
        }
    }

    fn start(&mut self, uid: &str, desired: DesiredPod) {
        let (sender, receiver) = watch::channel(desired);
        let (messages, inbox) = mpsc::channel(MESSAGE_QUEUE_LEN);
        let handle = WorkerHandle { desired: sender, messages: messages.clone() };
        self.workers.insert(uid.to_owned(), handle);
        let reporter = StatusReporter::start(self.factory.client.clone(), self.factory.clock.clone());
        let worker = self.factory.create(uid.to_owned(), receiver, messages, reporter);
        self.tasks.spawn(worker.run(inbox, self.stop.clone()));
    }

    /// Updates all workers from the complete list, and removes pods that the API no longer has.
    async fn resync(&mut self) {
        let pods = self.factory.pods.list();
        for pod in &pods {
            self.run_pod(pod);
        }
        let is_bound = |uid: &str| pods.iter().any(|pod| pod.uid() == uid);
        for (_, worker) in self.workers.iter().filter(|(uid, _)| !is_bound(uid)) {
            self.mark_vanished(worker);
        }
        let mut present = pods_with_files(&self.factory.data_dir);
        match self.factory.runtime.list().await {
            Ok(sandboxes) => present.extend(sandboxes.into_iter().map(|sandbox| sandbox.pod_uid)),
            Err(error) => return tracing::error!(%error, "failed to list sandboxes"),
        }
        for uid in present.iter().filter(|uid| !is_bound(uid) && !is_static_uid(uid)) {
            if !self.workers.contains_key(uid) {
                tracing::info!(uid, "removing a pod that no longer exists in the API");
                self.start(uid, self.describe_leftover(uid));
            }
        }
    }
}

/// The UIDs of the pods that have logs or volumes. An agent that ends between the removal of a sandbox and that
/// of its files leaves them behind. Folders of other names are the administrator's.
fn pods_with_files(data_dir: &DataDir) -> BTreeSet<String> {
    let is_uuid = |name: &String| {
        name.split('-').map(str::len).eq([8, 4, 4, 4, 12])
            && name.chars().all(|letter| letter == '-' || letter.is_ascii_hexdigit())
    };
    let folders = [data_dir.pod_logs(""), data_dir.pod_volumes("")];
    let entries = folders.iter().filter_map(|folder| folder.read_dir().ok()).flatten().flatten();
    entries.filter_map(|entry| entry.file_name().into_string().ok()).filter(is_uuid).collect()
}
