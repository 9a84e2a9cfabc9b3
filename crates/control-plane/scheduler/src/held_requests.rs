//! The resources that a pod takes from its node, also in the middle of a resize.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::field::Entries;
use xebec_model::pod::status;
use xebec_model::resources::{Resources, overhead, requests, sum_containers};
use xebec_model::{Container, condition, container, container_extended_resource_request, container_status};

/// The larger of what the pod requests and what its node has granted. A resize that the node has refused
/// for good does not count, and neither does a resource that a ResourceClaim provides.
pub(crate) fn held_requests(pod: &Object) -> Resources {
    let mut held = requests(pod);
    let granted = granted_requests(pod);
    let is_infeasible = condition::REASON.get(condition::get(pod, "PodResizePending")) == "Infeasible";
    if is_infeasible && granted != Resources::default() {
        held.cpu_millis = 0;
        held.memory_bytes = 0;
    }
    held.raise_to(&granted);
    for mapping in status::extended_resource_claim_status::REQUEST_MAPPINGS.get(pod) {
        held.other.remove(container_extended_resource_request::RESOURCE_NAME.get(mapping));
    }
    held
}

fn granted_requests(pod: &Object) -> Resources {
    let of_container = |container: &Container| {
        let name = container::NAME.get(container);
        let lists = [status::CONTAINER_STATUSES, status::INIT_CONTAINER_STATUSES];
        let mut statuses = lists.into_iter().flat_map(|field| field.get(pod));
        let Some(status) = statuses.find(|status| container_status::NAME.get(status) == name) else {
            return Resources::default();
        };
        larger_of(
            container_status::ALLOCATED_RESOURCES.get(status),
            container_status::resources::REQUESTS.get(status),
        )
    };
    let mut granted = sum_containers(pod, of_container, Resources::add, Resources::raise_to);
    if granted != Resources::default() {
        granted.add(&overhead(pod));
    }
    granted.raise_to(&larger_of(status::ALLOCATED_RESOURCES.get(pod), status::resources::REQUESTS.get(pod)));
    granted
}

/// A status has two amounts: what is set aside for a pod or container, and what is in force.
fn larger_of(set_aside: Entries<'_, Quantity>, in_force: Entries<'_, Quantity>) -> Resources {
    let mut granted = Resources::from_quantities(set_aside);
    granted.raise_to(&Resources::from_quantities(in_force));
    granted
}
