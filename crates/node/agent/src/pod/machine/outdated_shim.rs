//! Restarts a pod whose shim is older than the previous release.
//!
//! ```text
//!   the containers stop with their grace ──► their exits are reported ──► StopShim ──► the sandbox is lost
//! ```
//!
//! From there the pod goes on [as after a reboot](super::lost_sandbox), with its volumes: a completed container does
//! not run again, and a pod whose restart policy allows no restart fails. The new shim is current, so this happens once.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::pod;
use xebec_runtime::Sandbox;

use super::backoff::time_after;
use super::history::PodHistory;
use super::plan::{PodPlan, PodStep, SideEffect};
use super::review::PodFacts;
use super::spec_grace_seconds;
use super::stop_order::stop_containers;
use crate::container_run::{has_running_containers, is_running};

/// The pause after the last exit, in which the worker reports the status. Once the sandbox is removed, only the
/// status tells which containers have completed.
const REPORT_TIME: Duration = Duration::from_secs(1);

/// The progress of the stop.
#[derive(Clone, Copy, Debug)]
pub(super) enum ShimStop {
    StoppingContainers,
    Reporting { until: Timestamp },
}

impl PodHistory {
    /// Begins, advances or ends the stop. Returns the event of its beginning.
    pub(super) fn review_shim(&mut self, pod: &Object, facts: &PodFacts<'_>) -> Option<SideEffect<'static>> {
        let Some(sandbox) = facts.sandbox.filter(|sandbox| sandbox.alive && sandbox.has_outdated_shim) else {
            if self.shim_stop.take().is_some() {
                // The next stop gets a whole grace period.
                self.terminating_since = None;
                self.sigterm_requested.clear();
            }
            return None;
        };
        let is_first = self.shim_stop.is_none();
        // The pod runs on for as long as it could not start again.
        let can_start = !facts.lacks_lists && facts.has_permit && self.drain.is_none();
        if is_first && !(can_start && pod::is_active(pod) && self.failure.is_none()) {
            return None;
        }
        self.interrupted
            .extend(sandbox.containers.iter().filter(|run| is_running(run)).map(|run| run.id.clone()));
        if has_running_containers(sandbox) {
            self.shim_stop = Some(ShimStop::StoppingContainers);
        } else if !matches!(self.shim_stop, Some(ShimStop::Reporting { .. })) {
            self.shim_stop = Some(ShimStop::Reporting { until: time_after(facts.now, REPORT_TIME) });
        }
        let message = "The pod's shim is of a release that the node no longer supports. The pod is stopped once, and \
                       starts again if its restart policy allows it";
        is_first.then(|| SideEffect::Normal("", "SandboxChanged", message.to_owned()))
    }
}

/// Plans the stop, if one has begun.
pub(super) fn plan_stop(
    pod: &Object,
    sandbox: Option<&Sandbox>,
    history: &PodHistory,
    now: Timestamp,
) -> Option<PodPlan> {
    match history.shim_stop? {
        ShimStop::StoppingContainers => {
            Some(stop_containers(Some(pod), spec_grace_seconds(pod), sandbox?, history, now))
        }
        ShimStop::Reporting { until } => {
            let mut plan = PodPlan::default();
            plan.push_at(until, now, PodStep::StopShim);
            Some(plan)
        }
    }
}
