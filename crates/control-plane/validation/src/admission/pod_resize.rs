//! What a write to `pods/resize` changes.
//!
//! A bound pod holds its old size until its node has resized it. `status.resources` keeps the largest size
//! until the node reports the actual one, and quotas and the scheduler count at least that.

use xebec_apimachinery::object::Object;
use xebec_kinds::admission::resource_list::pod_total;
use xebec_kinds::strategy::pod_spec::CONTAINER_LISTS;
use xebec_model::resources::{Resources, requests};
use xebec_model::{container, node, pod, resource_requirements};

/// The resources whose amounts can change.
pub(crate) const RESIZABLE: [&str; 2] = ["cpu", "memory"];

/// Undoes the changes to containers that are not a resize. A container that is new at its position
/// stays, for validation to refuse.
pub fn drop_other_changes(new: &mut Object, old: &Object) {
    let Some(spec) = pod::SPEC.find_mut(new) else { return };
    for list in CONTAINER_LISTS {
        for (container, stored) in list.items_mut(spec).zip(list.get(pod::SPEC.get(old))) {
            if container::NAME.find(container) == container::NAME.find(stored) {
                let written = std::mem::replace(container, stored.clone());
                container::RESOURCES.copy(&written, container);
                container::RESIZE_POLICY.copy(&written, container);
            }
        }
    }
}

/// Records in the status what the pod held before the resize.
pub fn record_held_resources(new: &mut Object, old: &Object) {
    for field in [resource_requirements::REQUESTS, resource_requirements::LIMITS] {
        for (name, amount) in pod_total(old, field) {
            if RESIZABLE.contains(&name.as_str()) {
                field.insert(pod::status::RESOURCES.ensure(new), &name, amount);
            }
        }
    }
}

/// Why the pod has outgrown its node, if it has.
#[must_use]
pub fn node_shortage(new: &Object, old: &Object, node: &Object) -> Option<String> {
    let allocatable = Resources::from_quantities(node::status::ALLOCATABLE.get(node));
    let new = requests(new);
    let old = requests(old);
    let amounts = [
        ("cpu", new.cpu_millis, old.cpu_millis, allocatable.cpu_millis),
        ("memory", new.memory_bytes, old.memory_bytes, allocatable.memory_bytes),
    ];
    let (name, requested, _, allocatable) =
        amounts.into_iter().find(|(_, new, old, allocatable)| new > old && new > allocatable)?;
    Some(format!(
        "node didn't have enough allocatable resources: {name}, requested: {requested}, allocatable: {allocatable}"
    ))
}
