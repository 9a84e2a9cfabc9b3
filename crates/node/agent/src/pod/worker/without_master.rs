//! A worker's part in restarts while no master answers. It keeps the pod's restart record current, and knows
//! when its own pod may be only such a record.

use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_model::PullPolicy;

use super::PodWorker;
use crate::static_uid::is_static_uid;

/// What a worker has written to the record last.
pub(super) struct RecordedPod {
    /// The process of the sandbox. A new sandbox has an empty record.
    sandbox_pid: u32,
    pod: Option<Arc<Object>>,
}

impl PodWorker {
    /// Whether the agent has not listed the pods and Services since its start. A static pod needs neither.
    pub(super) fn lacks_lists(&self) -> bool {
        !(self.node.pods.is_synced() && self.node.services.is_synced() || is_static_uid(&self.uid))
    }

    /// Records the pod for the next agent, as long as its containers may restart.
    pub(super) fn update_restart_record(&mut self) {
        let Some(sandbox) = self.node.runtime.sandbox(&self.uid).filter(|sandbox| sandbox.alive) else {
            return;
        };
        let may_restart = self.desired.borrow().is_wanted() && self.history.failure.is_none();
        let pod = if may_restart && !is_static_uid(&self.uid) { self.stored.clone() } else { None };
        let is_current = |recorded: &RecordedPod| {
            recorded.sandbox_pid == sandbox.pid
                && recorded.pod.as_ref().map(Arc::as_ptr) == pod.as_ref().map(Arc::as_ptr)
        };
        if !self.recorded.as_ref().is_some_and(is_current) {
            self.node.volumes.restart_records.write_pod(&self.uid, pod.as_deref());
            self.recorded = Some(RecordedPod { sandbox_pid: sandbox.pid, pod });
        }
    }

    /// The pull policy for a start. Without a master the pull secrets are unknown, so a container restarts
    /// from the image that its pod has run.
    pub(super) fn effective_pull_policy(
        &self,
        image: &str,
        policy: Option<PullPolicy>,
    ) -> Option<PullPolicy> {
        let has_run = || {
            let sandbox = self.node.runtime.sandbox(&self.uid);
            sandbox.is_some_and(|sandbox| sandbox.containers.iter().any(|run| run.image == image))
        };
        if policy == Some(PullPolicy::Always) && self.lacks_lists() && has_run() {
            Some(PullPolicy::IfNotPresent)
        } else {
            policy
        }
    }
}
