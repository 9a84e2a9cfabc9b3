//! The output of the state machine: the effects and steps for the worker, and when to plan again.

use std::time::Duration;

use jiff::Timestamp;
use xebec_model::Container;
use xebec_runtime::ContainerState;

use super::backoff::time_after;
use super::history::{PodHistory, PreStopState};
use crate::pod::model::InitialProbeState;

/// The agent repeats SIGKILL after this time.
pub(super) const KILL_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The time between SIGTERM and SIGKILL for a run whose `preStop` hook used up the grace period.
const GRACE_AFTER_PRE_STOP: Duration = Duration::from_secs(2);

/// An action that cannot fail. Except for events, the machine repeats an effect until the worker has noted in
/// the history that it is done. So a round that panics loses only events.
#[derive(Debug)]
pub(crate) enum SideEffect<'a> {
    /// Record a normal event: its container (`""` for the pod), its reason and its message.
    Normal(&'a str, &'static str, String),
    /// Record a warning with the same parts.
    Warning(&'a str, &'static str, String),
    /// Start the probes of a run. `is_ready` holds until their first result.
    StartProbes { run: &'a str, container: &'a Container, initial: InitialProbeState, is_ready: bool },
    /// Read the termination message of a run that has ended.
    ReadMessage(&'a ContainerState),
    /// Remove the pod's volumes.
    RemoveVolumes,
}

/// One action for the worker. Log lines show it by its `Debug` form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PodStep {
    /// Create the sandbox.
    RunSandbox,
    /// Provide the images and the configuration of a container, without its claims.
    Prepare { container: String },
    /// Start this run of a container.
    Start { container: String, attempt: u32 },
    /// Run the `preStop` hook of a run, then send SIGTERM.
    Terminate { id: String },
    /// Abort the `preStop` hook of a run, and send SIGTERM now.
    SkipPreStop { id: String },
    /// Send SIGKILL to a run.
    Kill { id: String },
    /// Release the resources of the sandbox. The states of its containers and their logs stay.
    StopSandbox,
    /// End an outdated shim. The sandbox then counts as lost.
    StopShim,
    /// Remove the sandbox and everything in it.
    RemoveSandbox,
    /// Remove the pod's files from this node, and the pod from the API.
    Forget,
}

/// The steps to execute now, and when to plan again even if nothing happens.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PodPlan {
    pub(crate) steps: Vec<PodStep>,
    pub(crate) wake_at: Option<Timestamp>,
}

impl PodPlan {
    /// Adds the step if it is due, otherwise the time to wake up for it.
    pub(super) fn push_at(&mut self, at: Timestamp, now: Timestamp, step: PodStep) {
        if now < at {
            self.wake_by(at);
        } else {
            self.steps.push(step);
        }
    }

    /// Adds the step that ends a run after its grace period. A run whose `preStop` hook is still running gets
    /// SIGTERM first, and a short time to react.
    pub(super) fn push_kill(&mut self, id: &str, history: &PodHistory, now: Timestamp) {
        let id = id.to_owned();
        match history.pre_stops.get(&id) {
            Some(PreStopState::Running) => self.steps.push(PodStep::SkipPreStop { id }),
            Some(PreStopState::SigtermSent(sent_at)) if now < time_after(*sent_at, GRACE_AFTER_PRE_STOP) => {
                self.wake_by(time_after(*sent_at, GRACE_AFTER_PRE_STOP));
            }
            _ => {
                self.steps.push(PodStep::Kill { id });
                self.wake_by(time_after(now, KILL_RETRY_INTERVAL));
            }
        }
    }

    pub(super) fn wake_by(&mut self, at: Timestamp) {
        self.wake_at = Some(self.wake_at.map_or(at, |earlier| earlier.min(at)));
    }
}
