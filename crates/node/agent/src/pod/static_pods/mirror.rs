//! Keeps a mirror pod in the API for each static pod, with its status, and no others. It runs beside the
//! workers, so a master that is away or refuses a mirror delays no pod.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, Cache, Client, DeleteParams, Reason};
use xebec_json::json;
use xebec_model::object::metadata;
use xebec_model::well_known::MIRROR_POD;
use xebec_model::{node, pod};

use crate::clock::Clock;
use crate::pod::status;
use crate::pod::worker::factory::WorkerFactory;
use crate::static_uid::mirrored_uid;

const SYNC_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a failed write.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Writes the mirror pods of one node.
pub(super) struct MirrorSync {
    node_name: String,
    client: Client,
    clock: Clock,
    /// The pods that the API has on this node.
    stored: Arc<Cache>,
}

impl MirrorSync {
    pub(super) fn new(node_name: String, factory: &WorkerFactory) -> Self {
        Self {
            node_name,
            client: factory.client.clone(),
            clock: factory.clock.clone(),
            stored: factory.pods.clone(),
        }
    }

    /// Follows the static pods until their last list is mirrored. They are `None` until they are known.
    pub(super) async fn run(self, mut static_pods: watch::Receiver<Option<Vec<Arc<Object>>>>) {
        if !self.stored.synced().await || static_pods.wait_for(Option::is_some).await.is_err() {
            return;
        }
        loop {
            let is_last = static_pods.has_changed().is_err();
            let pods = static_pods.borrow().clone().unwrap_or_default();
            match self.sync(&pods).await {
                true if is_last => return,
                true => tokio::time::sleep(SYNC_INTERVAL).await,
                false => tokio::time::sleep(RETRY_INTERVAL).await,
            }
        }
    }

    /// Returns whether every write has succeeded.
    async fn sync(&self, static_pods: &[Arc<Object>]) -> bool {
        let mut has_succeeded = true;
        for mirror in self.stored.list().iter().filter(|mirror| is_obsolete(mirror, static_pods)) {
            has_succeeded &= log_failure(mirror, self.delete(mirror).await);
        }
        for pod in static_pods {
            let outcome = match self.stored.get(pod.namespace(), pod.name()) {
                None if pod.is_terminating() => Ok(()),
                None => self.create(pod).await,
                Some(mirror) if mirrored_uid(&mirror) == Some(pod.uid()) => {
                    self.copy_status(pod, &mirror).await
                }
                Some(mirror) if mirrored_uid(&mirror).is_some() => Ok(()),
                Some(_) => {
                    Err(ApiError::new(Reason::Forbidden, "another pod has its name: rename one of them"))
                }
            };
            has_succeeded &= log_failure(pod, outcome);
        }
        has_succeeded
    }

    async fn create(&self, pod: &Object) -> Result<(), ApiError> {
        let node = self.client.get(node::KIND, "", &self.node_name).await?;
        let owner = json!({"apiVersion": "v1", "kind": "Node", "name": node.name(), "uid": node.uid(), "controller": true});
        let mut mirror = pod.clone();
        pod::STATUS.remove(&mut mirror);
        metadata::UID.remove(&mut mirror);
        metadata::ANNOTATIONS.insert(&mut mirror, MIRROR_POD, pod.uid());
        metadata::OWNER_REFERENCES.set(&mut mirror, [owner]);
        self.client.create(pod::KIND, &mirror).await.map(drop)
    }

    async fn copy_status(&self, pod: &Object, mirror: &Object) -> Result<(), ApiError> {
        // The start time comes with the worker's first report. The mirror keeps its own over agent restarts.
        let mut reported = pod.clone();
        if pod::status::START_TIME.remove(&mut reported).is_none() {
            return Ok(());
        }
        if pod::is_terminal(mirror) && pod::phase(mirror) != pod::phase(pod) {
            // A final phase cannot change, so the pod needs a new mirror.
            return self.delete(mirror).await;
        }
        let old = pod::STATUS.get(mirror);
        let reported = pod::STATUS.get(&reported);
        let Some(merged) = status::merge_if_changed(old, reported, self.clock.now()) else { return Ok(()) };
        let mut mirror = mirror.clone();
        pod::STATUS.set(&mut mirror, merged);
        self.client.update_status(pod::KIND, &mirror).await.map(drop)
    }

    async fn delete(&self, mirror: &Object) -> Result<(), ApiError> {
        let params = DeleteParams {
            grace_period_seconds: Some(0),
            uid: mirror.uid().to_owned(),
            ..DeleteParams::default()
        };
        match self.client.delete(pod::KIND, mirror.namespace(), mirror.name(), &params).await {
            Err(error) if error.reason != Reason::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

/// A mirror that a user has deleted goes at once, and is then created again.
fn is_obsolete(pod: &Object, static_pods: &[Arc<Object>]) -> bool {
    mirrored_uid(pod)
        .is_some_and(|uid| pod.is_terminating() || !static_pods.iter().any(|pod| pod.uid() == uid))
}

/// Returns whether a write has succeeded, or only acted on a cache that lags.
fn log_failure(pod: &Object, outcome: Result<(), ApiError>) -> bool {
    match outcome {
        Err(error) if !matches!(error.reason, Reason::Conflict | Reason::AlreadyExists) => {
            tracing::warn!(%error, pod = pod.name(), "cannot mirror a static pod in the API; retrying");
            false
        }
        _ => true,
    }
}
