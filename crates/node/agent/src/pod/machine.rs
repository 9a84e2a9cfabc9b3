//! Decides what happens to a pod, from the pod as the API has it, its sandbox as the runtime has it, the
//! state of the node, what the worker remembers ([`PodHistory`]) and the time. It does no I/O.
//!
//! ```text
//!   facts ───► review ───┬─► history ──► plan_pod ──► steps
//!   message ─► messages ─┴─► effects: events, probes to start, volumes to remove
//! ```
//!
//! The pod's worker executes effects and steps in order and asks again, until no steps are left. It asks
//! again at [`PodPlan::wake_at`] at the latest, and earlier when the pod, the runtime or a probe changes
//! something.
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
//! An active pod becomes finished when all its main containers have exited and do not restart, or when its
//! sandbox is lost and its restart policy allows no new one ([`lost_sandbox`]).
//!
//! # Container states
//! A run is one execution of a container. Its ID is `CONTAINER.ATTEMPT`.
//!
//! ```text
//!   not started ── Start ──► running ──► exited ── back-off ── Start, next attempt
//!        │                      │
//!        │                      └─ must stop: Terminate ── grace ──► Kill
//!        └─ start failed: Start again after a pause
//! ```
//!
//! # Rules
//! - A pod that waits for its [`predecessor`] only gets its images and its configuration.
//! - Init containers run one after another. Each must exit with 0, or as a sidecar be started, before the
//!   next container starts.
//! - Main containers start in order. A container waits until the `postStart` hooks of those before it have
//!   succeeded.
//! - A start that needs a pull is planned again when the pull has ended. Other main containers do not wait
//!   for the pull, except for the sake of a `postStart` hook.
//! - Sidecars restart while a main container has work left, and stop after the last one.
//! - A container restarts by its exit-code rules, then its own policy, then its pod's ([`restart_policy`]).
//!   The pause before a restart grows from 0 to 5 minutes.
//! - A rule can also restart all containers, from the first init container on ([`restart_all`]).
//! - An ephemeral container starts as soon as the sandbox exists, and only once.
//! - A container whose image changes restarts at once, whatever its policy.
//! - A system pod keeps serving while it is upgraded or replaced ([`succession`]).
//! - A pod whose shim is too old is stopped, and continues as after the loss of its sandbox ([`outdated_shim`]).
//! - A run gets SIGTERM after its `preStop` hook, and SIGKILL after the grace period. A hook that outlasts the
//!   grace period is aborted ([`PodStep::SkipPreStop`]), and the run gets SIGTERM and 2 more seconds.
//! - [`stop_order`] decides in which order the runs of a pod stop.
//! - Nothing starts in a finished or deleted pod, or while the node is drained ([`pod_drain`]).
//! - The sandbox of a finished pod is stopped only after the API has the final status: until then it is the
//!   only record of how the containers ended.

pub(crate) mod backoff;
mod container_plan;
pub(crate) mod history;
pub(crate) mod lost_sandbox;
mod messages;
mod outdated_shim;
pub(crate) mod plan;
mod pod_drain;
mod predecessor;
pub(crate) mod restart_all;
pub(crate) mod restart_policy;
pub(crate) mod review;
pub(crate) mod start_failure;
mod stop_order;
pub(crate) mod succession;

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::{Container, RestartPolicy, container, object, pod};
use xebec_runtime::Sandbox;

use self::backoff::time_after;
use self::container_plan::{ContainerContext, blocks_later_containers, is_finished, plan_container};
use self::history::PodHistory;
use self::plan::{PodPlan, PodStep};
use self::restart_policy::effective_restart_policy;
use self::stop_order::stop_containers;
use super::api_status::is_final_status_stored;
use super::ephemeral::earlier_run;
use crate::container_run::{exit_code, has_running_containers, is_running, newest_run};

/// Seconds between SIGTERM and SIGKILL, unless the pod sets them.
const DEFAULT_GRACE_SECONDS: i64 = 30;
/// How often a deleted proxy looks for its successor.
const SUCCESSOR_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Plans the next steps for a pod. `pod` is `None` when the API no longer has it.
pub(crate) fn plan_pod(
    pod: Option<&Object>,
    sandbox: Option<&Sandbox>,
    history: &PodHistory,
    now: Timestamp,
) -> PodPlan {
    match pod {
        Some(pod) if pod.is_terminating() => {
            // An eviction may shorten the grace period of a deletion, never extend it.
            let requested = deletion_grace_seconds(pod);
            let grace_seconds =
                history.forced_grace_seconds().map_or(requested, |forced| forced.min(requested));
            plan_deleted_pod(Some(pod), grace_seconds, sandbox, history, now)
        }
        Some(pod) => plan_active_pod(pod, sandbox, history, now),
        // Deleted by force: there is no grace period.
        None => plan_deleted_pod(None, 0, sandbox, history, now),
    }
}

/// The grace period of the pod's deletion, or else of its spec.
pub(crate) fn deletion_grace_seconds(pod: &Object) -> i64 {
    object::metadata::DELETION_GRACE_PERIOD_SECONDS.find(pod).unwrap_or_else(|| spec_grace_seconds(pod))
}

pub(crate) fn spec_grace_seconds(pod: &Object) -> i64 {
    pod::spec::TERMINATION_GRACE_PERIOD_SECONDS.find(pod).unwrap_or(DEFAULT_GRACE_SECONDS)
}

fn plan_deleted_pod(
    pod: Option<&Object>,
    grace_seconds: i64,
    sandbox: Option<&Sandbox>,
    history: &PodHistory,
    now: Timestamp,
) -> PodPlan {
    match sandbox {
        None => PodPlan { steps: vec![PodStep::Forget], wake_at: None },
        Some(sandbox) if has_running_containers(sandbox) => {
            if pod.is_some() && history.handover_end.is_some_and(|end| now < end) {
                return PodPlan {
                    steps: Vec::new(),
                    wake_at: Some(time_after(now, SUCCESSOR_CHECK_INTERVAL)),
                };
            }
            stop_containers(pod, grace_seconds, sandbox, history, now)
        }
        Some(_) => PodPlan { steps: vec![PodStep::RemoveSandbox, PodStep::Forget], wake_at: None },
    }
}

fn plan_active_pod(pod: &Object, sandbox: Option<&Sandbox>, history: &PodHistory, now: Timestamp) -> PodPlan {
    if pod::is_terminal(pod) || history.failure.is_some() {
        // The phase or the failure is final: nothing starts again.
        return sandbox
            .map_or_else(PodPlan::default, |sandbox| plan_finished_pod(pod, sandbox, history, now));
    }
    if let Some(stop) = outdated_shim::plan_stop(pod, sandbox, history, now) {
        return stop;
    }
    if history.drain.is_some() {
        return match sandbox
            .filter(|sandbox| history.is_stopped_by_drain() && has_running_containers(sandbox))
        {
            Some(sandbox) => stop_containers(Some(pod), spec_grace_seconds(pod), sandbox, history, now),
            None => PodPlan::default(),
        };
    }
    if history.is_on_hold {
        return PodPlan::default();
    }
    let Some(sandbox) = sandbox.filter(|sandbox| sandbox.alive) else {
        return plan_without_sandbox(pod, sandbox, history, now);
    };
    if let Some(kills) = restart_all::plan_kills(sandbox, history, now) {
        return kills;
    }
    let context = ContainerContext {
        pod,
        policy: pod::restart_policy(pod),
        grace_seconds: spec_grace_seconds(pod),
        is_blocked: false,
        sandbox,
        history,
        now,
    };
    let mut plan = PodPlan::default();
    if let Some(end) = active_deadline(pod) {
        plan.wake_by(end);
    }
    if predecessor::plan_preparation(&context, &mut plan) {
        return plan;
    }
    plan_ephemeral_containers(&context, &mut plan);
    let main_containers_finished =
        pod::spec::CONTAINERS.get(pod).all(|container| is_finished(container, &context));
    if !plan_init_containers(&context, main_containers_finished, &mut plan) {
        return plan;
    }
    if main_containers_finished {
        // Only sidecars may still run.
        return plan_finished_pod(pod, sandbox, history, now);
    }
    let mut is_blocked = false;
    for container in pod::spec::CONTAINERS.get(pod) {
        let has_run = newest_run(Some(sandbox), container::NAME.get(container)).is_some();
        if !has_run && is_finished(container, &context) {
            // It succeeded in an earlier sandbox that was lost.
            continue;
        }
        let policy = effective_restart_policy(container, context.policy, false);
        plan_container(container, &ContainerContext { policy, is_blocked, ..context }, &mut plan);
        is_blocked |= blocks_later_containers(container, &context, &plan);
    }
    plan
}

/// Plans for a pod that has no sandbox yet, or has lost it.
fn plan_without_sandbox(
    pod: &Object,
    lost: Option<&Sandbox>,
    history: &PodHistory,
    now: Timestamp,
) -> PodPlan {
    match lost {
        _ if lost_sandbox::pod_continues(pod, lost) => {
            let removed = lost.map(|_| PodStep::RemoveSandbox);
            PodPlan { steps: removed.into_iter().chain([PodStep::RunSandbox]).collect(), wake_at: None }
        }
        Some(sandbox) => plan_finished_pod(pod, sandbox, history, now),
        None => PodPlan::default(),
    }
}

/// Plans the init containers and keeps sidecars running. Returns `false` while an init container blocks the
/// main containers.
fn plan_init_containers(
    context: &ContainerContext<'_>,
    main_containers_finished: bool,
    plan: &mut PodPlan,
) -> bool {
    for container in pod::spec::INIT_CONTAINERS.get(context.pod) {
        let is_sidecar = container::is_sidecar(container);
        if is_sidecar && main_containers_finished {
            continue;
        }
        let policy = effective_restart_policy(container, context.policy, !is_sidecar);
        let is_init_done = is_init_done(context.pod, container, context.sandbox, context.history);
        if !is_init_done || is_sidecar {
            plan_container(container, &ContainerContext { policy, ..*context }, plan);
        }
        if !is_init_done {
            return false;
        }
    }
    true
}

fn plan_ephemeral_containers(context: &ContainerContext<'_>, plan: &mut PodPlan) {
    for container in pod::spec::EPHEMERAL_CONTAINERS.get(context.pod) {
        if earlier_run(context.pod, Some(context.sandbox), container::NAME.get(container)).is_none() {
            plan_container(container, &ContainerContext { policy: RestartPolicy::Never, ..*context }, plan);
        }
    }
}

/// When a pod with `activeDeadlineSeconds` must end.
fn active_deadline(pod: &Object) -> Option<Timestamp> {
    let seconds = pod::spec::ACTIVE_DEADLINE_SECONDS.find(pod)?;
    let started = pod::status::START_TIME.find(pod)?;
    Some(time_after(started, Duration::from_secs(seconds.max(0).unsigned_abs())))
}

/// Whether the containers after an init container may start. A plain init container must have exited with 0,
/// a sidecar must be started. A sidecar also counts as done when a later container has run: it was started
/// before.
pub(crate) fn is_init_done(
    pod: &Object,
    container: &Container,
    sandbox: &Sandbox,
    history: &PodHistory,
) -> bool {
    let current_run = |name: &str| {
        newest_run(Some(sandbox), name).filter(|(_, state)| !history.restarting.contains(&state.id))
    };
    let name = container::NAME.get(container);
    let run = current_run(name);
    if !container::is_sidecar(container) {
        return run.is_some_and(|(_, state)| exit_code(state) == Some(0));
    }
    let is_started = run.is_some_and(|(_, state)| is_running(state) && history.started.contains(&state.id));
    let names = pod::regular_containers(pod).map(|other| container::NAME.get(other));
    let mut later = names.skip_while(|other| *other != name).skip(1);
    is_started || later.any(|other| current_run(other).is_some())
}

/// Plans for a finished pod: stops what still runs. When the API has the final status, the node keeps only
/// the record of the sandbox and its logs.
fn plan_finished_pod(pod: &Object, sandbox: &Sandbox, history: &PodHistory, now: Timestamp) -> PodPlan {
    if has_running_containers(sandbox) {
        let grace_seconds = history.forced_grace_seconds().unwrap_or_else(|| spec_grace_seconds(pod));
        return stop_containers(Some(pod), grace_seconds, sandbox, history, now);
    }
    let steps =
        if is_final_status_stored(pod) && !sandbox.stopped { vec![PodStep::StopSandbox] } else { Vec::new() };
    PodPlan { steps, wake_at: None }
}

#[cfg(test)]
mod tests;
