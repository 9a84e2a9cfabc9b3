//! Ephemeral containers, which are added to a pod to debug it. One runs as a container that never restarts,
//! and counts neither for the pod's phase nor for its readiness.

use xebec_apimachinery::object::Object;
use xebec_model::{Container, ContainerStatus, container, container_status, pod};
use xebec_runtime::Sandbox;

use super::api_status::find_status;
use crate::container_run::{active_run, newest_run};

fn find_ephemeral<'a>(pod: &'a Object, name: &str) -> Option<&'a Container> {
    pod::spec::EPHEMERAL_CONTAINERS.get(pod).find(|container| container::NAME.get(container) == name)
}

pub(crate) fn is_ephemeral(pod: &Object, name: &str) -> bool {
    find_ephemeral(pod, name).is_some()
}

/// The stored status of a container that has had its one run, but not in this sandbox.
pub(super) fn earlier_run<'a>(
    pod: &'a Object,
    sandbox: Option<&Sandbox>,
    name: &str,
) -> Option<&'a ContainerStatus> {
    let status = find_status(pod, name)?;
    let has_started =
        container_status::STATE.is_set(status) && !container_status::state::WAITING.is_set(status);
    (has_started && newest_run(sandbox, name).is_none()).then_some(status)
}

/// The run whose processes a container must see, if it has a `targetContainerName`.
///
/// # Errors
/// The target is not running.
pub(super) fn target_run(
    pod: &Object,
    sandbox: Option<&Sandbox>,
    name: &str,
) -> Result<Option<String>, String> {
    let sees_all = pod::spec::HOST_PID.get(pod) || pod::spec::SHARE_PROCESS_NAMESPACE.get(pod);
    if sees_all {
        return Ok(None);
    }
    let target =
        find_ephemeral(pod, name).and_then(|container| container::TARGET_CONTAINER_NAME.non_empty(container));
    let Some(target) = target else {
        return Ok(None);
    };
    match active_run(sandbox, target) {
        Some(state) => Ok(Some(state.id.clone())),
        None => Err(format!(
            "targetContainerName: container {target:?} is not running: wait for it, or debug without a target"
        )),
    }
}
