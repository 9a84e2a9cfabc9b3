//! What a write to `pods/resize` changes.
//!
//! A bound pod holds its old size until its node has resized it, which a node of an earlier version never
//! does. `status.resources` keeps the largest size until the node reports the actual one, and quotas and the
//! scheduler count at least that.

use serde_json::Value;
use xebec_api::object::{Object, list};
use xebec_model::untyped::pod::{Resources, requests};

use super::quota::pod_total;

/// The resources whose amounts can change.
pub(crate) const RESIZABLE: [&str; 2] = ["cpu", "memory"];
/// The lists of containers that have resources.
pub(crate) const CONTAINER_LISTS: [&str; 2] = ["containers", "initContainers"];

/// Undoes the changes to containers that are not a resize. A container that is new at its position
/// stays, for validation to refuse.
pub fn drop_other_changes(new: &mut Object, old: &Object) {
    let Some(spec) = new.as_map_mut().get_mut("spec") else { return };
    let is_resize_field = |field: &str| matches!(field, "resources" | "resizePolicy");
    for name in CONTAINER_LISTS {
        let containers = spec.get_mut(name).and_then(Value::as_array_mut).into_iter().flatten();
        for pair in containers.zip(list(old, &["spec", name])) {
            if let (Value::Object(container), Value::Object(stored)) = pair
                && container.get("name") == stored.get("name")
            {
                container.retain(|field, _| is_resize_field(field));
                container.extend(stored.clone().into_iter().filter(|(field, _)| !is_resize_field(field)));
            }
        }
    }
}

/// Records in the status what the pod held before the resize.
pub fn record_held_resources(new: &mut Object, old: &Object) {
    for field in ["requests", "limits"] {
        for (name, amount) in pod_total(old, field) {
            if RESIZABLE.contains(&name.as_str()) {
                new.set(&["status", "resources", field, &name], amount.to_string());
            }
        }
    }
}

/// Why the pod has outgrown its node, if it has.
#[must_use]
pub fn node_shortage(new: &Object, old: &Object, node: &Object) -> Option<String> {
    let allocatable = Resources::from_untyped(node.get(&["status", "allocatable"]));
    let (new, old) = (requests(new), requests(old));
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
