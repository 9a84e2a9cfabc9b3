//! The part of a pod's status that is about its size: what is allocated, what is in effect, and why the two
//! differ from the spec.

use k8s_openapi::api::core::v1::Container;
use serde_json::{Value, json};

use super::input::StatusInput;
use crate::pod::container_run::{is_running, newest_run};

const PENDING: &str = "PodResizePending";
const IN_PROGRESS: &str = "PodResizeInProgress";
/// The conditions that exist only while they are true.
pub(super) const RESIZE_CONDITIONS: [&str; 2] = [PENDING, IN_PROGRESS];

/// Adds the size of a container. One that is not running shows the size that it will start with.
pub(super) fn add_container_size(input: &StatusInput<'_>, container: &Container, status: &mut Value) {
    let allocated = container.resources.clone().unwrap_or_default();
    let run = newest_run(input.sandbox, &container.name).filter(|(_, run)| is_running(run));
    let actual = run.and_then(|(_, run)| input.sizing.actual_requirements(&container.name, &run.id));
    status["resources"] = actual.map_or_else(|| json!(allocated), |actual| json!(actual));
    if let Some(requests) = allocated.requests.filter(|requests| !requests.is_empty()) {
        status["allocatedResources"] = json!(requests);
    }
}

/// Adds the size of the pod. Quotas and the scheduler count at least that, so a pod that shrinks frees its room
/// only when it has shrunk.
pub(super) fn add_pod_size(input: &StatusInput<'_>, status: &mut Value) {
    let actual = input.sizing.actual.unwrap_or(input.allocated);
    for (field, amounts) in [("requests", actual.requests), ("limits", actual.limits)] {
        let amounts = amounts.to_quantities();
        if !amounts.is_empty() {
            status["resources"][field] = amounts.into();
        }
    }
    let allocated = input.allocated.requests.to_quantities();
    if !allocated.is_empty() {
        status["allocatedResources"] = allocated.into();
    }
}

pub(super) fn resize_conditions(input: &StatusInput<'_>) -> impl Iterator<Item = Value> {
    let pending = input.sizing.refusal.as_ref().map(|refusal| {
        let (reason, message) = refusal.describe();
        json!({
            "type": PENDING, "status": "True", "reason": reason, "message": message,
            "observedGeneration": input.pod.metadata.generation,
        })
    });
    let in_progress = input.sizing.progress.as_ref().map(|progress| {
        json!({
            "type": IN_PROGRESS, "status": "True", "reason": progress.error.as_ref().map(|_| "Error"),
            "message": progress.error, "observedGeneration": progress.generation,
        })
    });
    pending.into_iter().chain(in_progress)
}
