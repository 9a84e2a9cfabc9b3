//! Merges a write through a subresource into the stored object: its own part, and the metadata that
//! Kubernetes accepts there.

use xebec_apimachinery::object::Object;
use xebec_apply::{FieldSet, WriteScope};
use xebec_kinds::resource::Resource;
use xebec_model::field::{Field, Json, is_empty};
use xebec_model::{namespace, object, pod};
use xebec_validation::admission::pod_resize;
use xebec_validation::object_part::ObjectPart;

use super::scale;
use crate::object_rules::{managed_fields, metadata};

const LABELS: Field<Object, Json> = object::metadata::LABELS.untyped();
const ANNOTATIONS: Field<Object, Json> = object::metadata::ANNOTATIONS.untyped();
const FINALIZERS: Field<Object, Json> = object::metadata::FINALIZERS.untyped();
const OWNER_REFERENCES: Field<Object, Json> = object::metadata::OWNER_REFERENCES.untyped();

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
        let own = field.get(old);
        let given = field.get(request);
        // An empty list or map equals a missing one.
        if own != given && !(is_empty(own) && is_empty(given)) {
            field.copy(request, &mut new);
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
    writable_metadata(row, part).iter().for_each(|field| fields.insert(field.path()));
    WriteScope::Only(fields)
}

/// Where the object has the fields of a subresource.
fn own_paths(row: &Resource, part: ObjectPart) -> Vec<Vec<&str>> {
    match part {
        ObjectPart::Whole => Vec::new(),
        ObjectPart::Scale => vec![scale::replicas_path(row)],
        ObjectPart::Status => vec![object::STATUS.path().into()],
        ObjectPart::Finalize => vec![namespace::spec::FINALIZERS.path().into()],
        ObjectPart::Approval => vec![object::status::CONDITIONS.path().into()],
        ObjectPart::EphemeralContainers => vec![pod::spec::EPHEMERAL_CONTAINERS.path().into()],
        ObjectPart::Resize => {
            [pod::spec::CONTAINERS.path(), pod::spec::INIT_CONTAINERS.path(), pod::spec::RESOURCES.path()]
                .map(Vec::from)
                .into()
        }
    }
}

/// Sets the defaults of the status and leaves the rest unchanged.
pub(super) fn default_status(row: &Resource, object: &mut Object) {
    let mut whole = object.clone();
    row.strategy.default_fields(&mut whole);
    metadata::copy(object, &whole, object::STATUS.path());
}

fn writable_metadata(row: &Resource, part: ObjectPart) -> &'static [Field<Object, Json>] {
    match row.storage_name() {
        _ if part.is_desired_state() => &[],
        "apps/deployments" => &[ANNOTATIONS, FINALIZERS, OWNER_REFERENCES],
        "pods" => &[LABELS, ANNOTATIONS, FINALIZERS],
        name if row.custom.is_some() || KINDS_WITH_FIXED_METADATA.contains(&name) => &[],
        _ => &[LABELS, ANNOTATIONS, FINALIZERS, OWNER_REFERENCES],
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
