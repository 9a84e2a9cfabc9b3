//! Services.

mod update;
mod validate;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;

use crate::Validation;

/// The validation of Services.
pub(crate) struct Service;

impl Validation for Service {
    fn validate_name(&self, name: &str) -> RuleResult {
        name::dns_label(name)
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        validate::service(object)
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        update::validate(new, old)
    }
}
