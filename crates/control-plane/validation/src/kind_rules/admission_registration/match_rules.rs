//! Validates the fields that select requests: rules, selectors and the names of match conditions.

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_model::field::{List, Text};
use xebec_model::{
    MatchCondition, MatchResources, RuleWithOperations, match_condition, match_resources,
    rule_with_operations as rule,
};

use crate::field_ref::FieldRef;
use crate::kind_rules::pod_template::validate_label_selector;

pub(super) const ALL_OPERATIONS: &[&str] = &["*", "CONNECT", "CREATE", "DELETE", "UPDATE"];
/// A delete has no object that a policy could change.
pub(super) const MUTATING_OPERATIONS: &[&str] = &["*", "CONNECT", "CREATE", "UPDATE"];

const MAX_MATCH_CONDITIONS: usize = 64;

/// Validates the `matchConstraints` of a policy or the `matchResources` of a binding.
pub(super) fn validate_match_resources(
    resources: &FieldRef<'_, MatchResources>,
    operations: &[&str],
    errors: &mut Vec<FieldError>,
) {
    validate_selectors(resources, errors);
    for (field, operations) in [
        (match_resources::RESOURCE_RULES, operations),
        (match_resources::EXCLUDE_RESOURCE_RULES, ALL_OPERATIONS),
    ] {
        for rule in resources.items(field) {
            let names = rule.items(rule::RESOURCE_NAMES);
            names.iter().for_each(|name| name.validate_unless_empty(name::path_segment, errors));
            validate_unique(names, errors);
            validate_rule(&rule, operations, errors);
        }
    }
}

pub(super) fn validate_selectors(parent: &FieldRef<'_, MatchResources>, errors: &mut Vec<FieldError>) {
    parent.at(match_resources::MATCH_POLICY).validate_choice(errors);
    validate_label_selector(&parent.at(match_resources::NAMESPACE_SELECTOR), errors);
    validate_label_selector(&parent.at(match_resources::OBJECT_SELECTOR), errors);
}

pub(super) fn validate_rule(
    rule: &FieldRef<'_, RuleWithOperations>,
    operations: &[&str],
    errors: &mut Vec<FieldError>,
) {
    for (field, wildcard, noun) in [
        (rule::OPERATIONS, "*", "operations"),
        (rule::API_GROUPS, "*", "API groups"),
        (rule::API_VERSIONS, "*", "API versions"),
        (rule::RESOURCES, "*/*", "resources"),
    ] {
        let list = rule.at(field);
        let items = rule.items(field);
        if items.is_empty() {
            errors.push(list.required(""));
        } else if items.len() > 1 && items.iter().any(|item| item.text() == wildcard) {
            errors.push(list.invalid(&format!("if '{wildcard}' is present, must not specify other {noun}")));
        }
    }
    rule.items(rule::OPERATIONS).iter().for_each(|operation| operation.require_one_of(operations, errors));
    let names = rule.items(rule::API_VERSIONS).into_iter().chain(rule.items(rule::RESOURCES));
    errors.extend(names.filter(FieldRef::is_empty).map(|name| name.required("")));
    validate_overlaps(&rule.at(rule::RESOURCES), errors);
    rule.at(rule::SCOPE).validate_one_of(&["*", "Cluster", "Namespaced"], errors);
}

/// Rejects a resource that an earlier wildcard covers.
fn validate_overlaps(resources: &FieldRef<'_, List<Text>>, errors: &mut Vec<FieldError>) {
    let mut earlier = BTreeSet::new();
    for item in resources.elements() {
        let text = item.text();
        let wildcards = match text.split_once('/') {
            Some((resource, subresource)) => vec![format!("{resource}/*"), format!("*/{subresource}")],
            None if text == "*" => Vec::new(),
            None => vec!["*".to_owned()],
        };
        if let Some(wildcard) = wildcards.iter().find(|wildcard| earlier.contains(wildcard.as_str())) {
            errors.push(item.invalid(&format!("if '{wildcard}' is present, must not specify {text}")));
        }
        earlier.insert(text);
    }
}

pub(super) fn validate_match_conditions(
    list: &FieldRef<'_, List<MatchCondition>>,
    errors: &mut Vec<FieldError>,
) {
    list.validate_max_items(MAX_MATCH_CONDITIONS, errors);
    let conditions = list.elements();
    conditions
        .iter()
        .for_each(|condition| condition.at(match_condition::NAME).require(name::qualified, errors));
    validate_unique(conditions.iter().map(|condition| condition.at(match_condition::NAME)), errors);
}

pub(super) fn validate_unique<'a>(
    names: impl IntoIterator<Item = FieldRef<'a, Text>>,
    errors: &mut Vec<FieldError>,
) {
    let mut seen = BTreeSet::new();
    let repeated = names.into_iter().filter(|name| !name.is_empty() && !seen.insert(name.text()));
    errors.extend(repeated.map(|name| name.duplicate()));
}
