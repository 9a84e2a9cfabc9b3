//! Namespaces.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_model::{namespace, object};

use crate::Validation;
use crate::admission::pod_security::{self, Level};
use crate::field_ref::FieldRef;

/// The validation of Namespaces.
pub(crate) struct Namespace;

impl Validation for Namespace {
    fn validate_name(&self, name: &str) -> RuleResult {
        name::dns_label(name)
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        for finalizer in FieldRef::in_object(object, namespace::spec::FINALIZERS).elements() {
            finalizer.require(name::qualified, &mut errors);
        }
        let labels = object::metadata::LABELS;
        for label in ["enforce", "audit", "warn"].map(pod_security::label) {
            if let Some(level) = labels.get(object).get(&label)
                && Level::parse(level).is_none()
            {
                let why =
                    format!("Invalid value: {level:?}: must be one of privileged, baseline, restricted");
                errors.push(FieldError::invalid(format!("{labels}[{label}]"), why));
            }
        }
        errors
    }
}
