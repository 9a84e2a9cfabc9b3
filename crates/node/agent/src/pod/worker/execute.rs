//! Executes the steps of the pod state machine on the runtime, and records events about them.

use std::task::Poll;
use std::time::Duration;

use futures::future::{OptionFuture, join};
use tokio::sync::watch;
use tracing::Instrument as _;
use xebec_apimachinery::excerpt::shorten;
use xebec_apimachinery::object::Object;
use xebec_client::{DeleteParams, Reason};
use xebec_model::field::Field;
use xebec_model::{Container, LifecycleHandler, container, pod};
use xebec_runtime::{Runtime, RuntimeError, Sandbox};

use super::hooks::LifecycleHook;
use super::{PodWorker, endpoint_drain};
use crate::container_run::{parse_run_id, run_id};
use crate::events::EventRecorder;
use crate::node::system_pods::is_system_pod;
use crate::pod::admission::isolation::{self, PodRejection};
use crate::pod::admission::{host_ports, runtime_class};
use crate::pod::machine::history::{FailedStart, PreStopState};
use crate::pod::machine::plan::PodStep;
use crate::pod::model::{BoundPod, DesiredPod, MAX_MESSAGE_BYTES, WorkerMessage, find_regular_container};
use crate::pod::references::environment::EnvError;
use crate::pod::resize::totals::PodTotals;
use crate::pod::runtime_spec::start_error::StartError;
use crate::pod::status::reporter::StatusReporter;
use crate::pod::termination_message;
use crate::static_uid::is_static_uid;

/// How long the set-up of a deleted pod may go on. A mount that works ends in this time, so its unmount does
/// not overtake it.
const SET_UP_GRACE: Duration = Duration::from_secs(3);

/// A run that has already exited needs no signal.
async fn signal(runtime: &dyn Runtime, uid: &str, id: &str, number: i32) -> Result<(), RuntimeError> {
    match runtime.signal_container(uid, id, number).await {
        Err(RuntimeError::NoContainer { .. }) => Ok(()),
        outcome => outcome,
    }
}

/// Completes [`SET_UP_GRACE`] after it sees that the pod is deleted. It takes its own receiver, so that the
/// worker still sees every change.
async fn wait_until_abandoned(mut desired: watch::Receiver<DesiredPod>) {
    // Without a sender, the worker ends too.
    let _ = desired.wait_for(|pod| !pod.is_wanted()).await;
    tokio::time::sleep(SET_UP_GRACE).await;
}

async fn run_pre_stop(hook: &LifecycleHook, object: &Object, events: &EventRecorder) {
    if let Err(error) = hook.execute().await {
        let message = format!("PreStopHook failed: {error}");
        events.warning(object, container::NAME.get(&hook.container), "FailedPreStopHook", message);
    }
}

/// What is left to do after a step.
pub(super) enum StepOutcome {
    Continue,
    /// The pod is removed from this node, and its worker ends.
    PodRemoved,
}

impl PodWorker {
    /// Executes one step.
    pub(super) async fn execute(
        &mut self,
        step: &PodStep,
        bound: Option<&BoundPod>,
    ) -> Result<StepOutcome, RuntimeError> {
        let is_start = matches!(step, PodStep::RunSandbox | PodStep::Start { .. });
        if is_start && bound.is_some_and(|bound| is_system_pod(&bound.object)) {
            self.node.data_dir.reserve().release_if_full();
        }
        match (step, bound) {
            (PodStep::RunSandbox, Some(bound)) => self.run_sandbox(bound).await?,
            (PodStep::Prepare { container }, Some(bound)) => Box::pin(self.prepare(bound, container)).await,
            (PodStep::Start { container, attempt }, Some(bound)) => {
                // A deletion does not wait for the other starts of this plan.
                if self.desired.borrow().is_wanted() {
                    self.check_first_start(bound).await?;
                    self.start(bound, container, *attempt).await;
                }
            }
            (PodStep::Terminate { id }, _) => {
                if self.record_stop_request(bound, id) {
                    self.terminate(bound, id).await?;
                }
            }
            (PodStep::SkipPreStop { id }, _) => {
                if let Some(hook) = self.tasks.pre_stops.remove(id) {
                    hook.abort();
                }
                self.history.pre_stops.insert(id.clone(), PreStopState::SigtermSent(self.node.clock.now()));
                self.signal(id, libc::SIGTERM).await?;
            }
            (PodStep::Kill { id }, _) => self.signal(id, libc::SIGKILL).await?,
            (PodStep::StopSandbox, _) => {
                self.tasks.stop_refresher().await;
                self.node.runtime.stop_sandbox(&self.uid).await?;
            }
            (PodStep::StopShim, _) => self.node.runtime.stop_sandbox(&self.uid).await?,
            (PodStep::RemoveSandbox, _) => self.node.runtime.remove_sandbox(&self.uid).await?,
            (PodStep::Forget, _) => {
                self.forget(bound.map(|bound| &*bound.object)).await?;
                return Ok(StepOutcome::PodRemoved);
            }
            (PodStep::RunSandbox | PodStep::Prepare { .. } | PodStep::Start { .. }, None) => {}
        }
        Ok(StepOutcome::Continue)
    }

    /// Creates the sandbox, unless this node cannot give the pod the isolation, the ports or the room that it requests.
    async fn run_sandbox(&mut self, bound: &BoundPod) -> Result<(), RuntimeError> {
        if self.lacks_lists() {
            return Err(RuntimeError::Invalid(EnvError::ServicesNotListed.to_string()));
        }
        let allowed_sysctls = &self.node.sandbox_specs.allowed_unsafe_sysctls;
        let rejection = bound
            .size_rejection
            .clone()
            .or_else(|| isolation::find_rejection(&bound.object, allowed_sysctls))
            .or_else(|| host_ports::find_conflict(&bound.object, &self.node.pods))
            .or_else(|| self.history.awaits_room.then(|| self.node.allocator.admit(&bound.object))?);
        if let Some(PodRejection { reason, message }) = rejection {
            if isolation::must_delay_rejection(&bound.object, self.node.clock.now()) {
                return Err(RuntimeError::Invalid(message));
            }
            let event = self.history.reject(reason, message);
            self.apply(Some(bound), None, [event]);
            return Ok(());
        }
        self.history.awaits_room = false;
        self.check_predecessors(bound).await?;
        isolation::check_user_namespace(&bound.object).map_err(RuntimeError::Invalid)?;
        runtime_class::check(&self.node.client, &bound.object).await.map_err(RuntimeError::Invalid)?;
        let prepared = self.node.volumes.prepare_sandbox(bound);
        prepared.map_err(|error| RuntimeError::io("preparing the pod's volumes", error))?;
        let spec = self.node.sandbox_specs.build(bound);
        self.sizing.record_pod(PodTotals::from_spec(&bound.object));
        self.node.runtime.run_sandbox(spec).await.map(drop)
    }

    /// Records that a run, or the whole pod, was told to stop. Returns whether the run still needs its
    /// SIGTERM: a run that was already stopping has had it.
    fn record_stop_request(&mut self, bound: Option<&BoundPod>, id: &str) -> bool {
        let now = self.node.clock.now();
        let pending_stop = self.history.pending_stops.get_mut(id);
        let had_sigterm =
            pending_stop.as_ref().is_some_and(|pending_stop| pending_stop.requested_at.is_some());
        if !had_sigterm && let Some(pending_stop) = pending_stop {
            pending_stop.requested_at = Some(now);
            return true;
        }
        self.history.terminating_since.get_or_insert(now);
        self.history.sigterm_requested.insert(id.to_owned());
        if let (Some(bound), Some((container, _))) = (bound, parse_run_id(id)) {
            let message = format!("Stopping container {container}");
            self.node.events.normal(&bound.object, container, "Killing", message);
        }
        !had_sigterm
    }

    pub(super) async fn signal(&self, id: &str, number: i32) -> Result<(), RuntimeError> {
        signal(&*self.node.runtime, &self.uid, id, number).await
    }

    /// Sends SIGTERM to a run after its `preStop` hook, and after the Services have dropped the pod. The
    /// grace period runs meanwhile.
    async fn terminate(&mut self, bound: Option<&BoundPod>, id: &str) -> Result<(), RuntimeError> {
        let drain_delay = bound.map_or(Duration::ZERO, |bound| {
            endpoint_drain::drain_delay(&self.node.services, bound, &self.history)
        });
        let hook = bound.and_then(|bound| self.find_hook(bound, id, container::lifecycle::PRE_STOP));
        if drain_delay.is_zero() && hook.is_none() {
            return self.signal(id, libc::SIGTERM).await;
        }
        let runtime = self.node.runtime.clone();
        let uid = self.uid.clone();
        let run = id.to_owned();
        let object = bound.map(|bound| bound.object.clone());
        let messages = self.tasks.messages.clone();
        let events = self.node.events.clone();
        let stop = async move {
            let pre_stop = async {
                if let (Some(hook), Some(object)) = (hook, object) {
                    run_pre_stop(&hook, &object, &events).await;
                }
            };
            tokio::join!(tokio::time::sleep(drain_delay), pre_stop);
            if let Err(error) = signal(&*runtime, &uid, &run, libc::SIGTERM).await {
                tracing::warn!(%error, run, "failed to send SIGTERM; SIGKILL follows after the grace period");
            }
            // The worker may have ended.
            let _ = messages.send(WorkerMessage::SigtermSent { run }).await;
        };
        self.tasks.pre_stops.insert(id.to_owned(), self.tasks.hooks.spawn(stop.in_current_span()));
        self.history.pre_stops.insert(id.to_owned(), PreStopState::Running);
        Ok(())
    }

    /// Starts the `postStart` hook of a run. The run counts as running when the hook succeeds, and stops when
    /// it fails.
    fn start_post_start_hook(&mut self, bound: &BoundPod, id: &str) {
        let Some(hook) = self.find_hook(bound, id, container::lifecycle::POST_START) else { return };
        let object = bound.object.clone();
        let messages = self.tasks.messages.clone();
        let events = self.node.events.clone();
        self.history.post_start_pending.insert(id.to_owned());
        let post_start = async move {
            let worker_message = match hook.execute().await {
                Ok(()) => WorkerMessage::PostStartSucceeded { run: hook.target.run },
                Err(error) => {
                    let name = container::NAME.get(&hook.container);
                    let message = format!("PostStartHook failed: {error}");
                    events.warning(&object, name, "FailedPostStartHook", message);
                    let check = "its postStart hook";
                    WorkerMessage::RunFailed { run: hook.target.run, check, grace_seconds: None }
                }
            };
            // The worker may have ended.
            let _ = messages.send(worker_message).await;
        };
        self.tasks.hooks.spawn(post_start.in_current_span());
    }

    fn find_hook(
        &self,
        bound: &BoundPod,
        id: &str,
        kind: Field<Container, LifecycleHandler>,
    ) -> Option<LifecycleHook> {
        let container = find_regular_container(&bound.object, parse_run_id(id)?.0)?;
        Some(LifecycleHook {
            handler: kind.find(container)?.clone(),
            container: container.clone(),
            target: self.probe_target(bound, self.node.runtime.sandbox(&self.uid).as_ref(), id),
        })
    }

    /// Starts a run. A failed start is recorded, and the state machine plans the next attempt.
    async fn start(&mut self, bound: &BoundPod, container: &str, attempt: u32) {
        match self.try_start(bound, container, attempt).await {
            Ok(Poll::Ready(())) => self.finish_start(bound, container, attempt).await,
            Ok(Poll::Pending) => {}
            Err(error) => self.record_failed_start(bound, container, attempt, error),
        }
    }

    pub(super) fn record_failed_start(
        &mut self,
        bound: &BoundPod,
        container: &str,
        attempt: u32,
        mut error: StartError,
    ) {
        error.message = shorten(error.message, MAX_MESSAGE_BYTES);
        let events = error.events();
        if !events.is_empty() {
            tracing::warn!(
                container,
                reason = error.cause.reason(),
                error.message,
                "failed to start container"
            );
        }
        for (reason, message) in events {
            self.node.events.warning(&bound.object, container, reason, message);
        }
        let counts_as_run = error.cause.exit_code().is_some();
        if counts_as_run {
            self.history.forget_pulls(container);
            termination_message::remove_run_files(
                &self.node.data_dir,
                bound,
                container,
                attempt.saturating_sub(1),
            );
        }
        let failure_count =
            self.history.failed_starts.get(container).map_or(0, |failed| failed.failure_count);
        let failed = FailedStart {
            attempt,
            at: self.node.clock.now(),
            cause: error.cause,
            message: error.message,
            failure_count: failure_count + u32::from(counts_as_run),
        };
        self.history.failed_starts.insert(container.to_owned(), failed);
    }

    /// Completes a successful start: events, clean-up, and the `postStart` hook.
    pub(super) async fn finish_start(&mut self, bound: &BoundPod, container: &str, attempt: u32) {
        self.history.failed_starts.remove(container);
        self.history.forget_pulls(container);
        self.remove_old_runs(bound, container, attempt).await;
        let events = &self.node.events;
        events.normal(&bound.object, container, "Created", format!("Created container: {container}"));
        events.normal(&bound.object, container, "Started", format!("Started container {container}"));
        self.start_post_start_hook(bound, &run_id(container, attempt));
    }

    /// Returns `Pending` if the image must be pulled first, if a drain has begun, or if the pod was deleted
    /// while its set-up hangs.
    async fn try_start(
        &mut self,
        bound: &BoundPod,
        container: &str,
        attempt: u32,
    ) -> Result<Poll<()>, StartError> {
        let sandbox = self.node.runtime.sandbox(&self.uid);
        let is_new = |it: &Sandbox| it.containers.is_empty() && !it.ips.is_empty();
        let gate = if sandbox.as_ref().is_some_and(is_new) { self.node.policy_gate.as_ref() } else { None };
        let rules =
            OptionFuture::from(gate.map(|gate| Box::pin(gate.wait_for_rules(&bound.object, attempt == 0))));
        let spec = self.node.container_specs.build(bound, container, attempt, sandbox.as_ref());
        let spec = tokio::select! {
            biased;
            // The spec may wait for a master, while the pod's other containers must stop.
            Ok(_) = self.node.drain_orders.wait_for(Option::is_some) => return Ok(Poll::Pending),
            (spec, rules) = join(Box::pin(spec), rules) => {
                rules.transpose().map_err(StartError::policies_not_ready).and(spec)?
            }
            // A mount from a dead server would delay the deletion for minutes.
            () = wait_until_abandoned(self.desired.clone()) => return Ok(Poll::Pending),
        };
        if self.ensure_images(bound, container, &spec).await?.is_pending() {
            return Ok(Poll::Pending);
        }
        if let Some(container) = find_regular_container(&bound.object, container) {
            let announced =
                self.node.container_specs.plugin_devices.announce_start(&bound.object, container).await;
            announced.map_err(StartError::devices_not_ready)?;
            self.sizing.record_run(&spec.id, &bound.object, container);
        }
        let started = self.node.runtime.start_container(&self.uid, spec).await;
        started.map(Poll::Ready).map_err(|error| StartError::from_runtime_error(&error, bound, container))
    }

    /// Removes all but the last two runs. The previous run is still needed for `logs --previous` and
    /// `lastState`.
    async fn remove_old_runs(&self, bound: &BoundPod, container: &str, attempt: u32) {
        let Some(first_kept @ 1..) = attempt.checked_sub(1) else { return };
        termination_message::remove_run_files(&self.node.data_dir, bound, container, first_kept);
        let Some(sandbox) = self.node.runtime.sandbox(&self.uid) else { return };
        let runs = sandbox.containers.iter().filter_map(|state| Some((parse_run_id(&state.id)?, state)));
        for (_, state) in runs.filter(|((name, n), _)| *name == container && *n < first_kept) {
            if let Err(error) = self.node.runtime.remove_container(&self.uid, &state.id).await {
                tracing::debug!(%error, run = state.id, "failed to remove an old run; it is removed with the sandbox");
            }
        }
    }

    pub(super) fn record_step_error(&self, bound: Option<&BoundPod>, step: &PodStep, error: &RuntimeError) {
        let cause = shorten(error.to_string(), MAX_MESSAGE_BYTES);
        tracing::warn!(?step, error = %cause, "pod step failed; retrying");
        let (reason, message) = match step {
            PodStep::RunSandbox => {
                ("FailedCreatePodSandBox", format!("Failed to create pod sandbox: {cause}"))
            }
            PodStep::Start { .. } => ("Failed", format!("Error: {cause}")),
            // `Invalid` is a volume that stays mounted. A deletion that no master accepts gets no event.
            PodStep::Forget if matches!(error, RuntimeError::Invalid(_)) => ("FailedUnMount", cause),
            _ => return,
        };
        if let Some(bound) = bound {
            self.node.events.warning(&bound.object, "", reason, message);
        }
    }

    /// Removes what is left of a pod without a sandbox: its files, and its object if the API still has one.
    pub(super) async fn forget(&mut self, pod: Option<&Object>) -> Result<(), RuntimeError> {
        self.tasks.stop_refresher().await;
        self.node
            .volumes
            .release(&self.uid)
            .await
            .map_err(|error| RuntimeError::Invalid(error.to_string()))?;
        self.node.volumes.remove_pod_files(&self.uid);
        let is_in_api = !is_static_uid(&self.uid) && !self.desired.borrow().has_vanished();
        match pod {
            Some(pod) if is_in_api => self.delete_from_api(pod).await,
            _ => Ok(()),
        }
    }

    /// Deletes the pod from the API after its last status is written.
    async fn delete_from_api(&mut self, pod: &Object) -> Result<(), RuntimeError> {
        let next = StatusReporter::start(self.node.client.clone(), self.node.clock.clone());
        std::mem::replace(&mut self.reporter, next).finish().await;
        let params =
            DeleteParams { grace_period_seconds: Some(0), uid: self.uid.clone(), ..DeleteParams::default() };
        match self.node.client.delete(pod::KIND, pod.namespace(), pod.name(), &params).await {
            Ok(_) => Ok(()),
            Err(error) if matches!(error.reason, Reason::NotFound | Reason::Conflict) => Ok(()),
            Err(error) => {
                Err(RuntimeError::io("deleting the pod from the API", std::io::Error::other(error)))
            }
        }
    }
}
