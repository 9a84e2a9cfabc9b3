//! Prepares the entries of releases without server-side apply for the first applier.
//!
//! Those releases recorded owners without a schema and after admission. Their managers own some
//! keyed lists as a whole, and own what the server added. An applier that inherits such an entry
//! would leave dropped items in place, and would remove the server's additions.

use xebec_apimachinery::object::Object;
use xebec_model::{certificate_signing_request, ingress, job, namespace, pod};

use crate::field_set::FieldSet;
use crate::managed_fields::{Operation, Owners};
use crate::merge_schema::MergeSchema;
use crate::typed_value::TypedValue;

/// By kind, the fields in which the server adds something to a new object only.
const GENERATED_FIELDS: &[(&str, &[&str])] = &[
    ("CertificateSigningRequest", certificate_signing_request::SPEC.path()),
    ("Ingress", ingress::spec::INGRESS_CLASS_NAME.path()),
    ("Job", job::spec::SELECTOR.path()),
    ("Job", job::spec::TEMPLATE.path()),
    ("Namespace", namespace::SPEC.path()),
    ("Pod", pod::SPEC.path()),
];

/// Whether such a release created the object, and nobody has applied to it since. Today the creator
/// owns a field such as `spec` together with its content, which those releases never recorded.
pub(super) fn are_in(owners: &Owners) -> bool {
    let owns_parent = |fields: &FieldSet| fields.is_member && !fields.children.is_empty();
    owners.iter().filter(|(manager, _)| manager.subresource.is_empty()).all(|(manager, owned)| {
        manager.operation != Operation::Apply && !owned.fields.children.values().any(owns_parent)
    })
}

pub(super) fn upgrade(schema: &MergeSchema, object: &Object, owners: &mut Owners) {
    let mut generated = FieldSet::default();
    let mut all_owned = FieldSet::default();
    for (_, path) in GENERATED_FIELDS.iter().filter(|(kind, _)| *kind == object.kind()) {
        generated.insert(path);
    }
    for owned in owners.values() {
        all_owned.add(owned.fields.clone());
    }
    let mut unowned = TypedValue::new(schema, object).all_paths();
    unowned.remove(&all_owned);
    for owned in owners.values_mut().filter(|owned| owned.version == object.api_version()) {
        adopt_items(&mut owned.fields, &mut unowned);
        owned.fields.remove_subtrees(&generated);
    }
}

/// Gives the owner of a whole list what nobody owns in it.
fn adopt_items(fields: &mut FieldSet, unowned: &mut FieldSet) {
    let is_list = unowned.children.keys().next().is_some_and(|step| !step.starts_with("f:"));
    if is_list && *fields == FieldSet::MEMBER {
        return fields.add(std::mem::take(unowned));
    }
    for (step, child) in &mut fields.children {
        if let Some(unowned) = unowned.children.get_mut(step) {
            adopt_items(child, unowned);
        }
    }
}
