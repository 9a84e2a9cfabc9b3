//! Evicts pods that exceed their `ephemeral-storage` limits. Pods without a limit are not measured.

use std::sync::Arc;

use tokio::sync::mpsc;
use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_host::wakeups::next_tick;
use xebec_model::pod::is_terminal;
use xebec_runtime::{Runtime, RuntimeError};

use super::pod_usage::pod_disk_usage;
use super::{CHECK_INTERVAL, storage_limits};
use crate::container_run::is_running;
use crate::data_dir::DataDir;
use crate::pod::model::{BoundPod, EvictionCause, EvictionVictim};
use crate::pod::priority::is_critical;

/// Checks the disk usage of this node's pods.
pub(super) struct StorageLimitLoop {
    pub(super) runtime: Arc<dyn Runtime>,
    pub(super) data_dir: DataDir,
    pub(super) pods: Arc<Cache>,
}

impl StorageLimitLoop {
    /// Sends the pods to evict to `victims`, until it is closed.
    pub(super) async fn run(self, victims: &mpsc::Sender<EvictionVictim>) {
        loop {
            next_tick(CHECK_INTERVAL).await;
            for pod in self.pods.list().iter().filter(|pod| is_limited(pod)) {
                let victim = self.check(pod).await.unwrap_or_else(|error| {
                    tracing::warn!(%error, pod = pod.name(), "failed to measure the disk usage of a pod");
                    None
                });
                let Some(victim) = victim else { continue };
                tracing::warn!(pod = victim.name, reason = victim.message, "evicting pod");
                if victims.send(victim).await.is_err() {
                    return;
                }
            }
        }
    }

    async fn check(&self, pod: &Arc<Object>) -> Result<Option<EvictionVictim>, RuntimeError> {
        let sandboxes = self.runtime.list().await?;
        let sandbox = sandboxes.iter().find(|sandbox| sandbox.pod_uid == pod.uid() && sandbox.alive);
        let (Some(sandbox), Some(bound)) = (sandbox, BoundPod::parse(pod)) else { return Ok(None) };
        let mut layers = self.runtime.pod_layer_usage(pod.uid()).await?;
        // The node keeps the layer of a run that has ended, and the pod cannot empty it.
        layers.retain(|layer| sandbox.containers.iter().any(|run| run.id == layer.id && is_running(run)));
        let usage = pod_disk_usage(&self.data_dir, &bound, &layers, |used| used.bytes).await;
        Ok(storage_limits::exceeded_limit(pod, &usage).map(|message| EvictionVictim {
            uid: pod.uid().to_owned(),
            name: format!("{}/{}", pod.namespace(), pod.name()),
            message,
            cause: EvictionCause::OwnLimit,
        }))
    }
}

fn is_limited(pod: &Object) -> bool {
    !is_terminal(pod) && !is_critical(pod) && storage_limits::pod_limit(pod).is_some()
}
