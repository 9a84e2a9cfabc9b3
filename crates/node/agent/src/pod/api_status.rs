//! Reads the pod status that the API has stored. Unlike a worker's memory, it survives a restart of the
//! agent.

use xebec_apimachinery::object::Object;
use xebec_model::{
    ContainerState, ContainerStatus, container_state, container_state_terminated, container_status, pod,
};

use crate::container_run::hex_container_id;

/// The status that the API has for a container.
pub(super) fn find_status<'a>(pod: &'a Object, name: &str) -> Option<&'a ContainerStatus> {
    pod::all_container_statuses(pod).find(|status| container_status::NAME.get(status) == name)
}

/// The exit code of a terminated state.
pub(super) fn state_exit_code(state: &ContainerState) -> Option<i32> {
    i32::try_from(container_state_terminated::EXIT_CODE.get(container_state::TERMINATED.find(state)?)).ok()
}

/// Whether the API shows a container as running.
pub(crate) fn is_reported_running(status: &ContainerStatus) -> bool {
    container_status::state::RUNNING.is_set(status)
}

/// A run's ID in the API.
pub(crate) fn container_id(uid: &str, run: &str) -> String {
    format!("xebec://{}", hex_container_id(uid, run))
}

/// The stored status of this run, if it is shown as running. After a restart the agent continues
/// from it, so that the pod stays ready.
pub(super) fn reported_running<'a>(pod: &'a Object, uid: &str, run: &str) -> Option<&'a ContainerStatus> {
    let id = container_id(uid, run);
    pod::all_container_statuses(pod)
        .find(|status| is_reported_running(status) && container_status::CONTAINER_ID.get(status) == id)
}

/// Whether the API has the pod's final phase and shows no container as running. Before that, the sandbox must
/// stay: after a restart of the agent it is the only source of the exit codes.
pub(crate) fn is_final_status_stored(pod: &Object) -> bool {
    pod::is_terminal(pod) && !pod::all_container_statuses(pod).any(is_reported_running)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_of_a_run_is_a_hash() {
        assert_eq!(
            container_id("u", "web.1"),
            "xebec://116c6eec91d6c66e641a5c9413677f76db1f9fa51b2fe946f6ef80e54b16db40"
        );
    }
}
