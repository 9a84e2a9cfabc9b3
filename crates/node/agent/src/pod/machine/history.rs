//! What a worker remembers about its pod between two plans. The runtime and the API do not store these facts;
//! a restart of the agent loses them.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use xebec_messages::image_pull;
use xebec_runtime::{ContainerPhase, Sandbox};

use super::backoff::{BACKOFF_RESET_AFTER, MISSING_INPUT_DELAY, backoff, time_after};
use super::outdated_shim::ShimStop;
use super::start_failure::StartFailure;
use crate::container_run::{all_runs, newest_run};

/// What the worker remembers about its pod. Runs are keyed by their ID.
#[derive(Clone, Debug, Default)]
pub(crate) struct PodHistory {
    /// Nothing may start: the node lacks [a lease](crate::fencing) for the pod, or is drained without a master.
    pub(crate) is_on_hold: bool,
    /// When the pod's containers were first told to stop.
    pub(crate) terminating_since: Option<Timestamp>,
    /// Runs that were told to stop with their pod. A run that was already stopping got its SIGTERM earlier.
    pub(crate) sigterm_requested: BTreeSet<String>,
    /// The progress of `preStop` hooks and the SIGTERM after them.
    pub(crate) pre_stops: BTreeMap<String, PreStopState>,
    /// Runs that must stop although their pod keeps running: a probe or a hook failed, or the container
    /// changed.
    pub(crate) pending_stops: BTreeMap<String, PendingStop>,
    /// Runs that stop because their container changed. The next run starts at once, whatever the restart
    /// policy.
    pub(crate) replaced: BTreeSet<String>,
    /// Runs of an earlier build that make way for [their successors](super::succession).
    pub(crate) outdated: BTreeSet<String>,
    /// Until when a deleted proxy keeps running for its successor.
    pub(super) handover_end: Option<Timestamp>,
    /// Runs that end, or have ended, because all containers restart.
    pub(crate) restarting: BTreeSet<String>,
    /// Failed starts, by container.
    pub(crate) failed_starts: BTreeMap<String, FailedStart>,
    /// The pulls for each container's next run: of its image and its image volumes, one at a time.
    pub(crate) pulls: Vec<ImagePull>,
    /// The latest attempt of each container, also from earlier sandboxes.
    pub(crate) newest_attempts: BTreeMap<String, u32>,
    /// Runs that are up: they run, and their startup probe has succeeded.
    pub(crate) started: BTreeSet<String>,
    /// Whether each run is ready. A run has an entry while its probes run.
    pub(crate) readiness: BTreeMap<String, bool>,
    /// Runs whose `postStart` hook has not succeeded yet. Their status is not `running`, and later containers
    /// wait.
    pub(crate) post_start_pending: BTreeSet<String>,
    /// Consecutive short runs, by container.
    pub(super) short_runs: BTreeMap<String, ShortRuns>,
    /// The termination messages of runs that have ended.
    pub(crate) termination_messages: BTreeMap<String, String>,
    /// Why the node ended the pod before its containers exited.
    pub(crate) failure: Option<PodFailure>,
    /// The pod's part in the drain of its node.
    pub(crate) drain: Option<PodDrain>,
    /// The progress of the stop of an [outdated shim](super::outdated_shim).
    pub(super) shim_stop: Option<ShimStop>,
    /// Runs that were stopped for a drain or with an outdated shim. Their exits cause no back-off.
    pub(crate) interrupted: BTreeSet<String>,
    /// The pod has finished, and its volumes are removed.
    pub(crate) volumes_removed: bool,
    /// Node pressure was checked for this pod.
    pub(super) admission_checked: bool,
    /// This node has not yet checked that the pod fits.
    pub(crate) awaits_room: bool,
    /// The node's address was checked for this pod.
    pub(super) address_checked: bool,
}

/// What the drain asks of one pod.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PodDrain {
    /// Why the pod's containers wait.
    pub(crate) message: &'static str,
    /// The pod's stage has come.
    pub(super) must_stop: bool,
    /// The latest end of its grace period.
    pub(super) grace_end: Option<Timestamp>,
}

/// Consecutive runs that ended too early. A long run before them counts as the first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ShortRuns {
    /// The last attempt that was counted.
    attempt: u32,
    count: u32,
}

impl PodHistory {
    /// Counts the runs that have ended since the last call. Runs from before the agent started count as long
    /// as the runtime knows them.
    pub(super) fn count_exits(&mut self, sandbox: Option<&Sandbox>) {
        let mut runs: Vec<_> = all_runs(sandbox).collect();
        runs.sort_by_key(|((_, attempt), _)| *attempt);
        for ((container, attempt), state) in runs {
            let ContainerPhase::Exited { finished_at, .. } = &state.phase else { continue };
            let counted = self.short_runs.get(container);
            if counted.is_some_and(|counted| attempt <= counted.attempt) {
                continue;
            }
            let duration = finished_at.duration_since(state.started_at).unsigned_abs();
            let count = match counted {
                // The container did not crash: the count starts again.
                _ if self.replaced.contains(&state.id) || self.interrupted.contains(&state.id) => 0,
                Some(counted) if duration < BACKOFF_RESET_AFTER => counted.count + 1,
                _ => 1,
            };
            self.short_runs.insert(container.to_owned(), ShortRuns { attempt, count });
        }
    }

    /// The failed start of a container, unless that attempt or a later one has a run in the sandbox.
    pub(crate) fn unresolved_start_failure(
        &self,
        sandbox: Option<&Sandbox>,
        container: &str,
    ) -> Option<&FailedStart> {
        let run = newest_run(sandbox, container);
        self.failed_starts
            .get(container)
            .filter(|failed| run.is_none_or(|(attempt, _)| failed.attempt > attempt))
    }

    /// The containers and attempts whose start the runtime finished after its timeout.
    pub(crate) fn late_starts(&self, sandbox: Option<&Sandbox>) -> Vec<(String, u32)> {
        let starts = self.failed_starts.iter().map(|(container, failed)| (container.clone(), failed.attempt));
        starts
            .filter(|(name, attempt)| newest_run(sandbox, name).is_some_and(|(n, _)| n == *attempt))
            .collect()
    }

    /// Whether another run follows this one, whatever its exit code and its restart policy.
    pub(super) fn has_successor(&self, run: &str) -> bool {
        self.replaced.contains(run) || self.restarting.contains(run)
    }

    pub(crate) fn is_pulling(&self, container: &str) -> bool {
        self.pulls.iter().any(|pull| pull.is_in_progress(container))
    }

    pub(crate) fn last_pull(&self, container: &str, image: &str) -> Option<&ImagePull> {
        self.pulls.iter().find(|pull| pull.is_for(container, image))
    }

    pub(crate) fn forget_pulls(&mut self, container: &str) {
        self.pulls.retain(|pull| pull.container != container);
    }

    pub(crate) fn record_pull_start(&mut self, container: &str, image: &str) {
        let previous = self.pulls.extract_if(.., |pull| pull.is_for(container, image)).next();
        // During a retry, the status keeps the error of the last pull. An error from before the first pull is
        // replaced: the input that it missed has arrived.
        if previous.is_none()
            && let Some(failed) = self.failed_starts.get_mut(container)
            && failed.cause.exit_code().is_none()
        {
            failed.cause = StartFailure::InProgress;
            failed.message = image_pull::pulling(image);
        }
        let failure_count = previous.map_or(0, |pull| pull.failure_count);
        let container = container.to_owned();
        let image = image.to_owned();
        self.pulls.push(ImagePull { container, image, state: PullState::InProgress, failure_count });
    }

    pub(crate) fn record_pull_outcome(
        &mut self,
        container: &str,
        outcome: Result<(), String>,
        now: Timestamp,
    ) {
        let Some(pull) = self.pulls.iter_mut().find(|pull| pull.is_in_progress(container)) else { return };
        (pull.state, pull.failure_count) = match outcome {
            Ok(()) => (PullState::Succeeded { at: now }, 0),
            Err(cause) => (PullState::Failed { cause }, pull.failure_count.saturating_add(1)),
        };
    }

    pub(crate) fn record_pull_backoff(
        &mut self,
        container: &str,
        image: &str,
        cause: String,
        now: Timestamp,
    ) {
        let Some(pull) = self.pulls.iter_mut().find(|pull| pull.is_for(container, image)) else { return };
        pull.state = PullState::BackingOff { cause, until: time_after(now, backoff(pull.failure_count)) };
    }

    /// The grace period that the node sets when it ends the pod; `None` for the pod's own.
    pub(crate) fn forced_grace_seconds(&self) -> Option<i64> {
        self.failure.as_ref()?.grace_seconds
    }

    /// The number of back-off steps before the next run. The first restart has none.
    pub(crate) fn backoff_count(&self, container: &str) -> u32 {
        self.short_runs.get(container).map_or(0, |runs| runs.count.saturating_sub(1))
    }
}

/// The latest pull of an image that a container needs.
#[derive(Clone, Debug)]
pub(crate) struct ImagePull {
    pub(crate) container: String,
    pub(crate) image: String,
    pub(crate) state: PullState,
    /// Consecutive failures.
    failure_count: u32,
}

impl ImagePull {
    fn is_for(&self, container: &str, image: &str) -> bool {
        self.container == container && self.image == image
    }

    fn is_in_progress(&self, container: &str) -> bool {
        self.container == container && self.state == PullState::InProgress
    }
}

/// The progress of a pull. A failure moves on to `BackingOff` once it is reported as `ErrImagePull`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PullState {
    InProgress,
    Succeeded { at: Timestamp },
    Failed { cause: String },
    BackingOff { cause: String, until: Timestamp },
}

/// The progress of a run toward its SIGTERM.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PreStopState {
    /// The `preStop` hook is running.
    Running,
    /// The run got SIGTERM at this time.
    SigtermSent(Timestamp),
}

/// A run that must stop while its pod keeps running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PendingStop {
    /// Seconds between SIGTERM and SIGKILL; `None` for the pod's own.
    pub(crate) grace_seconds: Option<i64>,
    /// When the run was told to stop.
    pub(crate) requested_at: Option<Timestamp>,
}

/// Why the node ended a pod, as the pod's status shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PodFailure {
    pub(crate) reason: &'static str,
    pub(crate) message: String,
    /// Seconds between SIGTERM and SIGKILL; `None` for the pod's own.
    pub(crate) grace_seconds: Option<i64>,
    /// Other pods caused it: a Job need not count it as a failure.
    pub(crate) is_disruption: bool,
}

/// A start that failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FailedStart {
    pub(crate) attempt: u32,
    pub(crate) at: Timestamp,
    pub(crate) cause: StartFailure,
    pub(crate) message: String,
    /// How often the command could not be executed since the last run.
    pub(crate) failure_count: u32,
}

impl FailedStart {
    /// The time and the attempt of the next start.
    pub(super) fn next_attempt(&self) -> (Timestamp, u32) {
        match self.cause.exit_code() {
            Some(_) => (time_after(self.at, backoff(self.failure_count)), self.attempt + 1),
            None => (time_after(self.at, MISSING_INPUT_DELAY), self.attempt),
        }
    }
}
