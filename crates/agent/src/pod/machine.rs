//! Decides the next steps for a pod. [`plan_pod`] is a pure function of the pod as the API has it, its
//! sandbox as the runtime has it, what the worker remembers ([`PodHistory`]) and the time. It does no I/O.
//!
//! The pod's worker executes the steps in order and calls [`plan_pod`] again, until there are none left. It
//! calls again at [`PodPlan::wake_at`] at the latest, and earlier when the pod, the runtime or a probe
//! changes something.
//!
//! # Pod states
//! The state is derived on each call and stored nowhere, so that an agent that restarts continues where the
//! last one ended.
//!
//! ```text
//!   state     condition                        no sandbox    sandbox lost      sandbox alive
//!   Active    bound to this node               RunSandbox    RemoveSandbox,    plan each container
//!                                                            RunSandbox
//!   Finished  final phase, or failed by the    -             StopSandbox       stop containers, then
//!             node (eviction, deadline)                                        StopSandbox
//!   Deleting  deletionTimestamp is set         Forget        RemoveSandbox,    stop containers, then
//!                                                            Forget            RemoveSandbox, Forget
//!   Deleted   no longer in the API             Forget        RemoveSandbox,    kill containers, then
//!                                                            Forget            RemoveSandbox, Forget
//! ```
//!
//! An active pod becomes finished when all its main containers have exited for good, or when its sandbox is
//! lost and its restart policy allows no new one ([`lost_sandbox`]).
//!
//! # Container states
//! A run is one execution of a container. Its id is `CONTAINER.ATTEMPT`.
//!
//! ```text
//!   not started ── Start ──► running ──► exited ── back-off ── Start, next attempt
//!        │                      │
//!        │                      └─ must stop: Terminate ── grace ──► Kill
//!        └─ start failed: Start again after a pause
//! ```
//!
//! # Rules
//! - Init containers run one after another. Each must exit with 0, or as a sidecar be started, before the
//!   next container starts.
//! - Main containers start in order. A container waits until the `postStart` hooks of those before it have
//!   succeeded.
//! - Sidecars restart while a main container has work left, and stop after the last one.
//! - A container restarts by its exit-code rules, then its own policy, then its pod's ([`restart_policy`]).
//!   The pause before a restart grows from 0 to 5 minutes.
//! - A container whose image changes restarts at once, whatever its policy.
//! - A run gets SIGTERM after its `preStop` hook, and SIGKILL after the grace period. A hook that outlasts the
//!   grace period is aborted ([`Step::Insist`]), and the run gets SIGTERM and 2 more seconds.
//! - [`stop_order`] decides in which order the runs of a pod stop.
//! - Nothing starts in a finished or deleted pod.
//! - The sandbox of a finished pod is stopped only after the API has the final status: until then it is the
//!   only record of how the containers ended.

mod container_plan;
mod history;
pub(crate) mod lost_sandbox;
pub(crate) mod restart_policy;
mod stop_order;

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Container, Pod, PodSpec};
use xebec_runtime::{ContainerPhase, ContainerState, Sandbox};

use self::container_plan::{ContainerContext, blocks_later_containers, is_finished, plan_container};
pub(crate) use self::history::{FailedStart, PendingStop, PodFailure, PodHistory, PreStopState};
use self::restart_policy::effective_restart_policy;
use self::stop_order::stop_containers;
use super::runtime_spec::container::find_container;
use super::status::{container_statuses, has_final_phase, is_reported_running};

/// The first pause before a restart, and the longest.
const INITIAL_BACKOFF: Duration = Duration::from_secs(10);
const MAX_BACKOFF: Duration = Duration::from_secs(300);
/// A run of this length resets the back-off.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(600);
/// The pause before a start is retried that lacked an input: an image, a ConfigMap, a volume.
const MISSING_INPUT_RETRY: Duration = Duration::from_secs(5);
/// Seconds between SIGTERM and SIGKILL, unless the pod sets them.
const DEFAULT_GRACE_SECONDS: i64 = 30;

/// The agent repeats SIGKILL after this time.
const KILL_RETRY: Duration = Duration::from_secs(1);
/// The time between SIGTERM and SIGKILL for a run whose `preStop` hook used up the grace period.
const GRACE_AFTER_PRE_STOP: Duration = Duration::from_secs(2);

/// One action for the worker. Log lines show it by its `Debug` form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Create the sandbox.
    RunSandbox,
    /// Start this run of a container.
    Start { container: String, attempt: u32 },
    /// Run the `preStop` hook of a run, then send SIGTERM.
    Terminate { id: String },
    /// Abort the `preStop` hook of a run, and send SIGTERM now.
    Insist { id: String },
    /// Send SIGKILL to a run.
    Kill { id: String },
    /// Release the resources of the sandbox. The states of its containers and their logs stay.
    StopSandbox,
    /// Remove the sandbox and everything in it.
    RemoveSandbox,
    /// Remove the pod's files from this node, and the pod from the API.
    Forget,
}

/// The steps to execute now, and when to plan again even if nothing happens.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PodPlan {
    pub(crate) steps: Vec<Step>,
    pub(crate) wake_at: Option<Timestamp>,
}

/// The id of a container's run.
pub(crate) fn run_id(container: &str, attempt: u32) -> String {
    format!("{container}.{attempt}")
}

/// The container and the attempt of a run's id.
pub(crate) fn parse_run(id: &str) -> Option<(&str, u32)> {
    let (container, attempt) = id.rsplit_once('.')?;
    Some((container, attempt.parse().ok()?))
}

/// The latest run of a container, with its attempt.
pub(crate) fn newest_run<'a>(
    sandbox: Option<&'a Sandbox>,
    container: &str,
) -> Option<(u32, &'a ContainerState)> {
    let runs = sandbox.into_iter().flat_map(|sandbox| &sandbox.containers);
    let runs = runs.filter_map(|state| Some((parse_run(&state.id)?, state)));
    runs.filter(|((name, _), _)| *name == container).map(|((_, n), state)| (n, state)).max_by_key(|(n, _)| *n)
}

/// Plans the next steps for a pod. `pod` is `None` when the API no longer has it.
pub(crate) fn plan_pod(
    pod: Option<&Pod>,
    sandbox: Option<&Sandbox>,
    history: &PodHistory,
    now: Timestamp,
) -> PodPlan {
    match pod {
        Some(it) if it.metadata.deletion_timestamp.is_some() => {
            // An eviction may shorten the grace period of a deletion, never extend it.
            let grace = history
                .forced_grace_seconds()
                .map_or(deletion_grace_seconds(it), |forced| forced.min(deletion_grace_seconds(it)));
            plan_deleted_pod(pod, grace, sandbox, history, now)
        }
        Some(pod) => plan_active_pod(pod, sandbox, history, now),
        // Deleted by force: there is no grace period.
        None => plan_deleted_pod(None, 0, sandbox, history, now),
    }
}

fn deletion_grace_seconds(pod: &Pod) -> i64 {
    pod.metadata.deletion_grace_period_seconds.unwrap_or_else(|| spec_grace_seconds(pod))
}

fn spec_grace_seconds(pod: &Pod) -> i64 {
    pod.spec.as_ref().and_then(|spec| spec.termination_grace_period_seconds).unwrap_or(DEFAULT_GRACE_SECONDS)
}

fn plan_deleted_pod(
    pod: Option<&Pod>,
    grace: i64,
    sandbox: Option<&Sandbox>,
    history: &PodHistory,
    now: Timestamp,
) -> PodPlan {
    match sandbox {
        None => PodPlan { steps: vec![Step::Forget], wake_at: None },
        Some(sandbox) if sandbox.alive && sandbox.containers.iter().any(is_running) => {
            stop_containers(pod, grace, sandbox, history, now)
        }
        Some(_) => PodPlan { steps: vec![Step::RemoveSandbox, Step::Forget], wake_at: None },
    }
}

fn plan_active_pod(pod: &Pod, sandbox: Option<&Sandbox>, history: &PodHistory, now: Timestamp) -> PodPlan {
    let Some(spec) = &pod.spec else { return PodPlan::default() };
    if has_final_phase(pod) || history.failure.is_some() {
        // The phase or the failure is final: nothing starts again.
        return sandbox
            .map_or_else(PodPlan::default, |sandbox| plan_finished_pod(pod, sandbox, history, now));
    }
    let Some(sandbox) = sandbox.filter(|sandbox| sandbox.alive) else {
        return plan_without_sandbox(pod, sandbox, history, now);
    };
    let context = ContainerContext {
        pod,
        policy: pod_restart_policy(pod),
        grace: spec_grace_seconds(pod),
        is_blocked: false,
        sandbox,
        history,
        now,
    };
    let mut out = PodPlan::default();
    if let Some(end) = deadline(pod) {
        out.wake_by(end);
    }
    let main_containers_finished = spec.containers.iter().all(|container| is_finished(container, &context));
    if !plan_init_containers(spec, &context, main_containers_finished, &mut out) {
        return out;
    }
    if main_containers_finished {
        // Only sidecars may still run.
        return plan_finished_pod(pod, sandbox, history, now);
    }
    let mut is_blocked = false;
    for container in &spec.containers {
        let has_run = newest_run(Some(sandbox), &container.name).is_some();
        if !has_run && is_finished(container, &context) {
            // It succeeded in an earlier sandbox that was lost.
            continue;
        }
        let policy = effective_restart_policy(container, context.policy, false);
        plan_container(container, &ContainerContext { policy, is_blocked, ..context }, &mut out);
        is_blocked |= blocks_later_containers(container, &context, &out);
    }
    out
}

/// Plans for a pod that has no sandbox yet, or has lost it.
fn plan_without_sandbox(pod: &Pod, lost: Option<&Sandbox>, history: &PodHistory, now: Timestamp) -> PodPlan {
    match lost {
        _ if lost_sandbox::pod_continues(pod, lost) => {
            let removed = lost.map(|_| Step::RemoveSandbox);
            PodPlan { steps: removed.into_iter().chain([Step::RunSandbox]).collect(), wake_at: None }
        }
        Some(sandbox) => plan_finished_pod(pod, sandbox, history, now),
        None => PodPlan::default(),
    }
}

/// Plans the init containers and keeps sidecars running. Returns `false` while an init container blocks the
/// main containers.
fn plan_init_containers(
    spec: &PodSpec,
    context: &ContainerContext<'_>,
    main_containers_finished: bool,
    out: &mut PodPlan,
) -> bool {
    for container in spec.init_containers.iter().flatten() {
        let is_sidecar = is_sidecar(container);
        if is_sidecar && main_containers_finished {
            continue;
        }
        let policy = effective_restart_policy(container, context.policy, !is_sidecar);
        let is_init_done = is_init_done(context.pod, container, context.sandbox, context.history);
        if !is_init_done || is_sidecar {
            plan_container(container, &ContainerContext { policy, ..*context }, out);
        }
        if !is_init_done {
            return false;
        }
    }
    true
}

/// The `restartPolicy` of the pod.
pub(crate) fn pod_restart_policy(pod: &Pod) -> &str {
    pod.spec.as_ref().and_then(|spec| spec.restart_policy.as_deref()).unwrap_or("Always")
}

/// Whether an init container keeps running beside the main containers.
pub(crate) fn is_sidecar(container: &Container) -> bool {
    container.restart_policy.as_deref() == Some("Always")
}

/// When a pod with `activeDeadlineSeconds` must end.
pub(crate) fn deadline(pod: &Pod) -> Option<Timestamp> {
    let seconds = pod.spec.as_ref()?.active_deadline_seconds?;
    let started = pod.status.as_ref()?.start_time.as_ref()?.0;
    Some(after(started, Duration::from_secs(seconds.max(0).unsigned_abs())))
}

/// Whether the containers after an init container may start. A plain init container must have exited with 0,
/// a sidecar must be started. A sidecar also counts as done when a later container has run: it was started
/// before.
pub(crate) fn is_init_done(
    pod: &Pod,
    container: &Container,
    sandbox: &Sandbox,
    history: &PodHistory,
) -> bool {
    let run = newest_run(Some(sandbox), &container.name);
    if !is_sidecar(container) {
        return run.is_some_and(|(_, state)| exit_code(state) == Some(0));
    }
    let up = run.is_some_and(|(_, state)| is_running(state) && history.started.contains(&state.id));
    let spec = pod.spec.iter();
    let mut later = spec
        .flat_map(|spec| spec.init_containers.iter().flatten().chain(&spec.containers))
        .skip_while(|other| other.name != container.name)
        .skip(1);
    up || later.any(|other| newest_run(Some(sandbox), &other.name).is_some())
}

/// Whether a run uses another image than its container has now. The image is the only field of a container
/// that may change, and needs a new run.
pub(crate) fn is_outdated(container: &Container, state: &ContainerState) -> bool {
    is_running(state) && container.image.as_deref().unwrap_or_default() != state.image
}

/// Whether a main container or sidecar restarts after a failure.
pub(crate) fn restarts_on_failure(pod: &Pod, container: &str) -> bool {
    let own = find_container(pod, container).and_then(|container| container.restart_policy.as_deref());
    own.unwrap_or_else(|| pod_restart_policy(pod)) != "Never"
}

/// Plans for a finished pod: stops what still runs. When the API has the final status, the node keeps only
/// the record of the sandbox and its logs.
fn plan_finished_pod(pod: &Pod, sandbox: &Sandbox, history: &PodHistory, now: Timestamp) -> PodPlan {
    if sandbox.alive && sandbox.containers.iter().any(is_running) {
        let grace = history.forced_grace_seconds().unwrap_or_else(|| spec_grace_seconds(pod));
        return stop_containers(Some(pod), grace, sandbox, history, now);
    }
    let steps =
        if is_final_status_stored(pod) && !sandbox.stopped { vec![Step::StopSandbox] } else { Vec::new() };
    PodPlan { steps, wake_at: None }
}

/// Whether the API has the pod's final phase and shows no container as running. Before that, the sandbox must
/// stay: after a restart of the agent it is the only source of the exit codes.
pub(crate) fn is_final_status_stored(pod: &Pod) -> bool {
    has_final_phase(pod) && !container_statuses(pod).any(is_reported_running)
}

impl PodPlan {
    /// Adds the step if it is due, otherwise the time to wake up for it.
    fn push_at(&mut self, at: Timestamp, now: Timestamp, step: Step) {
        if now < at {
            self.wake_by(at);
        } else {
            self.steps.push(step);
        }
    }

    /// Adds the step that ends a run after its grace period. A run whose `preStop` hook is still running gets
    /// SIGTERM first, and a short time to react.
    fn push_kill(&mut self, id: &str, history: &PodHistory, now: Timestamp) {
        let id = id.to_owned();
        match history.pre_stops.get(&id) {
            Some(PreStopState::Running) => self.steps.push(Step::Insist { id }),
            Some(PreStopState::SigtermSent(sent_at)) if now < after(*sent_at, GRACE_AFTER_PRE_STOP) => {
                self.wake_by(after(*sent_at, GRACE_AFTER_PRE_STOP));
            }
            _ => {
                self.steps.push(Step::Kill { id });
                self.wake_by(after(now, KILL_RETRY));
            }
        }
    }

    fn wake_by(&mut self, at: Timestamp) {
        self.wake_at = Some(self.wake_at.map_or(at, |earlier| earlier.min(at)));
    }
}

/// The `n`th pause in a row: 10 s, doubling up to 5 min.
pub(crate) fn backoff(n: u32) -> Duration {
    match n {
        0 => Duration::ZERO,
        n => MAX_BACKOFF.min(INITIAL_BACKOFF * 2_u32.saturating_pow((n - 1).min(10))),
    }
}

pub(crate) fn is_running(state: &ContainerState) -> bool {
    matches!(state.phase, ContainerPhase::Running)
}

fn exit_code(state: &ContainerState) -> Option<i32> {
    match state.phase {
        ContainerPhase::Exited { code, .. } => Some(code),
        ContainerPhase::Running => None,
    }
}

fn after(time: Timestamp, pause: Duration) -> Timestamp {
    time.checked_add(pause).unwrap_or(time)
}

#[cfg(test)]
mod tests;
