//! RuntimeClasses.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_model::runtime_class;

use crate::Validation;
use crate::field_ref::{FieldRef, validate_unchanged};

/// The validation of RuntimeClasses.
pub(crate) struct RuntimeClass;

impl Validation for RuntimeClass {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::in_object(object, runtime_class::HANDLER).require(name::dns_label, &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_unchanged(new, old, &[runtime_class::HANDLER])
    }
}
