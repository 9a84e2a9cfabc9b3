//! How a system pod's process makes way for its successor. Only here do two runs of one container overlap.
//!
//! ```text
//!   proxy          successor starts ──► takes the sockets ──► the old one exits by itself
//!   DNS, ingress   unready ──► SIGTERM ──► ports close ──► successor starts, while old requests finish
//! ```
//!
//! After an upgrade, the successor is the next run in the same pod. That of a deleted proxy is another pod.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::proxy_pod::is_proxy_pod;
use xebec_runtime::Sandbox;

use super::backoff::time_after;
use super::history::{PendingStop, PodHistory, PreStopState};
use super::plan::SideEffect;
use crate::container_run::{all_runs, is_running, newest_run, parse_run_id};
use crate::node::system_pods::is_system_pod;

/// How long a proxy runs beside a successor that does not take its sockets.
pub(super) const HANDOVER_TIME: Duration = Duration::from_secs(15);
/// The ingress closes its ports 3 s after SIGTERM at the latest, and DNS exits before that.
const PORTS_CLOSED_AFTER: Duration = Duration::from_secs(4);
/// A proxy that is deleted with less grace does not wait for a successor to appear.
const MIN_GRACE_SECONDS_TO_WAIT: i64 = 30;

impl PodHistory {
    /// Begins to replace a run of an earlier build.
    pub(super) fn upgrade_run<'a>(&mut self, pod: &Object, run: &'a str) -> Option<SideEffect<'a>> {
        let (container, _) = parse_run_id(run)?;
        let is_ready = self.readiness.get_mut(run)?;
        if !self.outdated.insert(run.to_owned()) {
            return None;
        }
        if is_proxy_pod(pod) {
            self.replaced.insert(run.to_owned());
            let message =
                format!("Container {container} is of an earlier build, will hand over to a new one");
            return Some(SideEffect::Normal(container, "Killing", message));
        }
        *is_ready = false;
        self.replace(container, run, "is of an earlier build")
    }

    /// When the next run may start although this one still runs.
    pub(super) fn successor_start(&self, pod: &Object, run: &str) -> Option<Timestamp> {
        match self.pre_stops.get(run) {
            _ if !self.outdated.contains(run) => None,
            _ if is_proxy_pod(pod) => Some(Timestamp::MIN),
            Some(PreStopState::SigtermSent(at)) => Some(time_after(*at, PORTS_CLOSED_AFTER)),
            _ => None,
        }
    }

    /// Marks the runs that have a successor beside them, also if an earlier agent has started that.
    pub(super) fn stop_superseded_runs(&mut self, sandbox: &Sandbox) {
        for ((container, attempt), run) in all_runs(Some(sandbox)).filter(|(_, run)| is_running(run)) {
            if newest_run(Some(sandbox), container).is_some_and(|(newest, _)| newest > attempt) {
                let stop = PendingStop { grace_seconds: None, requested_at: None };
                self.pending_stops.entry(run.id.clone()).or_insert(stop);
            }
        }
    }

    /// Postpones the stop of a deleted proxy for as long as the node has no other one.
    pub(super) fn postpone_proxy_stop(
        &mut self,
        pod: &Object,
        grace_seconds: i64,
        expects_successor: bool,
        now: Timestamp,
    ) {
        let must_end = grace_seconds <= 0 || self.failure.is_some() || self.is_stopped_by_drain();
        if !is_deleted_proxy(pod) || must_end || self.terminating_since.is_some() {
            self.handover_end = None;
        } else if self.handover_end.is_none()
            || expects_successor && grace_seconds >= MIN_GRACE_SECONDS_TO_WAIT
        {
            self.handover_end = Some(time_after(now, HANDOVER_TIME));
        }
    }
}

pub(crate) fn is_deleted_proxy(pod: &Object) -> bool {
    pod.is_terminating() && is_proxy_pod(pod) && is_system_pod(pod)
}
