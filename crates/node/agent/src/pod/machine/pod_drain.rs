//! A pod's part in the drain of its node. Nothing starts during a drain, and the containers stop when the
//! pod's stage has come. A stop that has begun is completed even if the drain ends: a container cannot take
//! back its `preStop` hook.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::{container, pod};
use xebec_runtime::Sandbox;

use super::history::{PodDrain, PodFailure, PodHistory};
use super::lost_sandbox::pod_continues;
use crate::container_run::{has_running_containers, is_running, parse_run_id};
use crate::node::drain_order::{DrainOrder, DrainStage};
use crate::pod::model::find_regular_container;

impl PodHistory {
    /// Whether the drain stops the pod, or has stopped it.
    pub(crate) fn is_stopped_by_drain(&self) -> bool {
        self.drain.is_some_and(|drain| drain.must_stop)
    }

    /// Whether the node stops all containers although the pod goes on: for a drain, or with an outdated shim.
    pub(crate) fn is_interrupted(&self) -> bool {
        self.is_stopped_by_drain() || self.shim_stop.is_some()
    }

    /// Applies the node's order to a pod of this stage.
    pub(super) fn record_drain(
        &mut self,
        order: Option<DrainOrder>,
        stage: DrainStage,
        sandbox: Option<&Sandbox>,
    ) {
        let was_stopped = self.is_stopped_by_drain();
        let running = sandbox.filter(|sandbox| has_running_containers(sandbox));
        self.drain = match order {
            Some(order) => Some(PodDrain {
                message: order.message(),
                must_stop: was_stopped || stage <= order.stage,
                grace_end: order.window.map(|window| window.grace_end(stage)),
            }),
            None if was_stopped && running.is_some() => {
                self.drain.map(|drain| PodDrain { grace_end: None, ..drain })
            }
            None => None,
        };
        if self.is_stopped_by_drain() {
            let runs = running.into_iter().flat_map(|sandbox| &sandbox.containers);
            self.interrupted.extend(runs.filter(|run| is_running(run)).map(|run| run.id.clone()));
        } else if was_stopped {
            // The next stop gets a whole grace period.
            self.terminating_since = None;
            self.sigterm_requested.clear();
        }
    }

    /// Fails a pod that the node has interrupted and that does not restart, as the kubelet does. Its work is
    /// not done, even if it answers SIGTERM with exit code 0.
    pub(super) fn fail_if_interrupted(&mut self, pod: &Object, sandbox: Option<&Sandbox>) {
        if !self.is_interrupted() || self.failure.is_some() || pod::is_terminal(pod) {
            return;
        }
        let mut containers =
            self.interrupted.iter().filter_map(|id| find_regular_container(pod, parse_run_id(id)?.0));
        if containers.any(|container| !container::is_sidecar(container)) && !pod_continues(pod, sandbox) {
            let message = if self.shim_stop.is_some() {
                "Pod was terminated because its shim is of a release that the node no longer supports."
                    .to_owned()
            } else {
                "Pod was terminated in response to imminent node shutdown.".to_owned()
            };
            self.failure =
                Some(PodFailure { reason: "Terminated", message, grace_seconds: None, is_disruption: true });
        }
    }

    /// The longest grace period that the host's shutdown allows. It always has room for a SIGTERM.
    pub(super) fn max_grace_seconds(&self, now: Timestamp) -> i64 {
        let Some(end) = self.drain.and_then(|drain| drain.grace_end) else { return i64::MAX };
        end.duration_since(self.terminating_since.unwrap_or(now)).as_secs().max(1)
    }
}
