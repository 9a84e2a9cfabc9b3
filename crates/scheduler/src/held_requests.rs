//! The resources that a pod takes from its node, also in the middle of a resize.

use serde_json::Value;
use xebec_api::object::{Object, list};
use xebec_model::untyped::pod::{Resources, condition, extended_resource_mappings, requests, sum_containers};

/// The larger of what the pod requests and what its node has granted. A resize that the node has refused
/// for good does not count, and neither does a resource that a ResourceClaim provides.
pub(crate) fn held_requests(pod: &Object) -> Resources {
    let (mut held, granted) = (requests(pod), granted_requests(pod));
    let is_infeasible = condition(pod, "PodResizePending").is_some_and(|it| it["reason"] == "Infeasible");
    if is_infeasible && granted != Resources::default() {
        (held.cpu_millis, held.memory_bytes) = (0, 0);
    }
    held.raise_to(&granted);
    for mapping in extended_resource_mappings(pod) {
        held.other.remove(mapping["resourceName"].as_str().unwrap_or_default());
    }
    held
}

fn granted_requests(pod: &Object) -> Resources {
    let of_container = |container: &Value| {
        let lists = ["containerStatuses", "initContainerStatuses"].into_iter();
        let mut statuses = lists.flat_map(|field| list(pod, &["status", field]));
        granted_by_status(statuses.find(|status| status["name"] == container["name"]))
    };
    let mut granted = sum_containers(pod, of_container, Resources::add, Resources::raise_to);
    if granted != Resources::default() {
        granted.add(&Resources::from_untyped(pod.get(&["spec", "overhead"])));
    }
    granted.raise_to(&granted_by_status(pod.get(&["status"])));
    granted
}

/// Reads the status of a pod or a container: what is set aside for it, and what is in force.
fn granted_by_status(status: Option<&Value>) -> Resources {
    let Some(status) = status else { return Resources::default() };
    let mut granted = Resources::from_untyped(status.get("allocatedResources"));
    granted.raise_to(&Resources::from_untyped(status["resources"].get("requests")));
    granted
}
