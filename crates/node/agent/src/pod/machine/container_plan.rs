//! Plans the next step of one container: its first run, a restart, or a stop.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::{Container, RestartPolicy, container, container_status};
use xebec_runtime::{ContainerPhase, Sandbox};

use super::backoff::{restart_pause, time_after};
use super::history::{PendingStop, PodHistory};
use super::lost_sandbox;
use super::plan::{PodPlan, PodStep};
use super::restart_policy::{effective_restart_policy, restarts_after};
use super::succession::HANDOVER_TIME;
use crate::container_run::{active_run, all_runs, exit_code, is_running, newest_run};
use crate::pod::api_status::find_status;

/// The inputs for the plan of one container.
#[derive(Clone, Copy)]
pub(super) struct ContainerContext<'a> {
    pub(super) pod: &'a Object,
    pub(super) policy: RestartPolicy,
    pub(super) grace_seconds: i64,
    /// An earlier container still runs its `postStart` hook: this one must not start.
    pub(super) is_blocked: bool,
    pub(super) sandbox: &'a Sandbox,
    pub(super) history: &'a PodHistory,
    pub(super) now: Timestamp,
}

/// Plans the next step of one container.
pub(super) fn plan_container(container: &Container, context: &ContainerContext<'_>, plan: &mut PodPlan) {
    let name = container::NAME.get(container);
    let run = newest_run(Some(context.sandbox), name);
    stop_runs(name, context, plan);
    let must_wait = context.is_blocked || context.history.is_pulling(name);
    if must_wait && !run.is_some_and(|(_, state)| is_running(state)) {
        return;
    }
    let start = |attempt| PodStep::Start { container: name.to_owned(), attempt };
    let restarts = |code: i32| restarts_after(container, context.policy, code);
    if let Some(failed) = context.history.unresolved_start_failure(Some(context.sandbox), name) {
        if failed.cause.exit_code().is_none_or(restarts) {
            let (at, attempt) = failed.next_attempt();
            plan.push_at(at, context.now, start(attempt));
        }
        return;
    }
    let Some((attempt, state)) = run else {
        plan.steps.push(start(first_attempt(context.pod, context.history, name)));
        return;
    };
    let ContainerPhase::Exited { code, finished_at, .. } = &state.phase else {
        if let Some(at) = context.history.successor_start(context.pod, &state.id) {
            plan.push_at(at, context.now, start(attempt + 1));
        }
        return;
    };
    if context.history.replaced.contains(&state.id) {
        plan.steps.push(start(attempt + 1));
    } else if restarts(*code) || context.history.restarting.contains(&state.id) {
        let pause = restart_pause(context.pod, context.history.backoff_count(name));
        plan.push_at(time_after(*finished_at, pause), context.now, start(attempt + 1));
    }
}

/// Stops the runs of a container that must end. One with a successor first gets time to hand over.
fn stop_runs(container: &str, context: &ContainerContext<'_>, plan: &mut PodPlan) {
    let Some((_, newest)) = newest_run(Some(context.sandbox), container) else { return };
    let handover_end = time_after(newest.started_at, HANDOVER_TIME);
    let runs =
        all_runs(Some(context.sandbox)).filter(|((name, _), run)| *name == container && is_running(run));
    for (_, run) in runs {
        let Some(pending_stop) = context.history.pending_stops.get(&run.id) else { continue };
        if run.id != newest.id && context.now < handover_end {
            plan.wake_by(handover_end);
        } else {
            stop_run(&run.id, pending_stop, context, plan);
        }
    }
}

/// Stops a run that must end: SIGTERM, then SIGKILL after the grace period.
fn stop_run(id: &str, pending_stop: &PendingStop, context: &ContainerContext<'_>, plan: &mut PodPlan) {
    let grace_seconds = pending_stop.grace_seconds.unwrap_or(context.grace_seconds).max(0);
    let kill_at = |since| time_after(since, Duration::from_secs(grace_seconds.unsigned_abs()));
    match pending_stop.requested_at {
        None if grace_seconds > 0 => plan.steps.push(PodStep::Terminate { id: id.to_owned() }),
        Some(since) if context.now < kill_at(since) => plan.wake_by(kill_at(since)),
        _ => plan.push_kill(id, context.history, context.now),
    }
}

/// Whether the `postStart` hook of a container is running or about to run. The containers after it wait for
/// the hook.
pub(super) fn blocks_later_containers(
    container: &Container,
    context: &ContainerContext<'_>,
    plan: &PodPlan,
) -> bool {
    let name = container::NAME.get(container);
    let starts_container =
        |step: &PodStep| matches!(step, PodStep::Start { container, .. } if container == name);
    let has_hook = container::lifecycle::POST_START.is_set(container);
    let run = active_run(Some(context.sandbox), name);
    let is_post_start_done = run.is_none_or(|state| !context.history.post_start_pending.contains(&state.id));
    let is_starting = plan.steps.iter().any(starts_container) || context.history.is_pulling(name);
    !is_post_start_done || has_hook && is_starting
}

/// Whether a main container has exited and does not restart.
pub(super) fn is_finished(container: &Container, context: &ContainerContext<'_>) -> bool {
    let name = container::NAME.get(container);
    let policy = effective_restart_policy(container, context.policy, false);
    let run = newest_run(Some(context.sandbox), name);
    let failed = context.history.unresolved_start_failure(Some(context.sandbox), name);
    let code = match failed {
        Some(failed) => failed.cause.exit_code(),
        None if run.is_some_and(|(_, state)| context.history.has_successor(&state.id)) => None,
        None => match run {
            Some((_, state)) => exit_code(state),
            None => reported_exit_code(context.pod, name),
        },
    };
    code.is_some_and(|code| !restarts_after(container, policy, code))
}

/// The exit code that the API has for a container, from any sandbox.
fn reported_exit_code(pod: &Object, container: &str) -> Option<i32> {
    match lost_sandbox::last_run(pod, None, container) {
        lost_sandbox::LastRun::Exited(code) => Some(code),
        lost_sandbox::LastRun::NeverStarted | lost_sandbox::LastRun::Unknown => None,
    }
}

/// The attempt for a container's first run in a sandbox. A new sandbox continues the count of the last one,
/// so that `restartCount` never goes back.
fn first_attempt(pod: &Object, history: &PodHistory, container: &str) -> u32 {
    let status = find_status(pod, container).filter(|status| container_status::CONTAINER_ID.is_set(status));
    let reported =
        status.map(|status| u32::try_from(container_status::RESTART_COUNT.get(status)).unwrap_or_default());
    reported.max(history.newest_attempts.get(container).copied()).map_or(0, |last| last.saturating_add(1))
}
