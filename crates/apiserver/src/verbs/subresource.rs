//! Merges a write through a subresource into the stored object: its own part, and the metadata that
//! Kubernetes accepts there.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_apply::{FieldSet, WriteScope};
use xebec_kinds::admission::pod_resize;
use xebec_kinds::object_part::ObjectPart;
use xebec_kinds::resource::Resource;

use super::scale;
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

/// The stored object `old` with the changes that `request` may make to a part.
pub(super) fn merge(row: &Resource, part: ObjectPart, old: &Object, request: &Object) -> Object {
    let mut new = match part {
        ObjectPart::Scale => scale::apply(row, old, request),
        _ => own_paths(row, part).iter().fold(old.clone(), |mut new, path| {
            metadata::copy(&mut new, request, path);
            new
        }),
    };
    if part == ObjectPart::Resize {
        pod_resize::drop_other_changes(&mut new, old);
    }
    for field in writable_metadata(row, part) {
        let (own, given) = (old.get(&["metadata", field]), request.get(&["metadata", field]));
        // An empty list or map equals a missing one.
        if own != given && !(is_empty(own) && is_empty(given)) {
            metadata::copy(&mut new, request, &["metadata", field]);
        }
    }
    new
}

/// The fields that an apply to a part can own.
pub(super) fn write_scope(row: &Resource, part: ObjectPart) -> WriteScope {
    if part == ObjectPart::Whole {
        return managed_fields::object_scope(row).clone();
    }
    let mut fields = FieldSet::default();
    own_paths(row, part).iter().for_each(|path| fields.insert(path));
    writable_metadata(row, part).iter().for_each(|name| fields.insert(&["metadata", name]));
    WriteScope::Only(fields)
}

/// Where the object has the fields of a subresource.
fn own_paths(row: &Resource, part: ObjectPart) -> Vec<Vec<&str>> {
    match part {
        ObjectPart::Whole => Vec::new(),
        ObjectPart::Scale => vec![scale::replicas_path(row)],
        ObjectPart::Status => vec![vec!["status"]],
        ObjectPart::Finalize => vec![vec!["spec", "finalizers"]],
        ObjectPart::Approval => vec![vec!["status", "conditions"]],
        ObjectPart::EphemeralContainers => vec![vec!["spec", "ephemeralContainers"]],
        ObjectPart::Resize => {
            ["containers", "initContainers", "resources"].map(|field| vec!["spec", field]).into()
        }
    }
}

/// Sets the defaults of the status and leaves the rest unchanged.
pub(super) fn default_status(row: &Resource, object: &mut Object) {
    let mut whole = object.clone();
    row.strategy.default_fields(&mut whole);
    metadata::copy(object, &whole, &["status"]);
}

fn writable_metadata(row: &Resource, part: ObjectPart) -> &'static [&'static str] {
    match row.storage_name().as_str() {
        _ if part.is_desired_state() => &[],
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
