//! Validates the bindings of admission policies.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_model::{
    ParamRef, admission_policy_binding, admission_policy_binding_spec as spec, param_ref,
    validating_admission_policy_binding,
};

use super::match_rules::{ALL_OPERATIONS, MUTATING_OPERATIONS, validate_match_resources, validate_unique};
use crate::field_ref::FieldRef;
use crate::kind_rules::pod_template::validate_label_selector;

pub(super) fn validate_validating(binding: &Object) -> Vec<FieldError> {
    let mut errors = validate_shared_fields(binding, ALL_OPERATIONS);
    let list = FieldRef::in_object(binding, validating_admission_policy_binding::spec::VALIDATION_ACTIONS);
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
    validate_shared_fields(binding, MUTATING_OPERATIONS)
}

fn validate_shared_fields(binding: &Object, operations: &[&str]) -> Vec<FieldError> {
    let spec = FieldRef::in_object(binding, admission_policy_binding::SPEC);
    let mut errors = Vec::new();
    spec.at(spec::POLICY_NAME).require(name::dns_subdomain, &mut errors);
    validate_match_resources(&spec.at(spec::MATCH_RESOURCES), operations, &mut errors);
    if spec.has(spec::PARAM_REF) {
        validate_param_ref(&spec.at(spec::PARAM_REF), &mut errors);
    }
    errors
}

fn validate_param_ref(reference: &FieldRef<'_, ParamRef>, errors: &mut Vec<FieldError>) {
    let name = reference.at(param_ref::NAME);
    let selector = reference.at(param_ref::SELECTOR);
    match (name.is_empty(), selector.is_set()) {
        (false, false) => name.validate(name::path_segment, errors),
        (false, true) => errors.push(name.forbidden("name and selector are mutually exclusive")),
        (true, true) => validate_label_selector(&selector, errors),
        (true, false) => errors.push(reference.required("one of name or selector must be specified")),
    }
    reference.at(param_ref::PARAMETER_NOT_FOUND_ACTION).require_one_of(&["Deny", "Allow"], errors);
}
