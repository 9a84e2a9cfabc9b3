//! FlowSchemas and PriorityLevelConfigurations.

mod spec_rules;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;

use crate::Validation;

/// The validation of FlowSchemas.
pub(crate) struct FlowSchema;

impl Validation for FlowSchema {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        spec_rules::validate_schema(object)
    }
}

/// The validation of PriorityLevelConfigurations.
pub(crate) struct PriorityLevelConfiguration;

impl Validation for PriorityLevelConfiguration {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        spec_rules::validate_level(object)
    }
}
