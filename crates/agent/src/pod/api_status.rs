//! Reads the pod status that the API has stored. Unlike a worker's memory, it survives a restart of the
//! agent.

use k8s_openapi::api::core::v1::{ContainerStatus, Pod};

/// Whether a phase is final.
pub(crate) fn is_final(phase: &str) -> bool {
    matches!(phase, "Succeeded" | "Failed")
}

/// Whether the API has a final phase for the pod: nothing in it starts again.
pub(crate) fn has_final_phase(pod: &Pod) -> bool {
    pod.status.as_ref().and_then(|status| status.phase.as_deref()).is_some_and(is_final)
}

/// The container statuses that the API has, init containers first and ephemeral ones last.
pub(crate) fn container_statuses(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    pod.status.iter().flat_map(|status| {
        let init = status.init_container_statuses.iter().flatten();
        let ephemeral = status.ephemeral_container_statuses.iter().flatten();
        init.chain(status.container_statuses.iter().flatten()).chain(ephemeral)
    })
}

/// Whether the API shows a container as running.
pub(crate) fn is_reported_running(status: &ContainerStatus) -> bool {
    status.state.as_ref().is_some_and(|state| state.running.is_some())
}

/// A run's ID in the API.
pub(crate) fn container_id(uid: &str, run: &str) -> String {
    format!("xebec://{uid}/{run}")
}

/// The stored status of this run, if it is shown as running. After a restart the agent continues
/// from it, so that the pod stays ready.
pub(super) fn reported_running<'a>(pod: &'a Pod, uid: &str, run: &str) -> Option<&'a ContainerStatus> {
    let id = container_id(uid, run);
    container_statuses(pod)
        .find(|status| is_reported_running(status) && status.container_id.as_deref() == Some(&id))
}

/// Whether the API has the pod's final phase and shows no container as running. Before that, the sandbox must
/// stay: after a restart of the agent it is the only source of the exit codes.
pub(crate) fn is_final_status_stored(pod: &Pod) -> bool {
    has_final_phase(pod) && !container_statuses(pod).any(is_reported_running)
}
