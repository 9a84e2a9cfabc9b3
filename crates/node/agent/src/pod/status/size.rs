//! The part of a pod's status that is about its size: what is allocated, what is in effect, and why the two
//! differ from the spec.

use xebec_json::json;
use xebec_model::{
    Condition, ConditionStatus, Container, ContainerStatus, PodStatus, container, container_status, object,
    pod, pod_status,
};

use super::input::StatusInput;
use crate::container_run::active_run;
use crate::pod::resize::totals::PodTotals;

const PENDING: &str = "PodResizePending";
const IN_PROGRESS: &str = "PodResizeInProgress";
/// The conditions that exist only while they are true.
pub(super) const RESIZE_CONDITIONS: [&str; 2] = [PENDING, IN_PROGRESS];

/// Adds the size of a container. One that is not running shows the size that it will start with.
pub(super) fn add_container_size(
    input: &StatusInput<'_>,
    container: &Container,
    status: &mut ContainerStatus,
) {
    let name = container::NAME.get(container);
    let actual =
        active_run(input.sandbox, name).and_then(|run| input.sizing.actual_requirements(name, &run.id));
    let resources = actual.or(container::RESOURCES.find(container)).cloned().unwrap_or_default();
    container_status::RESOURCES.set(status, resources);
    if !container::resources::REQUESTS.get(container).is_empty() {
        container::resources::REQUESTS.copy_to(container, container_status::ALLOCATED_RESOURCES, status);
    }
}

/// Adds the size of the pod. Quotas and the scheduler count at least that, so a pod that shrinks frees its room
/// only when it has shrunk.
pub(super) fn add_pod_size(input: &StatusInput<'_>, status: &mut PodStatus) {
    let allocated = PodTotals::from_spec(input.pod);
    let actual = input.sizing.actual.unwrap_or(allocated);
    for (field, amounts) in [
        (pod_status::resources::REQUESTS, actual.requests),
        (pod_status::resources::LIMITS, actual.limits),
        (pod_status::ALLOCATED_RESOURCES, allocated.requests),
    ] {
        field.set_or_omit(status, json!(amounts.to_quantities()));
    }
    // Totals are whole bytes. Clients compare them with the pod's own request, which can have a fraction.
    if let Some(own) = pod::spec::resources::REQUESTS.get(input.pod).get("memory")
        && own.value() == allocated.requests.memory_bytes
    {
        pod_status::ALLOCATED_RESOURCES.insert(status, "memory", own);
    }
}

pub(super) fn resize_conditions(input: &StatusInput<'_>) -> impl Iterator<Item = Condition> {
    let pending = input.sizing.refusal.as_ref().map(|refusal| {
        let (reason, message) = refusal.describe();
        json!({
            "type": PENDING, "status": ConditionStatus::True, "reason": reason, "message": message,
            "observedGeneration": object::metadata::GENERATION.find(input.pod),
        })
    });
    let in_progress = input.sizing.progress.as_ref().map(|progress| {
        json!({
            "type": IN_PROGRESS, "status": ConditionStatus::True, "observedGeneration": progress.generation,
            "reason": progress.error.as_ref().map(|_| "Error"), "message": progress.error,
        })
    });
    pending.into_iter().chain(in_progress).map(Condition::from)
}
