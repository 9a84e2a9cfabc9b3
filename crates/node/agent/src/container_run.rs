//! Container runs. A run is one execution of a container. Its ID in the runtime is `CONTAINER.ATTEMPT`.

use sha2::{Digest as _, Sha256};
use xebec_model::{Container, container};
use xebec_runtime::{ContainerPhase, ContainerState, Sandbox};

/// The ID of a container's run.
pub(crate) fn run_id(container: &str, attempt: u32) -> String {
    format!("{container}.{attempt}")
}

/// The container and the attempt of a run's ID.
pub(crate) fn parse_run_id(id: &str) -> Option<(&str, u32)> {
    let (container, attempt) = id.rsplit_once('.')?;
    Some((container, attempt.parse().ok()?))
}

/// The 64 hex digits that tools expect of a container's ID.
pub(crate) fn hex_container_id(uid: &str, run: &str) -> String {
    hex::encode(Sha256::digest(format!("{uid}/{run}")))
}

/// The runs in a sandbox, each with its container and its attempt.
pub(crate) fn all_runs(sandbox: Option<&Sandbox>) -> impl Iterator<Item = ((&str, u32), &ContainerState)> {
    let runs = sandbox.into_iter().flat_map(|sandbox| &sandbox.containers);
    runs.filter_map(|state| Some((parse_run_id(&state.id)?, state)))
}

/// The latest run of a container, with its attempt.
pub(crate) fn newest_run<'a>(
    sandbox: Option<&'a Sandbox>,
    container: &str,
) -> Option<(u32, &'a ContainerState)> {
    let runs = all_runs(sandbox).filter(|((name, _), _)| *name == container);
    runs.map(|((_, attempt), state)| (attempt, state)).max_by_key(|(attempt, _)| *attempt)
}

/// The latest run of a container, if it is running.
pub(crate) fn active_run<'a>(sandbox: Option<&'a Sandbox>, container: &str) -> Option<&'a ContainerState> {
    newest_run(sandbox, container).map(|(_, state)| state).filter(|state| is_running(state))
}

/// The run of a container with this attempt number.
pub(crate) fn find_run<'a>(
    sandbox: Option<&'a Sandbox>,
    container: &str,
    attempt: u32,
) -> Option<&'a ContainerState> {
    all_runs(sandbox).find(|(id, _)| *id == (container, attempt)).map(|(_, state)| state)
}

pub(crate) fn is_running(state: &ContainerState) -> bool {
    matches!(state.phase, ContainerPhase::Running)
}

/// Whether anything runs in a sandbox. A lost one keeps the last states of its containers.
pub(crate) fn has_running_containers(sandbox: &Sandbox) -> bool {
    sandbox.alive && sandbox.containers.iter().any(is_running)
}

/// The exit code of a run; `None` while it is running.
pub(crate) fn exit_code(state: &ContainerState) -> Option<i32> {
    match state.phase {
        ContainerPhase::Exited { code, .. } => Some(code),
        ContainerPhase::Running => None,
    }
}

/// Whether a run uses another image than its container has now. The image is the only field of a container
/// that may change, and needs a new run.
pub(crate) fn is_outdated(container: &Container, state: &ContainerState) -> bool {
    is_running(state) && container::IMAGE.get(container) != state.image
}
