//! Keeps a fault of a worker, a panic or a pod that it cannot parse, from costing more than that pod.
//!
//! The fault is logged, recorded as an event and shown in the condition `Ready`. The containers keep running, and
//! the worker tries again after a growing pause. A pod that is deleted or evicted ends even if every attempt
//! fails: during the pause it is stopped by code that reads nothing of its spec but the grace period.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::{ConditionStatus, PodPhase, PodStatus, pod_status};
use xebec_runtime::RuntimeError;

use super::{PodWorker, RETRY_INTERVAL, SyncOutcome};
use crate::container_run::is_running;
use crate::pod::machine::backoff::backoff;
use crate::pod::machine::deletion_grace_seconds;

/// The reason of the event and of the condition.
const REASON: &str = "PodWorkerFailed";

/// Why a round failed. Only the log has the details, since they may quote a secret.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(super) enum FaultCause {
    #[error("The node's agent panicked while it handled this pod: report the panic in its log as a bug")]
    Panic,
    #[error("The node's agent cannot read this pod: see its log, and replace the pod or upgrade the node")]
    UnreadablePod,
}

/// The latest of the faults in a row.
pub(super) struct WorkerFault {
    cause: FaultCause,
    count: u32,
    retry_at: Instant,
    /// Whether nobody had asked to delete the pod. A deletion gets one ordinary attempt, with hooks, at once.
    was_wanted: bool,
}

impl PodWorker {
    pub(super) fn record_fault(&mut self, cause: FaultCause) {
        let desired = self.desired.borrow().clone();
        let count = self.fault.as_ref().map_or(1, |fault| fault.count.saturating_add(1));
        let retry_at = Instant::now() + backoff(count);
        self.fault = Some(WorkerFault { cause, count, retry_at, was_wanted: desired.is_wanted() });
        tracing::error!(?cause, count, "pod worker failed; retrying");
        if let Some(pod) = desired.object() {
            self.node.events.warning(pod, "", REASON, cause.to_string());
            self.reporter.report(pod.clone(), unready_status(cause));
        }
    }

    /// The time until the next ordinary round, if a fault delays it.
    pub(super) fn pause_after_fault(&self) -> Option<Duration> {
        let fault =
            self.fault.as_ref().filter(|fault| fault.was_wanted == self.desired.borrow().is_wanted())?;
        Some(fault.retry_at.saturating_duration_since(Instant::now())).filter(|pause| !pause.is_zero())
    }

    /// Ends the pod if it must end. `pod` is `None` when the API no longer has it.
    pub(super) async fn sync_without_spec(
        &mut self,
        pod: Option<&Arc<Object>>,
        pause: Duration,
    ) -> SyncOutcome {
        if pod.is_some_and(|pod| !pod.is_terminating()) && self.history.failure.is_none() {
            return SyncOutcome::Wait(pause);
        }
        self.end_pod(pod, pause).await.unwrap_or_else(|error| {
            tracing::warn!(%error, "failed to end the pod of a failed worker; retrying");
            SyncOutcome::Wait(RETRY_INTERVAL)
        })
    }

    async fn end_pod(
        &mut self,
        pod: Option<&Arc<Object>>,
        pause: Duration,
    ) -> Result<SyncOutcome, RuntimeError> {
        let grace_seconds = pod.map_or(0, |pod| deletion_grace_seconds(pod));
        let grace_seconds = grace_seconds.min(self.history.forced_grace_seconds().unwrap_or(i64::MAX));
        if self.signal_runs(grace_seconds).await? {
            return Ok(SyncOutcome::Wait(RETRY_INTERVAL));
        }
        if let Some(evicted) = pod.filter(|pod| !pod.is_terminating())
            && let (Some(fault), Some(failure)) = (&self.fault, &self.history.failure)
        {
            let mut status = unready_status(fault.cause);
            pod_status::PHASE.set(&mut status, PodPhase::Failed);
            pod_status::REASON.set(&mut status, failure.reason);
            pod_status::MESSAGE.set(&mut status, &failure.message);
            self.reporter.report(evicted.clone(), status);
            return Ok(SyncOutcome::Wait(pause));
        }
        self.node.runtime.remove_sandbox(&self.uid).await?;
        self.forget(pod.map(AsRef::as_ref)).await?;
        Ok(SyncOutcome::Finished)
    }

    /// Sends each run SIGTERM once, and SIGKILL after the grace period. Returns whether any still ran.
    async fn signal_runs(&mut self, grace_seconds: i64) -> Result<bool, RuntimeError> {
        let now = self.node.clock.now();
        let elapsed = now.duration_since(*self.history.terminating_since.get_or_insert(now));
        let sandbox = self.node.runtime.sandbox(&self.uid).filter(|sandbox| sandbox.alive);
        let mut runs = sandbox.map(|sandbox| sandbox.containers).unwrap_or_default();
        runs.retain(is_running);
        for run in &runs {
            if elapsed.as_secs() >= grace_seconds {
                self.signal(&run.id, libc::SIGKILL).await?;
            } else if self.history.sigterm_requested.insert(run.id.clone()) {
                self.signal(&run.id, libc::SIGTERM).await?;
            }
        }
        Ok(!runs.is_empty())
    }
}

/// No probe's result is applied while the worker fails, so the pod leaves its Services.
fn unready_status(cause: FaultCause) -> PodStatus {
    let status = ConditionStatus::False;
    let message = cause.to_string();
    json!({"conditions": [{"type": "Ready", "status": status, "reason": REASON, "message": message}]}).into()
}
