//! Validates the bindings of admission policies.

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;

use super::match_rules::{ALL_OPERATIONS, MUTATING_OPERATIONS, validate_match_resources, validate_unique};
use crate::field_ref::FieldRef;
use crate::strategy::pod_template::validate_label_selector;

pub(super) fn validate_validating(binding: &Object) -> Vec<FieldError> {
    let spec = FieldRef::field(binding, "spec");
    let mut errors = validate_shared_fields(&spec, ALL_OPERATIONS);
    let list = spec.key("validationActions");
    let actions = list.elements();
    actions.iter().for_each(|action| action.require_one_of(&["Audit", "Deny", "Warn"], &mut errors));
    let has = |name: &str| actions.iter().any(|action| action.text() == name);
    if actions.is_empty() {
        errors.push(list.required("at least one validation action is required"));
    } else if has("Deny") && has("Warn") {
        errors.push(list.invalid("must not contain both Deny and Warn"));
    }
    validate_unique(actions, &mut errors);
    errors
}

pub(super) fn validate_mutating(binding: &Object) -> Vec<FieldError> {
    validate_shared_fields(&FieldRef::field(binding, "spec"), MUTATING_OPERATIONS)
}

fn validate_shared_fields(spec: &FieldRef<'_>, operations: &[&str]) -> Vec<FieldError> {
    let mut errors = Vec::new();
    spec.key("policyName").require(name::dns_subdomain, &mut errors);
    validate_match_resources(&spec.key("matchResources"), operations, &mut errors);
    if spec.key("paramRef").is_set() {
        validate_param_ref(&spec.key("paramRef"), &mut errors);
    }
    errors
}

fn validate_param_ref(reference: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let (name, selector) = (reference.key("name"), reference.key("selector"));
    match (name.is_empty(), selector.is_set()) {
        (false, false) => name.validate(name::path_segment, errors),
        (false, true) => errors.push(name.forbidden("name and selector are mutually exclusive")),
        (true, true) => validate_label_selector(&selector, errors),
        (true, false) => errors.push(reference.required("one of name or selector must be specified")),
    }
    reference.key("parameterNotFoundAction").require_one_of(&["Deny", "Allow"], errors);
}
