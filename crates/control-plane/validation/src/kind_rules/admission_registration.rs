//! Webhook configurations, admission policies and policy bindings. Their expressions are not checked
//! here: the API server compiles them.

mod match_rules;
mod policies;
mod policy_bindings;
mod webhooks;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;

use crate::Validation;

/// The validation of both kinds of webhook configurations.
pub(crate) struct WebhookConfiguration;

impl Validation for WebhookConfiguration {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        webhooks::validate(object)
    }
}

/// The validation of both kinds of admission policies.
pub(crate) enum AdmissionPolicy {
    Mutating,
    Validating,
}

impl Validation for AdmissionPolicy {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        match self {
            Self::Mutating => policies::validate_mutating(object),
            Self::Validating => policies::validate_validating(object),
        }
    }
}

/// The validation of the bindings of both kinds of admission policies.
pub(crate) enum AdmissionPolicyBinding {
    Mutating,
    Validating,
}

impl Validation for AdmissionPolicyBinding {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        match self {
            Self::Mutating => policy_bindings::validate_mutating(object),
            Self::Validating => policy_bindings::validate_validating(object),
        }
    }
}
