//! Merges a write through a subresource into the stored object: its own part, and the metadata that
//! Kubernetes accepts there.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_apply::{FieldSet, WriteScope};
use xebec_kinds::resource::Resource;

use super::scale;
use crate::Target;
use crate::object_rules::{managed_fields, metadata};

const ALL: &[&str] = &["labels", "annotations", "finalizers", "ownerReferences"];

/// Kinds whose metadata cannot be changed through a subresource, by storage name.
const KINDS_WITH_FIXED_METADATA: [&str; 8] = [
    "admissionregistration.k8s.io/validatingadmissionpolicies",
    "apiextensions.k8s.io/customresourcedefinitions",
    "apiregistration.k8s.io/apiservices",
    "flowcontrol.apiserver.k8s.io/flowschemas",
    "flowcontrol.apiserver.k8s.io/prioritylevelconfigurations",
    "networking.k8s.io/servicecidrs",
    "resource.k8s.io/resourceclaims",
    "storage.k8s.io/volumeattachments",
];

/// The stored object `old` with the changes that `request` may make through a subresource, whose own
/// fields are at `part`.
pub(super) fn merge(row: &Resource, old: &Object, request: &Object, part: &[&str]) -> Object {
    let mut new = metadata::with_part(old, request, part);
    for field in writable_metadata(row) {
        let (own, given) = (old.get(&["metadata", field]), request.get(&["metadata", field]));
        // An empty list or map equals a missing one.
        if own != given && !(is_empty(own) && is_empty(given)) {
            new = metadata::with_part(&new, request, &["metadata", field]);
        }
    }
    new
}

/// The fields that an apply to a target can own; `None` if the subresource cannot be patched.
pub(super) fn write_scope(target: &Target) -> Option<WriteScope> {
    let (row, metadata) = (&target.row, writable_metadata(&target.row));
    let (part, metadata): (&[&str], &[&str]) = match target.subresource.as_str() {
        "" => return Some(managed_fields::object_scope(row).clone()),
        "scale" => (&scale::replicas_path(row), &[]),
        "status" => (&["status"], metadata),
        "finalize" => (&["spec", "finalizers"], metadata),
        "approval" => (&["status", "conditions"], metadata),
        _ => return None,
    };
    let mut fields = FieldSet::from_path(part);
    metadata.iter().for_each(|name| fields.insert(&["metadata", name]));
    Some(WriteScope::Only(fields))
}

/// Sets the defaults of the status and leaves the rest unchanged.
pub(super) fn default_status(row: &Resource, object: &mut Object) {
    let mut whole = object.clone();
    row.strategy.default_fields(&mut whole);
    *object = metadata::with_part(object, &whole, &["status"]);
}

fn writable_metadata(row: &Resource) -> &'static [&'static str] {
    match row.storage_name().as_str() {
        "apps/deployments" => &["annotations", "finalizers", "ownerReferences"],
        "pods" => &["labels", "annotations", "finalizers"],
        name if row.custom.is_some() || KINDS_WITH_FIXED_METADATA.contains(&name) => &[],
        _ => ALL,
    }
}

fn is_empty(value: Option<&Value>) -> bool {
    match value {
        None | Some(Value::Null) => true,
        Some(Value::Array(items)) => items.is_empty(),
        Some(Value::Object(map)) => map.is_empty(),
        Some(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use xebec_kinds::resource_table;

    use super::*;

    #[test]
    fn listed_kinds_exist_and_have_a_status() {
        for name in KINDS_WITH_FIXED_METADATA {
            let row = resource_table::by_storage_name(name).unwrap_or_else(|| panic!("{name}"));
            assert!(row.has_subresource("status"), "{name}");
        }
    }
}
