//! Builds the status of one container: its state, its last state and its readiness.

use xebec_apimachinery::time::rfc3339;
use xebec_json::{Value, json};
use xebec_messages::container_start::crash_loop;
use xebec_model::container_status::{self, last_state, state};
use xebec_model::{
    Container, ContainerStateTerminated, ContainerStatus, VolumeMount, VolumeMountStatus, container,
    container_state, container_state_terminated, pod, volume_mount, volume_mount_status,
};
use xebec_runtime::{ContainerPhase, ContainerState};

use super::full_name;
use super::input::StatusInput;
use super::size::add_container_size;
use crate::container_run::{all_runs, find_run, is_running, newest_run};
use crate::node::drain_order::SHUTDOWN_REASON;
use crate::pod::api_status::{container_id, find_status, is_reported_running, state_exit_code};
use crate::pod::ephemeral::{earlier_run, is_ephemeral};
use crate::pod::machine::backoff::backoff;
use crate::pod::machine::history::FailedStart;
use crate::pod::machine::lost_sandbox::LastRun;
use crate::pod::machine::restart_all::RESTARTING_REASON;
use crate::pod::machine::restart_policy::{self, effective_restart_policy};
use crate::pod::machine::{self, is_init_done};
use crate::pod::volumes::is_recursively_read_only;

/// The exit code of a run whose exit was not observed.
const UNKNOWN_EXIT_CODE: i32 = 137;

/// A container's status, with what the pod's phase and conditions depend on.
pub(super) struct ContainerSummary {
    pub(super) value: ContainerStatus,
    /// An init container that keeps running beside the main containers.
    pub(super) is_sidecar: bool,
    /// For an init container: the containers after it may start.
    pub(super) is_init_done: bool,
    /// The container has exited and restarts.
    pub(super) runs_again: bool,
}

impl ContainerSummary {
    pub(super) fn name(&self) -> &str {
        container_status::NAME.get(&self.value)
    }

    pub(super) fn is_ready(&self) -> bool {
        container_status::READY.get(&self.value)
    }

    pub(super) fn is_running(&self) -> bool {
        is_reported_running(&self.value)
    }

    /// The container has run, and waits because all containers restart.
    pub(super) fn is_restarting(&self) -> bool {
        state::waiting::REASON.get(&self.value) == RESTARTING_REASON
    }

    /// The container waits for its first run.
    pub(super) fn has_never_run(&self) -> bool {
        state::WAITING.is_set(&self.value) && !container_status::LAST_STATE.is_set(&self.value)
    }

    /// The exit code, while the container is terminated.
    pub(super) fn exit_code(&self) -> Option<i32> {
        state_exit_code(container_status::STATE.get(&self.value))
    }
}

/// Builds the status of an init container (`init`) or a main container.
pub(super) fn container_status(
    input: &StatusInput<'_>,
    container: &Container,
    init: bool,
) -> ContainerSummary {
    let is_sidecar = init && container::is_sidecar(container);
    let init = init && !is_sidecar;
    let mut value = build_status(input, container, init);
    add_container_size(input, container, &mut value);
    let policy = effective_restart_policy(container, pod::restart_policy(input.pod), init);
    let exit_code = state_exit_code(container_status::STATE.get(&value));
    let runs_again = exit_code.is_some_and(|code| restart_policy::restarts_after(container, policy, code));
    ContainerSummary { value, is_sidecar, is_init_done: allows_next_container(input, container), runs_again }
}

/// Builds the status of an ephemeral container. It is never ready, and its one run ends with its sandbox.
pub(super) fn ephemeral_status(input: &StatusInput<'_>, container: &Container) -> ContainerStatus {
    let Some(earlier) = earlier_run(input.pod, input.sandbox, container::NAME.get(container)) else {
        return build_status(input, container, false);
    };
    let mut status = earlier.clone();
    if !state::TERMINATED.is_set(&status) {
        container_status::STATE.set(&mut status, json!({"terminated": unknown_termination()}));
    }
    status
}

/// `init` is a plain init container, not a sidecar.
fn build_status(input: &StatusInput<'_>, container: &Container, init: bool) -> ContainerStatus {
    let name = container::NAME.get(container);
    let run = newest_run(input.sandbox, name);
    let failed = input.history.unresolved_start_failure(input.sandbox, name);
    let earlier = if run.is_none() && failed.is_none() { reported_status(input, name) } else { None };
    let restarts = match (failed, run) {
        (Some(failed), _) => i64::from(failed.attempt),
        (None, Some((attempt, _))) => i64::from(attempt),
        (None, None) => earlier.map_or(0, |status| container_status::RESTART_COUNT.get(status)),
    };
    let is_started =
        |state: &ContainerState| is_running(state) && (init || input.history.started.contains(&state.id));
    // The latest run may use an older image than the container has now.
    let image = match run {
        Some((_, state)) if failed.is_none() => Some(state.image.as_str()),
        _ => container::IMAGE.find(container),
    };
    let mut status = ContainerStatus::from(json!({
        "name": name,
        "image": image,
        "imageID": run.map(|(_, state)| state.image_id.clone()).unwrap_or_default(),
        "restartCount": restarts,
        "started": run.is_some_and(|(_, state)| is_started(state)) && failed.is_none(),
        "ready": is_ready(input, run, init),
        "state": container_state(input, container, run, failed, init),
    }));
    let has_ended = state::TERMINATED.is_set(&status);
    if has_ended && let Some(earlier) = earlier {
        // It exited in an earlier sandbox and does not restart.
        container_status::CONTAINER_ID.copy(earlier, &mut status);
        container_status::IMAGE_ID.set(&mut status, container_status::IMAGE_ID.get(earlier));
    }
    if let Some((_, state)) = run.filter(|(_, state)| !is_post_start_pending(input, state)) {
        let uid = input.sandbox.map_or("", |sandbox| &sandbox.pod_uid);
        container_status::CONTAINER_ID.set(&mut status, container_id(uid, &state.id));
    }
    container::lifecycle::STOP_SIGNAL.copy_to(container, container_status::STOP_SIGNAL, &mut status);
    let mounts: Vec<_> = container::VOLUME_MOUNTS.get(container).map(mount_status).collect();
    container_status::VOLUME_MOUNTS.set_or_omit(&mut status, mounts);
    if let Some(last) = last_terminated_state(input, container, run, failed, has_ended) {
        last_state::TERMINATED.set(&mut status, last);
    }
    status
}

fn mount_status(mount: &VolumeMount) -> VolumeMountStatus {
    let name = volume_mount::NAME.get(mount);
    let path = volume_mount::MOUNT_PATH.get(mount);
    let mut status = json!({"name": name, "mountPath": path}).into();
    if volume_mount::READ_ONLY.get(mount) {
        let recursive = if is_recursively_read_only(mount) { "Enabled" } else { "Disabled" };
        volume_mount_status::READ_ONLY.set(&mut status, true);
        volume_mount_status::RECURSIVE_READ_ONLY.set(&mut status, recursive);
    }
    status
}

/// The status in the API of a container that ran in an earlier sandbox.
fn reported_status<'a>(input: &StatusInput<'a>, name: &str) -> Option<&'a ContainerStatus> {
    find_status(input.pod, name).filter(|status| {
        container_status::CONTAINER_ID.is_set(status) || container_status::LAST_STATE.is_set(status)
    })
}

type LatestRun<'a> = Option<(u32, &'a ContainerState)>;
/// A state in the API's form. [`ContainerState`] is the runtime's.
type ReportedState = xebec_model::ContainerState;

fn container_state(
    input: &StatusInput<'_>,
    container: &Container,
    run: LatestRun<'_>,
    failed: Option<&FailedStart>,
    init: bool,
) -> ReportedState {
    let state = ReportedState::from(match (failed, run) {
        (Some(failed), _) => failed_state(input, container, failed, init),
        (None, None) => match exit_in_earlier_sandbox(input, container, init) {
            Some(ended) => json!({"terminated": ended}),
            None => {
                let is_initializing = init || !is_initialized(input);
                json!({"waiting": {"reason": if is_initializing { "PodInitializing" } else { "ContainerCreating" }}})
            }
        },
        (None, Some((_, state))) => run_state(input, container, state, init),
    });
    // A container of a failed or abandoned pod never starts, so it is not shown as waiting.
    let has_ended =
        (input.history.failure.is_some() || is_abandoned(input)) && !init && is_initialized(input);
    if has_ended && container_state::WAITING.is_set(&state) {
        json!({"terminated": unknown_termination()}).into()
    } else {
        drained_state(input, container, &state, init).unwrap_or(state)
    }
}

/// The state of a container that would start if its node were not drained.
fn drained_state(
    input: &StatusInput<'_>,
    container: &Container,
    state: &ReportedState,
    init: bool,
) -> Option<ReportedState> {
    let drain = input.history.drain?;
    let restarts = state_exit_code(state).is_some_and(|code| restarts_after(input, container, code, init));
    let would_start = restarts || container_state::WAITING.is_set(state) && may_restart(input);
    would_start.then(|| json!({"waiting": {"reason": SHUTDOWN_REASON, "message": drain.message}}).into())
}

/// How a container ended in an earlier sandbox, if it does not restart.
fn exit_in_earlier_sandbox(input: &StatusInput<'_>, container: &Container, init: bool) -> Option<Value> {
    let earlier = reported_status(input, container::NAME.get(container))?;
    let is_abandoned = is_abandoned(input);
    if is_abandoned && is_reported_running(earlier) {
        return Some(unknown_termination());
    }
    let code = state_exit_code(container_status::STATE.get(earlier))?;
    // Init containers run again in a new sandbox.
    let is_last = is_abandoned || !init && !restarts_after(input, container, code, init);
    if is_last { state::TERMINATED.json(earlier).cloned() } else { None }
}

/// Whether the pod's sandbox was lost and gets no successor.
fn is_abandoned(input: &StatusInput<'_>) -> bool {
    let is_alive = input.sandbox.is_some_and(|sandbox| sandbox.alive);
    !is_alive && !machine::lost_sandbox::pod_continues(input.pod, input.sandbox)
}

/// Whether the containers after an init container may start, or could have started before the sandbox was
/// lost.
fn allows_next_container(input: &StatusInput<'_>, container: &Container) -> bool {
    if is_abandoned(input) {
        let last_run =
            machine::lost_sandbox::last_run(input.pod, input.sandbox, container::NAME.get(container));
        return container::is_sidecar(container) || last_run == LastRun::Exited(0);
    }
    input.sandbox.is_some_and(|sandbox| is_init_done(input.pod, container, sandbox, input.history))
}

/// The state of a container whose exit was not observed, or that never ran.
fn unknown_termination() -> Value {
    json!({
        "exitCode": UNKNOWN_EXIT_CODE, "reason": "ContainerStatusUnknown",
        "message": "The container could not be located when the pod was terminated",
        "startedAt": null, "finishedAt": null,
    })
}

fn is_initialized(input: &StatusInput<'_>) -> bool {
    pod::spec::INIT_CONTAINERS.get(input.pod).all(|container| allows_next_container(input, container))
}

/// The last state: the previous run, or the previous failed start.
fn last_terminated_state(
    input: &StatusInput<'_>,
    container: &Container,
    run: LatestRun<'_>,
    failed: Option<&FailedStart>,
    has_ended: bool,
) -> Option<Value> {
    if let Some(ended) = failed.and_then(start_error) {
        return (!has_ended).then_some(ended);
    }
    let name = container::NAME.get(container);
    let Some((attempt, state)) = run else {
        let before = || last_state::TERMINATED.json(reported_status(input, name)?).cloned();
        return if has_ended { before() } else { last_state_in_lost_sandbox(input, name) };
    };
    if !is_running(state) && !has_ended {
        return terminated(input, state);
    }
    match find_run(input.sandbox, name, attempt.checked_sub(1)?) {
        Some(before) => terminated(input, before),
        None => last_state_in_lost_sandbox(input, name),
    }
}

/// The last state of a container whose sandbox was lost: the reported one, or else an unknown end.
fn last_state_in_lost_sandbox(input: &StatusInput<'_>, name: &str) -> Option<Value> {
    let earlier = reported_status(input, name)?;
    let id = container_status::CONTAINER_ID.get(earlier);
    let is_from_lost_sandbox = !input.sandbox.is_some_and(|sandbox| {
        let mut own_runs = all_runs(Some(sandbox)).filter(|((container, _), _)| *container == name);
        own_runs.any(|(_, run)| id == container_id(&sandbox.pod_uid, &run.id))
    });
    if is_reported_running(earlier) && is_from_lost_sandbox {
        return Some(unknown_termination());
    }
    if is_from_lost_sandbox && let Some(ended) = state::TERMINATED.json(earlier) {
        return Some(ended.clone());
    }
    last_state::TERMINATED.json(earlier).cloned()
}

fn is_ready(input: &StatusInput<'_>, run: LatestRun<'_>, init: bool) -> bool {
    match run {
        Some((_, state)) if input.history.restarting.contains(&state.id) => false,
        Some((_, state)) if init => matches!(state.phase, ContainerPhase::Exited { code: 0, .. }),
        Some(_) if input.history.is_interrupted() => false,
        Some((_, state)) => is_running(state) && input.history.readiness.get(&state.id) == Some(&true),
        None => false,
    }
}

/// Whether a container restarts after this exit code.
fn restarts_after(input: &StatusInput<'_>, container: &Container, code: i32, init: bool) -> bool {
    let policy = effective_restart_policy(container, pod::restart_policy(input.pod), init);
    restart_policy::restarts_after(container, policy, code)
        && may_restart(input)
        && !is_ephemeral(input.pod, container::NAME.get(container))
}

/// Whether the `postStart` hook of a run is pending: until it succeeds, the run is not shown as running.
fn is_post_start_pending(input: &StatusInput<'_>, state: &ContainerState) -> bool {
    is_running(state) && input.history.post_start_pending.contains(&state.id) && may_restart(input)
}

/// Whether containers of the pod may start again.
fn may_restart(input: &StatusInput<'_>) -> bool {
    pod::is_active(input.pod) && input.history.failure.is_none() && !is_abandoned(input)
}

fn failed_state(input: &StatusInput<'_>, container: &Container, failed: &FailedStart, init: bool) -> Value {
    if let (Some(ended), Some(code)) = (start_error(failed), failed.cause.exit_code())
        && !restarts_after(input, container, code, init)
    {
        return json!({"terminated": ended});
    }
    if failed.cause.exit_code().is_some() && failed.failure_count > 1 {
        return crash_loop_state(input, container, failed.failure_count);
    }
    json!({"waiting": {"reason": failed.cause.reason(), "message": failed.message}})
}

fn crash_loop_state(input: &StatusInput<'_>, container: &Container, backoff_count: u32) -> Value {
    let pause = backoff(backoff_count).as_secs();
    let message = crash_loop(pause, container::NAME.get(container), &full_name(input.pod));
    json!({"waiting": {"reason": "CrashLoopBackOff", "message": message}})
}

fn run_state(input: &StatusInput<'_>, container: &Container, state: &ContainerState, init: bool) -> Value {
    let ContainerPhase::Exited { code, .. } = state.phase else {
        if is_abandoned(input) {
            return json!({"terminated": unknown_termination()});
        }
        if is_post_start_pending(input, state) {
            return json!({"waiting": {"reason": "ContainerCreating"}});
        }
        return json!({"running": {"startedAt": rfc3339(state.started_at)}});
    };
    if input.history.replaced.contains(&state.id) && may_restart(input) {
        return json!({"waiting": {"reason": "ContainerCreating"}});
    }
    if input.history.restarting.contains(&state.id) && may_restart(input) {
        let message = "A restart rule restarts all containers of the pod";
        return json!({"waiting": {"reason": RESTARTING_REASON, "message": message}});
    }
    let backoff_count = input.history.backoff_count(container::NAME.get(container));
    if backoff_count > 0 && restarts_after(input, container, code, init) {
        return crash_loop_state(input, container, backoff_count);
    }
    json!({"terminated": terminated(input, state)})
}

/// A command that could not be executed, shown as a run that ended at once.
fn start_error(failed: &FailedStart) -> Option<Value> {
    let at = rfc3339(failed.at);
    Some(json!({
        "exitCode": failed.cause.exit_code()?, "reason": "StartError", "message": failed.message,
        "startedAt": at, "finishedAt": at,
    }))
}

fn terminated(input: &StatusInput<'_>, state: &ContainerState) -> Option<Value> {
    let ContainerPhase::Exited { code, signal, finished_at, oom_killed } = &state.phase else { return None };
    let reason = match (oom_killed, code) {
        (true, _) => "OOMKilled",
        (false, 0) => "Completed",
        (false, _) => "Error",
    };
    let uid = input.sandbox.map_or("", |sandbox| &sandbox.pod_uid);
    let mut ended = ContainerStateTerminated::from(json!({
        "exitCode": code, "reason": reason, "containerID": container_id(uid, &state.id),
        "startedAt": rfc3339(state.started_at), "finishedAt": rfc3339(*finished_at),
    }));
    if let Some(signal) = signal {
        container_state_terminated::SIGNAL.set(&mut ended, *signal);
    }
    if let Some(message) = input.history.termination_messages.get(&state.id) {
        container_state_terminated::MESSAGE.set_or_omit(&mut ended, message);
    }
    Some(ended.into())
}
