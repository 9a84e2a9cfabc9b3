//! ControllerRevisions.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::controller_revision;

use crate::Validation;
use crate::field_ref::{FieldRef, validate_unchanged};

/// The validation of ControllerRevisions.
pub(crate) struct ControllerRevision;

impl Validation for ControllerRevision {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let data = FieldRef::in_object(object, controller_revision::DATA);
        if !data.is_set() {
            errors.push(data.required(""));
        }
        FieldRef::in_object(object, controller_revision::REVISION).validate_not_negative(&mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_unchanged(new, old, &[controller_revision::DATA])
    }
}
