//! Decides what the messages from probes, hooks, volumes and the eviction loop mean for a pod.

use std::collections::btree_map::Entry;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_messages::probe::failed_check;
use xebec_model::pod;

use super::history::{PendingStop, PodFailure, PodHistory, PreStopState};
use super::plan::SideEffect;
use super::restart_policy::restarts_on_failure;
use crate::container_run::parse_run_id;
use crate::pod::model::{EvictionCause, WorkerMessage};

/// The shortest grace period of an evicted pod, for a node that needs the resources now.
const EVICTION_GRACE_SECONDS: i64 = 1;

impl PodHistory {
    /// Returns the event to record, if any.
    pub(crate) fn record_message<'a>(
        &mut self,
        pod: Option<&Object>,
        worker_message: &'a WorkerMessage,
        now: Timestamp,
    ) -> Option<SideEffect<'a>> {
        match worker_message {
            WorkerMessage::PostStartSucceeded { run } => {
                self.post_start_pending.remove(run);
            }
            WorkerMessage::SigtermSent { run } => {
                *self.pre_stops.get_mut(run)? = PreStopState::SigtermSent(now)
            }
            WorkerMessage::StartupSucceeded { run } => {
                if self.readiness.contains_key(run) {
                    self.started.insert(run.clone());
                }
            }
            WorkerMessage::ReadinessChanged { run, ready } => *self.readiness.get_mut(run)? = *ready,
            // A program that was told to stop is right to fail its probes.
            WorkerMessage::ProbeFailed { .. } if self.terminating_since.is_some() => {}
            WorkerMessage::ProbeFailed { run, message } => {
                let container = parse_run_id(run).map_or("", |(name, _)| name);
                return Some(SideEffect::Warning(container, "Unhealthy", message.clone()));
            }
            WorkerMessage::ProbeWarning { run, message } => {
                let container = parse_run_id(run).map_or("", |(name, _)| name);
                return Some(SideEffect::Warning(container, "ProbeWarning", message.clone()));
            }
            WorkerMessage::VolumesNotUpdated { message } => {
                return Some(SideEffect::Warning("", "FailedMount", message.clone()));
            }
            WorkerMessage::RunFailed { run, check, grace_seconds } => {
                return self.stop_failed_run(pod?, run, check, *grace_seconds);
            }
            WorkerMessage::RunOutdated { run } => return self.upgrade_run(pod?, run),
            WorkerMessage::Evict { message, cause } => return self.evict(pod, message, *cause),
        }
        None
    }

    /// Stops a run that failed a probe or a hook, unless the whole pod is ending.
    fn stop_failed_run<'a>(
        &mut self,
        pod: &Object,
        run: &'a str,
        check: &str,
        grace_seconds: Option<i64>,
    ) -> Option<SideEffect<'a>> {
        if !pod::is_active(pod) || self.failure.is_some() || self.is_interrupted() {
            return None;
        }
        let (container, _) = parse_run_id(run)?;
        // A run that is already stopping keeps its grace period.
        let Entry::Vacant(entry) = self.pending_stops.entry(run.to_owned()) else { return None };
        entry.insert(PendingStop { grace_seconds, requested_at: None });
        let suffix = if restarts_on_failure(pod, container) { ", will be restarted" } else { "" };
        let message = failed_check(container, check) + suffix;
        Some(SideEffect::Normal(container, "Killing", message))
    }

    fn evict(
        &mut self,
        pod: Option<&Object>,
        message: &str,
        cause: EvictionCause,
    ) -> Option<SideEffect<'static>> {
        let grace_seconds = Some(cause.grace_seconds().max(EVICTION_GRACE_SECONDS));
        // A pod that has already failed keeps its first reason, but may have to hurry.
        if let Some(failure) = &mut self.failure {
            failure.grace_seconds = failure.grace_seconds.min(grace_seconds);
            return None;
        }
        if pod.is_some_and(pod::is_terminal) {
            return None;
        }
        let reason = "Evicted";
        let message = message.to_owned();
        let is_disruption = cause != EvictionCause::OwnLimit;
        self.failure = Some(PodFailure { reason, message: message.clone(), grace_seconds, is_disruption });
        Some(SideEffect::Warning("", reason, message))
    }
}
