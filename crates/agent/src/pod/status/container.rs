//! Builds the status of one container: its state, its last state and its readiness.

use k8s_openapi::api::core::v1::{Container, ContainerStatus, VolumeMount};
use serde_json::{Value, json};
use xebec_api::time::rfc3339;
use xebec_runtime::{ContainerPhase, ContainerState};

use super::input::StatusInput;
use super::size::add_container_size;
use crate::node::drain_order::SHUTDOWN_REASON;
use crate::pod::api_status::{container_id, container_statuses, has_final_phase};
use crate::pod::container_run::{find_run, is_running, newest_run};
use crate::pod::ephemeral::earlier_run;
use crate::pod::machine::backoff::backoff;
use crate::pod::machine::history::FailedStart;
use crate::pod::machine::lost_sandbox::LastRun;
use crate::pod::machine::restart_all::RESTARTING_REASON;
use crate::pod::machine::restart_policy::{self, effective_restart_policy};
use crate::pod::machine::{self, is_init_done};
use crate::pod::model::{is_sidecar, pod_restart_policy};
use crate::pod::volumes::is_recursively_read_only;

/// The exit code of a run whose exit was not observed.
const UNKNOWN_EXIT_CODE: i32 = 137;

/// A container's status, with what the pod's phase and conditions depend on.
pub(super) struct ContainerSummary {
    pub(super) value: Value,
    /// An init container that keeps running beside the main containers.
    pub(super) is_sidecar: bool,
    /// For an init container: the containers after it may start.
    pub(super) is_init_done: bool,
    /// The container has exited and restarts.
    pub(super) runs_again: bool,
}

impl ContainerSummary {
    pub(super) fn name(&self) -> &str {
        self.value["name"].as_str().unwrap_or_default()
    }

    pub(super) fn is_ready(&self) -> bool {
        self.value["ready"] == true
    }

    pub(super) fn is_running(&self) -> bool {
        self.value["state"].get("running").is_some()
    }

    /// The container has run, and waits because all containers restart.
    pub(super) fn is_restarting(&self) -> bool {
        self.value["state"]["waiting"]["reason"] == RESTARTING_REASON
    }

    /// The container waits for its first run.
    pub(super) fn has_never_run(&self) -> bool {
        self.value["state"].get("waiting").is_some() && self.value.get("lastState").is_none()
    }

    /// The exit code, while the container is terminated.
    pub(super) fn exit_code(&self) -> Option<i32> {
        exit_code(&self.value["state"])
    }
}

/// Builds the status of an init container (`init`) or a main container.
pub(super) fn container_status(
    input: &StatusInput<'_>,
    container: &Container,
    init: bool,
) -> ContainerSummary {
    let is_sidecar = init && is_sidecar(container);
    let init = init && !is_sidecar;
    let mut value = status_json(input, container, init);
    add_container_size(input, container, &mut value);
    let mut status = ContainerSummary {
        value,
        is_sidecar,
        is_init_done: allows_next_container(input, container),
        runs_again: false,
    };
    let policy = effective_restart_policy(container, pod_restart_policy(input.pod), init);
    status.runs_again =
        status.exit_code().is_some_and(|code| restart_policy::restarts_after(container, policy, code));
    status
}

/// Builds the status of an ephemeral container. It is never ready, and its one run ends with its sandbox.
pub(super) fn ephemeral_status(input: &StatusInput<'_>, container: &Container) -> Value {
    let Some(earlier) = earlier_run(input.pod, input.sandbox, &container.name) else {
        return status_json(input, container, false);
    };
    let mut status = json!(earlier);
    if status["state"].get("terminated").is_none() {
        status["state"] = json!({"terminated": unknown_termination()});
    }
    status
}

/// `init` is a plain init container, not a sidecar.
fn status_json(input: &StatusInput<'_>, container: &Container, init: bool) -> Value {
    let run = newest_run(input.sandbox, &container.name);
    let failed = input.history.unresolved_start_failure(input.sandbox, &container.name);
    let earlier = reported_status(input, &container.name).filter(|_| run.is_none() && failed.is_none());
    let restarts = match (failed, run) {
        (Some(failed), _) => i64::from(failed.attempt),
        (None, Some((attempt, _))) => i64::from(attempt),
        (None, None) => earlier.map_or(0, |status| i64::from(status.restart_count)),
    };
    let is_started =
        |state: &ContainerState| is_running(state) && (init || input.history.started.contains(&state.id));
    // The latest run may use an older image than the container has now.
    let image = run.filter(|_| failed.is_none()).map(|(_, state)| state.image.clone());
    let image = image.or_else(|| container.image.clone());
    let mut status = json!({
        "name": container.name,
        "image": image,
        "imageID": run.map(|(_, state)| state.image_id.clone()).unwrap_or_default(),
        "restartCount": restarts,
        "started": run.is_some_and(|(_, state)| is_started(state)) && failed.is_none(),
        "ready": is_ready(input, run, init),
        "state": container_state(input, container, run, failed, init),
    });
    let has_ended = status["state"].get("terminated").is_some();
    if let Some(earlier) = earlier.filter(|_| has_ended) {
        // It exited in an earlier sandbox and does not restart.
        status["containerID"] = earlier.container_id.clone().into();
        status["imageID"] = earlier.image_id.as_str().into();
    }
    if let Some((_, state)) = run.filter(|(_, state)| !is_post_start_pending(input, state)) {
        let uid = input.sandbox.map_or("", |sandbox| &sandbox.pod_uid);
        status["containerID"] = container_id(uid, &state.id).into();
    }
    if let Some(signal) = container.lifecycle.as_ref().and_then(|lifecycle| lifecycle.stop_signal.as_deref())
    {
        status["stopSignal"] = signal.into();
    }
    if let Some(mounts) = container.volume_mounts.as_ref().filter(|mounts| !mounts.is_empty()) {
        status["volumeMounts"] = mounts.iter().map(mount_status).collect();
    }
    if let Some(last) = last_terminated_state(input, container, run, failed, has_ended) {
        status["lastState"] = json!({"terminated": last});
    }
    status
}

fn mount_status(mount: &VolumeMount) -> Value {
    let mut status = json!({"name": mount.name, "mountPath": mount.mount_path});
    if mount.read_only == Some(true) {
        status["readOnly"] = true.into();
        status["recursiveReadOnly"] =
            if is_recursively_read_only(&crate::pod::model::bridge(mount)) { "Enabled" } else { "Disabled" }
                .into();
    }
    status
}

/// The status in the API of a container that ran in an earlier sandbox.
fn reported_status<'a>(input: &StatusInput<'a>, name: &str) -> Option<&'a ContainerStatus> {
    let has_run = |status: &ContainerStatus| status.container_id.is_some() || status.last_state.is_some();
    container_statuses(input.pod).find(|status| status.name == name && has_run(status))
}

type LatestRun<'a> = Option<(u32, &'a ContainerState)>;

fn container_state(
    input: &StatusInput<'_>,
    container: &Container,
    run: LatestRun<'_>,
    failed: Option<&FailedStart>,
    init: bool,
) -> Value {
    let state = match (failed, run) {
        (Some(failed), _) => failed_state(input, container, failed, init),
        (None, None) => match exit_in_earlier_sandbox(input, container, init) {
            Some(ended) => json!({"terminated": ended}),
            None => {
                let is_initializing = init || !is_initialized(input);
                json!({"waiting": {"reason": if is_initializing { "PodInitializing" } else { "ContainerCreating" }}})
            }
        },
        (None, Some((_, state))) => run_state(input, container, state, init),
    };
    // A container of a failed or abandoned pod never starts, so it is not shown as waiting.
    let has_ended =
        (input.history.failure.is_some() || is_abandoned(input)) && !init && is_initialized(input);
    if has_ended && state.get("waiting").is_some() {
        json!({"terminated": unknown_termination()})
    } else {
        drained_state(input, container, &state, init).unwrap_or(state)
    }
}

/// The state of a container that would start if its node were not drained.
fn drained_state(input: &StatusInput<'_>, container: &Container, state: &Value, init: bool) -> Option<Value> {
    let drain = input.history.drain?;
    let restarts = exit_code(state).is_some_and(|code| restarts_after(input, container, code, init));
    let would_start = restarts || state.get("waiting").is_some() && may_restart(input);
    would_start.then(|| json!({"waiting": {"reason": SHUTDOWN_REASON, "message": drain.message}}))
}

fn exit_code(state: &Value) -> Option<i32> {
    i32::try_from(state["terminated"]["exitCode"].as_i64()?).ok()
}

/// How a container ended in an earlier sandbox, if it does not restart.
fn exit_in_earlier_sandbox(input: &StatusInput<'_>, container: &Container, init: bool) -> Option<Value> {
    let earlier = reported_status(input, &container.name)?.state.as_ref()?;
    let is_abandoned = is_abandoned(input);
    if is_abandoned && earlier.running.is_some() {
        return Some(unknown_termination());
    }
    let ended = earlier.terminated.as_ref()?;
    // Init containers run again in a new sandbox.
    let is_last = is_abandoned || !init && !restarts_after(input, container, ended.exit_code, init);
    is_last.then(|| serde_json::to_value(ended).ok()).flatten()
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
        let last_run = machine::lost_sandbox::last_run(input.pod, input.sandbox, &container.name);
        return is_sidecar(container) || last_run == LastRun::Exited(0);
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
    let mut all = input.pod.spec.iter().flat_map(|spec| spec.init_containers.iter().flatten());
    all.all(|container| allows_next_container(input, container))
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
    let Some((attempt, state)) = run else {
        let earlier = || reported_status(input, &container.name)?.last_state.as_ref()?.terminated.as_ref();
        let before = || serde_json::to_value(earlier()?).ok();
        return if has_ended { before() } else { last_state_in_lost_sandbox(input, &container.name) };
    };
    if !is_running(state) && !has_ended {
        return terminated(input, state);
    }
    match find_run(input.sandbox, &container.name, attempt.checked_sub(1)?) {
        Some(before) => terminated(input, before),
        None => last_state_in_lost_sandbox(input, &container.name),
    }
}

/// The last state of a container whose sandbox was lost: the reported one, or else an unknown end.
fn last_state_in_lost_sandbox(input: &StatusInput<'_>, name: &str) -> Option<Value> {
    let earlier = reported_status(input, name)?;
    let termination = |state: &Option<k8s_openapi::api::core::v1::ContainerState>| {
        serde_json::to_value(state.as_ref()?.terminated.as_ref()?).ok()
    };
    let running = earlier.state.as_ref().and_then(|state| state.running.as_ref());
    let is_from_lost_sandbox = !input.sandbox.is_some_and(|sandbox| {
        let id = earlier.container_id.as_deref().unwrap_or_default();
        sandbox.containers.iter().any(|state| id.ends_with(&format!("/{}", state.id)))
    });
    if running.is_some() && is_from_lost_sandbox {
        return Some(unknown_termination());
    }
    if is_from_lost_sandbox {
        termination(&earlier.state).or_else(|| termination(&earlier.last_state))
    } else {
        termination(&earlier.last_state)
    }
}

fn is_ready(input: &StatusInput<'_>, run: LatestRun<'_>, init: bool) -> bool {
    match run {
        Some((_, state)) if input.history.restarting.contains(&state.id) => false,
        Some((_, state)) if init => matches!(state.phase, ContainerPhase::Exited { code: 0, .. }),
        Some(_) if input.history.is_stopped_by_drain() => false,
        Some((_, state)) => is_running(state) && input.readiness.get(&state.id).copied().unwrap_or(false),
        None => false,
    }
}

/// Whether a container restarts after this exit code.
fn restarts_after(input: &StatusInput<'_>, container: &Container, code: i32, init: bool) -> bool {
    let policy = effective_restart_policy(container, pod_restart_policy(input.pod), init);
    restart_policy::restarts_after(container, policy, code) && may_restart(input)
}

/// Whether the `postStart` hook of a run is pending: until it succeeds, the run is not shown as running.
fn is_post_start_pending(input: &StatusInput<'_>, state: &ContainerState) -> bool {
    is_running(state) && input.history.post_start_pending.contains(&state.id) && may_restart(input)
}

/// Whether containers of the pod may start again.
fn may_restart(input: &StatusInput<'_>) -> bool {
    let is_terminating = input.pod.metadata.deletion_timestamp.is_some();
    !is_terminating && input.history.failure.is_none() && !has_final_phase(input.pod) && !is_abandoned(input)
}

fn failed_state(input: &StatusInput<'_>, container: &Container, failed: &FailedStart, init: bool) -> Value {
    if let (Some(ended), Some(code)) = (start_error(failed), failed.exit_code)
        && !restarts_after(input, container, code, init)
    {
        return json!({"terminated": ended});
    }
    if failed.exit_code.is_some() && failed.failure_count > 1 {
        return crash_loop_state(input, container, failed.failure_count);
    }
    json!({"waiting": {"reason": failed.reason, "message": failed.message}})
}

fn crash_loop_state(input: &StatusInput<'_>, container: &Container, backoff_count: u32) -> Value {
    let pause = backoff(backoff_count).as_secs();
    let pause = if pause < 60 { format!("{pause}s") } else { format!("{}m{}s", pause / 60, pause % 60) };
    let (metadata, container) = (&input.pod.metadata, &container.name);
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    let (pod, namespace, uid) = (text(&metadata.name), text(&metadata.namespace), text(&metadata.uid));
    let message =
        format!("back-off {pause} restarting failed container={container} pod={pod}_{namespace}({uid})");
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
    let backoff_count = input.history.backoff_count(&container.name);
    if backoff_count > 0 && restarts_after(input, container, code, init) {
        return crash_loop_state(input, container, backoff_count);
    }
    json!({"terminated": terminated(input, state)})
}

/// A command that could not be executed, shown as a run that ended at once.
fn start_error(failed: &FailedStart) -> Option<Value> {
    let at = rfc3339(failed.at);
    Some(json!({
        "exitCode": failed.exit_code?, "reason": "StartError", "message": failed.message,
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
    let mut value = json!({
        "exitCode": code, "reason": reason, "startedAt": rfc3339(state.started_at), "finishedAt": rfc3339(*finished_at),
    });
    if let Some(signal) = signal {
        value["signal"] = (*signal).into();
    }
    if let Some(message) =
        input.history.termination_messages.get(&state.id).filter(|message| !message.is_empty())
    {
        value["message"] = message.as_str().into();
    }
    let uid = input.sandbox.map_or("", |sandbox| &sandbox.pod_uid);
    value["containerID"] = container_id(uid, &state.id).into();
    Some(value)
}
