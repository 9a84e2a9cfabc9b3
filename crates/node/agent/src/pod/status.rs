//! Builds a pod's status from its spec, its sandbox and its probes, with the phases and reasons of
//! Kubernetes. Pure. [`merge`] combines it with the status that the API has.

mod conditions;
mod container;
pub(crate) mod input;
pub(crate) mod last_reported;
mod merge;
pub(crate) mod reporter;
mod size;

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::storage::claim_names;
use xebec_model::{PodPhase, PodStatus, object, owner_reference, pod, pod_status, stateful_set};

use self::container::{ContainerSummary, container_status, ephemeral_status};
use self::input::StatusInput;
pub(crate) use self::merge::merge_if_changed;

/// Builds every field that the agent owns. The conditions have no times yet.
pub(crate) fn pod_status(input: &StatusInput<'_>) -> PodStatus {
    let pod = input.pod;
    let init: Vec<ContainerSummary> =
        pod::spec::INIT_CONTAINERS.get(pod).map(|c| container_status(input, c, true)).collect();
    let containers: Vec<ContainerSummary> =
        pod::spec::CONTAINERS.get(pod).map(|c| container_status(input, c, false)).collect();
    let phase = phase(input, &init, &containers);
    let mut ips: Vec<String> =
        input.sandbox.into_iter().flat_map(|s| &s.ips).map(ToString::to_string).collect();
    if pod::is_host_network(pod) && input.sandbox.is_some() {
        ips = input.host_ips.iter().map(ToString::to_string).collect();
    }
    let mut status = PodStatus::from(json!({
        "phase": phase,
        "hostIP": input.host_ips.first(),
        "hostIPs": Vec::from_iter(input.host_ips.iter().map(|ip| json!({"ip": ip}))),
        "conditions": conditions::pod_conditions(input, &init, &containers, phase),
    }));
    // A failed pod is deleted without its node's confirmation, and its successor must not overlap with it.
    if phase == PodPhase::Failed
        && is_stateful(input)
        && init.iter().chain(&containers).any(ContainerSummary::is_running)
    {
        pod_status::PHASE.set(&mut status, PodPhase::Running);
    }
    if let Some(generation) = object::metadata::GENERATION.find(pod) {
        pod_status::OBSERVED_GENERATION.set(&mut status, generation);
        for own in pod_status::CONDITIONS.items_mut(&mut status) {
            xebec_model::condition::OBSERVED_GENERATION.set_default(own, generation);
        }
    }
    // A pod that the node rejected has no container statuses.
    if input.history.failure.is_none() || has_started(input) {
        let values =
            |all: Vec<ContainerSummary>| all.into_iter().map(|status| status.value).collect::<Vec<_>>();
        let ephemeral: Vec<_> =
            pod::spec::EPHEMERAL_CONTAINERS.get(pod).map(|c| ephemeral_status(input, c)).collect();
        pod_status::CONTAINER_STATUSES.set(&mut status, values(containers));
        pod_status::INIT_CONTAINER_STATUSES.set_or_omit(&mut status, values(init));
        pod_status::EPHEMERAL_CONTAINER_STATUSES.set_or_omit(&mut status, ephemeral);
    }
    size::add_pod_size(input, &mut status);
    if let Some(ip) = ips.first() {
        pod_status::POD_IP.set(&mut status, ip);
        pod_status::POD_IPS.set(&mut status, ips.iter().map(|ip| json!({"ip": ip})).collect::<Vec<_>>());
    }
    if let Some(failure) = &input.history.failure {
        pod_status::REASON.set(&mut status, failure.reason);
        pod_status::MESSAGE.set(&mut status, &failure.message);
    }
    status
}

fn is_stateful(input: &StatusInput<'_>) -> bool {
    let mut owners = object::metadata::OWNER_REFERENCES.get(input.pod);
    owners.any(|owner| owner_reference::KIND.get(owner) == stateful_set::KIND.name)
        || claim_names(input.pod).next().is_some()
}

/// Whether the node has ever started anything for the pod.
fn has_started(input: &StatusInput<'_>) -> bool {
    input.sandbox.is_some()
        || !input.history.newest_attempts.is_empty()
        || pod::all_container_statuses(input.pod).next().is_some()
}

/// A pod's name in messages of Kubernetes: `NAME_NAMESPACE(UID)`.
pub(crate) fn full_name(pod: &Object) -> String {
    format!("{}_{}({})", pod.name(), pod.namespace(), pod.uid())
}

fn phase(input: &StatusInput<'_>, init: &[ContainerSummary], containers: &[ContainerSummary]) -> PodPhase {
    if input.history.failure.is_some() {
        return PodPhase::Failed;
    }
    let is_terminating = input.pod.is_terminating();
    let is_finished =
        |status: &ContainerSummary| status.exit_code().is_some() && (is_terminating || !status.runs_again);
    let failed = |status: &ContainerSummary| {
        !status.is_sidecar && status.exit_code() != Some(0) && is_finished(status)
    };
    if init.iter().any(failed) {
        return PodPhase::Failed;
    }
    // A deleted pod starts nothing more, so it cannot succeed with containers that never ran.
    let has_stopped = is_terminating && !init.iter().chain(containers).any(ContainerSummary::is_running);
    let unstarted = if has_stopped { PodPhase::Failed } else { PodPhase::Pending };
    if init.iter().any(|status| !status.is_init_done) {
        // A pod whose containers all restart does not go back to `Pending`.
        let has_run = containers.iter().any(ContainerSummary::is_restarting);
        return if has_run { PodPhase::Running } else { unstarted };
    }
    let all_finished = containers.iter().all(is_finished);
    let sidecar_runs = init.iter().any(|status| status.is_sidecar && status.is_running());
    if all_finished && !sidecar_runs {
        let has_succeeded = containers.iter().all(|status| status.exit_code() == Some(0));
        return if has_succeeded { PodPhase::Succeeded } else { PodPhase::Failed };
    }
    if containers.iter().any(ContainerSummary::has_never_run) { unstarted } else { PodPhase::Running }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deleted_pod_that_never_ran_has_failed() {
        for init in [json!([]), json!([{"name": "init"}])] {
            for (deleted_at, expected) in
                [(None, PodPhase::Pending), (Some("2026-01-01T00:00:30Z"), PodPhase::Failed)]
            {
                let spec = json!({"initContainers": init, "containers": [{"name": "web"}]});
                let pod = json!({"metadata": {"deletionTimestamp": deleted_at}, "spec": spec});
                let pod = &Object::from_typed(&pod);
                let history = &Default::default();
                let sizing = &Default::default();
                let host_ips = Vec::new();
                let input = StatusInput { pod, sandbox: None, history, sizing, host_ips };
                assert_eq!(pod_status::PHASE.find(&pod_status(&input)), Some(expected));
            }
        }
    }
}
