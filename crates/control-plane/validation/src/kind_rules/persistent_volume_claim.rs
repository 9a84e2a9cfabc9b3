//! PersistentVolumeClaims.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::field::{Choice, List};
use xebec_model::persistent_volume_claim::{self, spec, status};
use xebec_model::storage::{capacity_bytes, class_name, requested_bytes};
use xebec_model::{
    AccessMode, ClaimPhase, PersistentVolumeClaimSpec, PersistentVolumeClaimTemplate,
    persistent_volume_claim_spec, persistent_volume_claim_template,
};

use super::pod_template::validate_label_selector;
use crate::Validation;
use crate::field_ref::FieldRef;

/// The validation of PersistentVolumeClaims.
pub(crate) struct PersistentVolumeClaim;

impl Validation for PersistentVolumeClaim {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        validate_spec(&FieldRef::in_object(object, persistent_volume_claim::SPEC))
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(new, persistent_volume_claim::SPEC);
        let is_reclassified = class_name(old).is_some() && class_name(new) != class_name(old);
        if is_reclassified || immutable_part(new, old) != immutable_part(old, old) {
            let why = "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims";
            return vec![spec.forbidden(why)];
        }
        let mut errors = Vec::new();
        // An expansion that has not succeeded may be reduced.
        if requested_bytes(new) < requested_bytes(old) && requested_bytes(new) <= capacity_bytes(old) {
            let storage = spec.at(persistent_volume_claim_spec::resources::REQUESTS).key("storage");
            errors.push(storage.forbidden("field can not be less than status.capacity"));
        }
        let attributes = spec.at(persistent_volume_claim_spec::VOLUME_ATTRIBUTES_CLASS_NAME);
        let is_removed = attributes.is_empty() && !spec::VOLUME_ATTRIBUTES_CLASS_NAME.get(old).is_empty();
        if is_removed && !status::CURRENT_VOLUME_ATTRIBUTES_CLASS_NAME.get(old).is_empty() {
            errors.push(attributes.forbidden("may not be removed once the volume has a class"));
        }
        errors
    }
}

/// Validates the spec of a claim or of a claim template.
pub(super) fn validate_spec(spec: &FieldRef<'_, PersistentVolumeClaimSpec>) -> Vec<FieldError> {
    let mut errors = Vec::new();
    validate_access_modes(&spec.at(persistent_volume_claim_spec::ACCESS_MODES), &mut errors);
    spec.at(persistent_volume_claim_spec::VOLUME_MODE).validate_choice(&mut errors);
    validate_label_selector(&spec.at(persistent_volume_claim_spec::SELECTOR), &mut errors);
    validate_storage(spec, &mut errors);
    errors
}

/// Validates the claim template of an ephemeral volume.
pub(super) fn validate_template(
    template: &FieldRef<'_, PersistentVolumeClaimTemplate>,
    errors: &mut Vec<FieldError>,
) {
    if template.is_set() {
        errors.extend(validate_spec(&template.at(persistent_volume_claim_template::SPEC)));
    } else {
        errors.push(template.required(""));
    }
}

pub(super) fn validate_access_modes(modes: &FieldRef<'_, List<AccessMode>>, errors: &mut Vec<FieldError>) {
    let given = modes.elements();
    if given.is_empty() {
        errors.push(modes.required("at least 1 access mode is required"));
    }
    for mode in given.iter().filter(|mode| AccessMode::parse(mode.text()).is_none()) {
        errors.push(mode.not_supported(AccessMode::NAMES));
    }
    let is_exclusive = |mode: &FieldRef<'_, AccessMode>| mode.is(AccessMode::ReadWriteOncePod);
    if given.iter().any(is_exclusive) && !given.iter().all(is_exclusive) {
        errors.push(modes.forbidden("may not use ReadWriteOncePod with other access modes"));
    }
}

fn validate_storage(spec: &FieldRef<'_, PersistentVolumeClaimSpec>, errors: &mut Vec<FieldError>) {
    let storage = spec.get(persistent_volume_claim_spec::resources::REQUESTS).json("storage");
    let field = FieldRef::<Quantity>::new(spec.path.field(&["resources"]).entry("storage"), storage);
    if !field.value.is_string() {
        errors.push(field.required(""));
    } else if field.quantity().is_none_or(|amount| amount.is_zero() || amount.is_negative()) {
        errors.push(field.invalid("must be greater than zero"));
    }
}

/// The part of a claim's spec that may not differ from `old`. An unbound claim may get a volume, and a bound
/// claim may grow. The class is compared apart, because an annotation can name it too.
fn immutable_part(claim: &Object, old: &Object) -> PersistentVolumeClaimSpec {
    let mut fixed = persistent_volume_claim::SPEC.find(claim).cloned().unwrap_or_default();
    persistent_volume_claim_spec::STORAGE_CLASS_NAME.remove(&mut fixed);
    if spec::VOLUME_NAME.get(old).is_empty() {
        persistent_volume_claim_spec::VOLUME_NAME.remove(&mut fixed);
    }
    if status::PHASE.is(old, ClaimPhase::Bound) {
        persistent_volume_claim_spec::VOLUME_ATTRIBUTES_CLASS_NAME.remove(&mut fixed);
        persistent_volume_claim_spec::resources::REQUESTS.remove(&mut fixed);
    }
    fixed
}
