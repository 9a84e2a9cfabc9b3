//! Ingresses.

mod validate;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;

use crate::Validation;

/// The validation of Ingresses.
pub(crate) struct Ingress;

impl Validation for Ingress {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        validate::ingress(object)
    }

    fn validate_create(&self, object: &Object) -> Vec<FieldError> {
        validate::class_annotation(object)
    }
}
