//! Keeps one worker for each static pod. A pod whose file has changed stops before its successor starts.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::object::Object;
use xebec_host::wakeups::next_tick;
use xebec_model::object;

use super::StaticPodValidator;
use super::folder::ManifestFolder;
use super::mirror::MirrorSync;
use crate::config::AgentConfig;
use crate::pod::model::{DesiredPod, pod_without_spec};
use crate::pod::status::reporter::StatusReporter;
use crate::pod::supervisor::MESSAGE_QUEUE_LEN;
use crate::pod::worker::factory::WorkerFactory;
use crate::static_uid::is_static_uid;

/// How often the folder is read.
const READ_INTERVAL: Duration = Duration::from_secs(1);
/// How long the first pods wait for a master to list the Services, which they need for variables and DNS.
const SERVICES_TIMEOUT: Duration = Duration::from_secs(3);

/// Owns the workers of this node's static pods.
pub(crate) struct StaticPodRunner {
    node_name: String,
    folder: Option<ManifestFolder>,
    factory: WorkerFactory,
    stop: CancellationToken,
    /// The object of each worker, by UID.
    pods: BTreeMap<String, watch::Sender<DesiredPod>>,
    /// The workers' tasks. Each returns the UID of its pod.
    tasks: JoinSet<String>,
}

impl StaticPodRunner {
    pub(crate) fn new(
        config: &AgentConfig,
        validate: StaticPodValidator,
        factory: WorkerFactory,
        stop: CancellationToken,
    ) -> Self {
        let folder = config
            .static_pods_dir
            .clone()
            .map(|path| ManifestFolder::new(path, config.name.clone(), validate));
        Self {
            node_name: config.name.clone(),
            folder,
            factory,
            stop,
            pods: BTreeMap::new(),
            tasks: JoinSet::new(),
        }
    }

    /// Runs until the agent stops. Without a folder, it ends when no static pod and no mirror is left.
    pub(crate) async fn run(mut self) {
        let (published, pods) = watch::channel(None);
        let mirrors = MirrorSync::new(self.node_name.clone(), &self.factory);
        let stop = self.stop.clone();
        tokio::join!(
            stop.run_until_cancelled(self.follow_folder(published)),
            stop.run_until_cancelled(mirrors.run(pods)),
        );
        // The pods keep running; only their workers end.
        while self.tasks.join_next().await.is_some() {}
    }

    async fn follow_folder(&mut self, published: watch::Sender<Option<Vec<Arc<Object>>>>) {
        if self.folder.is_some() {
            // After the timeout, the pods start without the Services.
            let _ = tokio::time::timeout(SERVICES_TIMEOUT, self.factory.services.synced()).await;
        }
        loop {
            while let Some(ended) = self.tasks.try_join_next() {
                match ended {
                    Ok(uid) => drop(self.pods.remove(&uid)),
                    Err(error) => tracing::error!(%error, "pod worker failed"),
                }
            }
            if let Some(wanted) = self.folder.as_mut().map_or(Some(Vec::new()), ManifestFolder::read_pods) {
                if published.borrow().is_none() {
                    self.stop_leftovers(&wanted).await;
                }
                self.reconcile(&wanted);
                published.send_replace(Some(self.objects().collect()));
            }
            if self.folder.is_none() && self.pods.is_empty() {
                return;
            }
            next_tick(READ_INTERVAL).await;
        }
    }

    /// Stops the static pods whose files were changed or removed while no agent ran.
    async fn stop_leftovers(&mut self, wanted: &[Arc<Object>]) {
        let sandboxes = match self.factory.runtime.list().await {
            Ok(sandboxes) => sandboxes,
            Err(error) => return tracing::error!(%error, "failed to list sandboxes"),
        };
        for sandbox in sandboxes.iter().filter(|sandbox| is_static_uid(&sandbox.pod_uid)) {
            if !wanted.iter().any(|pod| pod.uid() == sandbox.pod_uid) {
                self.start(self.terminating(&pod_without_spec(sandbox)));
            }
        }
    }

    fn reconcile(&mut self, wanted: &[Arc<Object>]) {
        let is_wanted = |uid: &str| wanted.iter().any(|pod| pod.uid() == uid);
        let running: Vec<Arc<Object>> = self.objects().collect();
        for pod in running.iter().filter(|pod| !pod.is_terminating() && !is_wanted(pod.uid())) {
            tracing::info!(pod = pod.name(), "stopping a static pod whose file was changed or removed");
            self.pods[pod.uid()].send_modify(|desired| {
                if let DesiredPod::Bound(current) = desired {
                    *current = self.terminating(current);
                }
            });
        }
        for pod in wanted {
            if !running.iter().any(|other| (other.namespace(), other.name()) == (pod.namespace(), pod.name()))
            {
                self.start(pod.clone());
            }
        }
    }

    fn start(&mut self, pod: Arc<Object>) {
        let uid = pod.uid().to_owned();
        let (sender, desired) = watch::channel(DesiredPod::Bound(pod));
        let (messages, inbox) = mpsc::channel(MESSAGE_QUEUE_LEN);
        let reporter = StatusReporter::start_local(sender.clone(), self.factory.clock.clone());
        let worker = self.factory.create(uid.clone(), desired, messages, reporter);
        self.tasks.spawn(worker.run(inbox, self.stop.clone()));
        self.pods.insert(uid, sender);
    }

    fn objects(&self) -> impl Iterator<Item = Arc<Object>> {
        self.pods.values().filter_map(|pod| pod.borrow().object().cloned())
    }

    fn terminating(&self, pod: &Object) -> Arc<Object> {
        let mut pod = pod.clone();
        object::metadata::DELETION_TIMESTAMP.set(&mut pod, self.factory.clock.now());
        Arc::new(pod)
    }
}
