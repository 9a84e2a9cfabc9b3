//! Validates admission policies.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_model::field::List;
use xebec_model::mutating_admission_policy::spec as mutating;
use xebec_model::validating_admission_policy::spec as validating;
use xebec_model::{
    AuditAnnotation, Mutation, admission_policy, admission_policy_spec as spec, audit_annotation,
    match_resources, mutation, param_kind, validation, variable,
};

use super::match_rules::{
    ALL_OPERATIONS, MUTATING_OPERATIONS, validate_match_conditions, validate_match_resources, validate_unique,
};
use crate::field_ref::FieldRef;

const MAX_AUDIT_ANNOTATIONS: usize = 20;
const MAX_VALUE_EXPRESSION_BYTES: usize = 5 * 1024;
const RESERVED_WORDS: &str = "true false null in as break const continue else for function if import let \
    loop package namespace return var void while";

pub(super) fn validate_validating(policy: &Object) -> Vec<FieldError> {
    let mut errors = validate_shared_fields(policy, ALL_OPERATIONS);
    let validations = FieldRef::in_object(policy, validating::VALIDATIONS);
    let annotations = FieldRef::in_object(policy, validating::AUDIT_ANNOTATIONS);
    if validations.is_empty() && annotations.is_empty() {
        errors.push(validations.required("validations or auditAnnotations must contain at least one item"));
    }
    for validation in validations.elements() {
        validation.at(validation::MESSAGE).validate_unless_empty(single_line, &mut errors);
        let reasons = ["Forbidden", "Invalid", "RequestEntityTooLarge", "Unauthorized"];
        validation.at(validation::REASON).validate_one_of(&reasons, &mut errors);
    }
    validate_audit_annotations(policy.name(), &annotations, &mut errors);
    errors
}

pub(super) fn validate_mutating(policy: &Object) -> Vec<FieldError> {
    let mut errors = validate_shared_fields(policy, MUTATING_OPERATIONS);
    let mutations = FieldRef::in_object(policy, mutating::MUTATIONS);
    mutations.require_value_with("mutations must contain at least one item", &mut errors);
    mutations.elements().iter().for_each(|mutation| validate_mutation(mutation, &mut errors));
    FieldRef::in_object(policy, mutating::REINVOCATION_POLICY).require_choice(&mut errors);
    errors
}

fn validate_shared_fields(policy: &Object, operations: &[&str]) -> Vec<FieldError> {
    let spec = FieldRef::in_object(policy, admission_policy::SPEC);
    let mut errors = Vec::new();
    spec.at(spec::FAILURE_POLICY).validate_choice(&mut errors);
    let param_kind = spec.at(spec::PARAM_KIND);
    if param_kind.is_set() {
        param_kind.at(param_kind::API_VERSION).require(api_version, &mut errors);
        param_kind.at(param_kind::KIND).require(kind_name, &mut errors);
    }
    let constraints = spec.at(spec::MATCH_CONSTRAINTS);
    constraints.at(match_resources::RESOURCE_RULES).require_value(&mut errors);
    validate_match_resources(&constraints, operations, &mut errors);
    validate_match_conditions(&spec.at(spec::MATCH_CONDITIONS), &mut errors);
    let variables = spec.items(spec::VARIABLES);
    variables.iter().for_each(|variable| variable.at(variable::NAME).require(identifier, &mut errors));
    errors
}

fn validate_audit_annotations(
    policy: &str,
    list: &FieldRef<'_, List<AuditAnnotation>>,
    errors: &mut Vec<FieldError>,
) {
    list.validate_max_items(MAX_AUDIT_ANNOTATIONS, errors);
    let annotations = list.elements();
    for annotation in &annotations {
        let key = annotation.at(audit_annotation::KEY);
        let value = annotation.at(audit_annotation::VALUE_EXPRESSION);
        let problem = name::qualified(&format!("{policy}/{}", key.text())).err();
        errors.extend(problem.map(|detail| key.invalid(&detail)));
        if value.text().trim().len() > MAX_VALUE_EXPRESSION_BYTES {
            errors.push(value.too_long(MAX_VALUE_EXPRESSION_BYTES));
        }
    }
    validate_unique(annotations.iter().map(|annotation| annotation.at(audit_annotation::KEY)), errors);
}

fn validate_mutation(mutation: &FieldRef<'_, Mutation>, errors: &mut Vec<FieldError>) {
    let patch_type = mutation.get(mutation::PATCH_TYPE);
    let apply = mutation.at(mutation::APPLY_CONFIGURATION.untyped());
    let patch = mutation.at(mutation::JSON_PATCH.untyped());
    let (own, other) = match patch_type {
        "ApplyConfiguration" => (apply, patch),
        "JSONPatch" => (patch, apply),
        _ => {
            return errors
                .push(mutation.at(mutation::PATCH_TYPE).not_supported(&["ApplyConfiguration", "JSONPatch"]));
        }
    };
    if !own.is_set() {
        errors.push(own.required(&format!("must be specified when patchType is {patch_type}")));
    }
    if other.is_set() {
        errors.push(other.invalid(&format!("must not be specified when patchType is {patch_type}")));
    }
}

fn api_version(text: &str) -> RuleResult {
    match text.split_once('/') {
        Some((group, version)) => name::dns_subdomain(group).and(name::dns1035_label(version)),
        None => name::dns1035_label(text),
    }
}

fn kind_name(text: &str) -> RuleResult {
    name::dns1035_label(&text.to_lowercase())
        .map_err(|detail| format!("may have mixed case, but should otherwise match: {detail}"))
}

fn identifier(text: &str) -> RuleResult {
    let is_valid = text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && !text.starts_with(|c: char| c.is_ascii_digit())
        && !RESERVED_WORDS.split(' ').any(|word| word == text);
    if is_valid { Ok(()) } else { Err("must be a valid CEL identifier".into()) }
}

fn single_line(text: &str) -> RuleResult {
    match text.trim() {
        "" => Err("must be non-empty if specified".into()),
        text if text.contains(['\n', '\r']) => Err("must not contain line breaks".into()),
        _ => Ok(()),
    }
}
