//! One pod's worker. In each round it gathers facts, asks the [`machine`] what they mean, executes its
//! effects and steps, and reports the status. Then it waits for a change of the pod, an event of the runtime,
//! a message or a timer. It does not wait for a master while there are steps to execute. A panic ends only
//! its round: see [`faults`].

mod endpoint_drain;
mod execute;
pub(crate) mod factory;
mod faults;
mod hooks;
mod image_pulls;
mod observe;
mod predecessors;
mod resizing;
mod tasks;
mod without_master;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use tokio::sync::{broadcast, mpsc, watch};
use tokio_util::sync::CancellationToken;
use tracing::{Instrument as _, Span};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::pod::STATUS_LISTS;
use xebec_model::{PodPhase, PodStatus, container_status, pod};
use xebec_runtime::Sandbox;

use self::execute::StepOutcome;
use self::factory::WorkerFactory;
use self::faults::{FaultCause, WorkerFault};
use self::resizing::RESIZE_RETRY_INTERVAL;
use self::tasks::PodTasks;
use self::without_master::RecordedPod;
use super::machine::history::{PodFailure, PodHistory};
use super::machine::plan::PodStep;
use super::machine::start_failure::StartFailure;
use super::model::{BoundPod, DesiredPod, WorkerMessage};
use super::probe::ProbeTarget;
use super::resize::PodSizing;
use super::status::input::StatusInput;
use super::status::last_reported::LastReportedStatus;
use super::status::reporter::StatusReporter;
use super::volumes::has_external_volumes;
use super::{machine, status};
use crate::container_run::all_runs;
use crate::logs::kubelet_layout::KubeletLogLayout;

/// The pause after a failed step.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How often the worker checks its pod without any event.
const RESYNC_INTERVAL: Duration = Duration::from_secs(30);
/// The limit of rounds in one sync. A pod that still has steps then is synced again after a pause.
const MAX_ROUNDS: usize = 16;

/// Drives one pod toward the state that the API asks for.
pub(crate) struct PodWorker {
    /// The handles that all workers of the node share.
    node: WorkerFactory,
    uid: String,
    desired: watch::Receiver<DesiredPod>,
    /// The pod as the API has it. A [`BoundPod`] has the allocated size instead of the desired one.
    stored: Option<Arc<Object>>,
    recorded: Option<RecordedPod>,
    fault: Option<WorkerFault>,
    history: PodHistory,
    sizing: PodSizing,
    tasks: PodTasks,
    reporter: StatusReporter,
    last_reported: LastReportedStatus,
    /// The attempt of each container whose back-off has an event already.
    recorded_backoffs: BTreeMap<String, i64>,
    /// When a new pod arrived, until it runs.
    pending_since: Option<tokio::time::Instant>,
}

enum SyncOutcome {
    Finished,
    Wait(Duration),
}

/// The span of a pod's tasks. A pod that the API no longer has is known only by its UID.
fn pod_span(uid: &str, desired: &DesiredPod) -> Span {
    let (namespace, name) = desired.object().map(|pod| (pod.namespace(), pod.name())).unzip();
    // A lower level would leave errors without the name when the log is filtered.
    tracing::error_span!("pod", namespace, name, uid)
}

/// Waits for an event of the runtime about this pod.
async fn wait_for_runtime_event(
    runtime_events: &mut broadcast::Receiver<xebec_runtime::RuntimeEvent>,
    uid: &str,
) {
    loop {
        match runtime_events.recv().await {
            Ok(event) if event.pod_uid != uid => {}
            Err(broadcast::error::RecvError::Closed) => std::future::pending().await,
            // An event for this pod, or events were missed.
            _ => return,
        }
    }
}

impl PodWorker {
    /// Runs until the pod is removed from this node or the agent stops. Returns the pod's UID.
    pub(crate) fn run(
        self,
        inbox: mpsc::Receiver<WorkerMessage>,
        stop: CancellationToken,
    ) -> impl Future<Output = String> {
        let span = pod_span(&self.uid, &self.desired.borrow());
        self.run_rounds(inbox, stop).instrument(span)
    }

    async fn run_rounds(
        mut self,
        mut inbox: mpsc::Receiver<WorkerMessage>,
        stop: CancellationToken,
    ) -> String {
        let mut runtime_events = self.node.runtime.events();
        loop {
            let round =
                AssertUnwindSafe(self.run_round(&mut inbox, &mut runtime_events, &stop)).catch_unwind();
            match round.await.unwrap_or(Err(FaultCause::Panic)) {
                Ok(ControlFlow::Continue(())) => {}
                Ok(ControlFlow::Break(())) => break,
                Err(cause) => {
                    self.record_fault(cause);
                    // The next round may fail at once too.
                    if stop.run_until_cancelled(tokio::time::sleep(RETRY_INTERVAL)).await.is_none() {
                        break;
                    }
                }
            }
        }
        self.tasks.stop().await;
        self.reporter.finish().await;
        self.node.counters.forget(&self.uid);
        self.uid
    }

    /// Syncs the pod, and waits for a reason to do so again.
    async fn run_round(
        &mut self,
        inbox: &mut mpsc::Receiver<WorkerMessage>,
        runtime_events: &mut broadcast::Receiver<xebec_runtime::RuntimeEvent>,
        stop: &CancellationToken,
    ) -> Result<ControlFlow<()>, FaultCause> {
        let object = self.desired.borrow_and_update().object().cloned();
        let (bound, outcome) = match self.pause_after_fault() {
            Some(pause) => (
                object.as_ref().and_then(BoundPod::parse),
                self.sync_without_spec(object.as_ref(), pause).await,
            ),
            None => {
                let bound = object.map(|object| self.bind(object)).transpose()?;
                let outcome = self.sync(bound.as_ref()).await;
                self.fault = None;
                (bound, outcome)
            }
        };
        let wait = match outcome {
            SyncOutcome::Finished => return Ok(ControlFlow::Break(())),
            SyncOutcome::Wait(wait) if self.sizing.must_retry() => wait.min(RESIZE_RETRY_INTERVAL),
            SyncOutcome::Wait(wait) => wait,
        };
        self.update_restart_record();
        tokio::select! {
            changed = self.desired.changed() => if changed.is_err() { return Ok(ControlFlow::Break(())) },
            () = wait_for_runtime_event(runtime_events, &self.uid) => {}
            Some(worker_message) = inbox.recv() => self.handle_message(bound.as_ref(), &worker_message),
            Ok(()) = self.node.drain_orders.changed() => {}
            Ok(()) = self.node.permits.changed(), if self.history.is_on_hold => {}
            () = tokio::time::sleep(wait) => {}
            Some(ended) = self.tasks.hooks.join_next() => if ended.is_err_and(|error| error.is_panic()) {
                return Err(FaultCause::Panic);
            },
            Some((container, outcome)) = self.tasks.pulls.next_outcome() => {
                self.history.record_pull_outcome(&container, outcome, self.node.clock.now());
            }
            () = stop.cancelled() => return Ok(ControlFlow::Break(())),
        }
        Ok(ControlFlow::Continue(()))
    }

    /// The pod with its allocated size and the container statuses that were reported last.
    fn bind(&mut self, object: Arc<Object>) -> Result<BoundPod, FaultCause> {
        let mut bound = BoundPod::parse(&self.allocate(&object)).ok_or(FaultCause::UnreadablePod)?;
        self.stored = Some(object);
        self.last_reported.overlay(&mut bound.object);
        Ok(bound)
    }

    /// Executes steps until none are left, then reports the status.
    async fn sync(&mut self, bound: Option<&BoundPod>) -> SyncOutcome {
        for _ in 0..MAX_ROUNDS {
            let sandbox = self.node.runtime.sandbox(&self.uid);
            self.publish_logs(bound, sandbox.as_ref());
            let now = self.review(bound, sandbox.as_ref()).await;
            let plan = machine::plan_pod(bound.map(|b| &*b.object), sandbox.as_ref(), &self.history, now);
            // Nothing is left to do, or only kills, which take effect later.
            let must_wait = plan.steps.iter().all(|step| matches!(step, PodStep::Kill { .. }));
            let needs_final_status = |step: &PodStep| matches!(step, PodStep::StopSandbox | PodStep::Forget);
            // The first mount of a volume can take minutes, in which the pod needs a status.
            let is_first_start = |step: &PodStep| matches!(step, PodStep::Start { attempt: 0, .. });
            let may_block = plan.steps.iter().any(is_first_start) && bound.is_some_and(has_external_volumes);
            if must_wait || may_block || plan.steps.iter().any(needs_final_status) {
                self.report(bound, sandbox.as_ref());
            }
            for step in &plan.steps {
                match self.execute(step, bound).await {
                    Ok(StepOutcome::PodRemoved) => return SyncOutcome::Finished,
                    Ok(StepOutcome::Continue) => {}
                    Err(error) => {
                        self.record_step_error(bound, step, &error);
                        self.report(bound, sandbox.as_ref());
                        return SyncOutcome::Wait(RETRY_INTERVAL);
                    }
                }
            }
            // Another round would repeat the set-up that the pod's deletion has just ended.
            if bound.is_some_and(|bound| !bound.object.is_terminating()) && !self.desired.borrow().is_wanted()
            {
                return SyncOutcome::Wait(Duration::ZERO);
            }
            if must_wait {
                let until = plan.wake_at.map(|at| at.duration_since(now).unsigned_abs());
                return SyncOutcome::Wait(until.unwrap_or(RESYNC_INTERVAL).min(RESYNC_INTERVAL));
            }
        }
        SyncOutcome::Wait(RETRY_INTERVAL)
    }

    fn publish_logs(&self, bound: Option<&BoundPod>, sandbox: Option<&Sandbox>) {
        let Some(bound) = bound else { return };
        // Without a sandbox, only a folder that has its name already needs care.
        if sandbox.is_none() && !self.node.data_dir.pod_logs(&self.uid).is_symlink() {
            return;
        }
        let runs = all_runs(sandbox).map(|(_, run)| run.id.as_str());
        if let Err(error) = KubeletLogLayout::new(&self.node.data_dir).publish(&bound.object, runs) {
            tracing::warn!(%error, "cannot name the pod's logs for log shippers; will retry");
        }
    }

    fn probe_target(&self, bound: &BoundPod, sandbox: Option<&Sandbox>, run: &str) -> ProbeTarget {
        let ip = if pod::is_host_network(&bound.object) {
            Some(self.node.node_addresses.primary)
        } else {
            sandbox.and_then(|sandbox| sandbox.ips.first().copied())
        };
        ProbeTarget {
            runtime: self.node.runtime.clone(),
            pod_uid: self.uid.clone(),
            run: run.to_owned(),
            ip,
            counters: self.node.counters.clone(),
        }
    }

    /// Reports the status, and records events for containers in back-off.
    fn report(&mut self, bound: Option<&BoundPod>, sandbox: Option<&Sandbox>) {
        let (Some(bound), Some(stored)) = (bound, self.stored.clone()) else { return };
        if self.desired.borrow().has_vanished() {
            return;
        }
        if sandbox.is_none_or(|sandbox| !sandbox.alive) && pod::is_terminal(&bound.object) {
            // The final status is complete.
            return;
        }
        if bound.size_rejection.is_some() {
            // Its spec is not read, so it has no status but its rejection.
            if let Some(PodFailure { reason, message, .. }) = &self.history.failure {
                let status = json!({"phase": PodPhase::Failed, "reason": reason, "message": message});
                self.reporter.report(stored, status.into());
            }
            return;
        }
        let input = StatusInput {
            pod: &bound.object,
            sandbox,
            history: &self.history,
            sizing: &self.sizing,
            host_ips: self.node.node_addresses.all(),
        };
        let status = status::pod_status(&input);
        self.record_backoffs(bound, &status);
        let is_running = xebec_model::pod_status::PHASE.is(&status, PodPhase::Running);
        if let Some(since) = self.pending_since.take_if(|_| is_running) {
            self.node.counters.starts.observe(since.elapsed());
        }
        self.node.counters.count_terminations(self.last_reported.or_stored(&bound.object), &status);
        self.last_reported.record(&status);
        self.reporter.report(stored, status);
    }

    fn record_backoffs(&mut self, bound: &BoundPod, status: &PodStatus) {
        for container in STATUS_LISTS.iter().flat_map(|list| list.get(status)) {
            let reason = container_status::state::waiting::REASON.get(container);
            if !matches!(reason, "CrashLoopBackOff" | "ImagePullBackOff") {
                continue;
            }
            let pod = &bound.object;
            let name = container_status::NAME.get(container);
            let run = container_status::RESTART_COUNT.get(container);
            if self.recorded_backoffs.insert(name.to_owned(), run) == Some(run) {
                continue;
            }
            let cause = self.history.failed_starts.get(name).map(|failed| &failed.cause);
            if let Some(StartFailure::PullBackOff { image }) = cause {
                self.node.events.normal(pod, name, "BackOff", format!("Back-off pulling image {image:?}"));
                self.node.events.warning(pod, name, "Failed", format!("Error: {reason}"));
            } else {
                let message =
                    format!("Back-off restarting failed container {name} in pod {}", status::full_name(pod));
                self.node.events.warning(pod, name, "BackOff", message);
            }
        }
    }
}
