//! Ephemeral containers, which are added to a pod to debug it. One runs as a container that never restarts,
//! and counts neither for the pod's phase nor for its readiness.

use k8s_openapi::api::core::v1::{Container, ContainerStatus, EphemeralContainer, Pod, PodSpec};
use xebec_runtime::Sandbox;

use super::api_status::container_statuses;
use super::container_run::{is_running, newest_run};

fn declarations(pod: &Pod) -> impl Iterator<Item = &EphemeralContainer> {
    pod.spec.iter().flat_map(|spec| spec.ephemeral_containers.iter().flatten())
}

fn find_declaration<'a>(pod: &'a Pod, name: &str) -> Option<&'a EphemeralContainer> {
    declarations(pod).find(|container| container.name == name)
}

pub(crate) fn is_ephemeral(pod: &Pod, name: &str) -> bool {
    find_declaration(pod, name).is_some()
}

/// The pod's ephemeral containers, as ordinary ones.
pub(crate) fn ephemeral_containers(pod: &Pod) -> impl Iterator<Item = Container> {
    declarations(pod).map(to_container)
}

pub(super) fn find_ephemeral(pod: &Pod, name: &str) -> Option<Container> {
    find_declaration(pod, name).map(to_container)
}

/// The API forbids the fields that are left out.
fn to_container(declaration: &EphemeralContainer) -> Container {
    let container = declaration.clone();
    Container {
        name: container.name,
        image: container.image,
        image_pull_policy: container.image_pull_policy,
        command: container.command,
        args: container.args,
        working_dir: container.working_dir,
        env: container.env,
        env_from: container.env_from,
        volume_mounts: container.volume_mounts,
        volume_devices: container.volume_devices,
        security_context: container.security_context,
        stdin: container.stdin,
        stdin_once: container.stdin_once,
        tty: container.tty,
        termination_message_path: container.termination_message_path,
        termination_message_policy: container.termination_message_policy,
        restart_policy: Some("Never".to_owned()),
        ..Container::default()
    }
}

/// The stored status of a container that has had its one run, but not in this sandbox.
pub(super) fn earlier_run<'a>(
    pod: &'a Pod,
    sandbox: Option<&Sandbox>,
    name: &str,
) -> Option<&'a ContainerStatus> {
    let status = container_statuses(pod).find(|status| status.name == name)?;
    let has_started = status.state.as_ref().is_some_and(|state| state.waiting.is_none());
    (has_started && newest_run(sandbox, name).is_none()).then_some(status)
}

/// The run whose processes a container must see, if it has a `targetContainerName`.
///
/// # Errors
/// The target is not running.
pub(super) fn target_run(pod: &Pod, sandbox: Option<&Sandbox>, name: &str) -> Result<Option<String>, String> {
    let sees_all = |spec: &PodSpec| spec.host_pid == Some(true) || spec.share_process_namespace == Some(true);
    let target = find_declaration(pod, name).and_then(|container| container.target_container_name.as_deref());
    let Some(target) = target.filter(|target| !target.is_empty() && !pod.spec.iter().any(sees_all)) else {
        return Ok(None);
    };
    match newest_run(sandbox, target) {
        Some((_, state)) if is_running(state) => Ok(Some(state.id.clone())),
        _ => Err(format!(
            "targetContainerName: container {target:?} is not running: wait for it, or debug without a target"
        )),
    }
}
