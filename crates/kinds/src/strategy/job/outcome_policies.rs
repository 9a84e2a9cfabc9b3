//! Validates a Job's `podFailurePolicy` and `successPolicy`.

use std::collections::BTreeSet;

use xebec_api::error::FieldError;
use xebec_api::name;

use crate::batch::IndexSet;
use crate::field_ref::FieldRef;

const MAX_RULES: usize = 20;
const MAX_CONDITION_PATTERNS: usize = 20;
const MAX_EXIT_CODES: usize = 255;
const MAX_INDEX_LIST_BYTES: usize = 64 * 1024;

pub(super) fn validate_failure_policy(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let (rules, pod) = (spec.key("podFailurePolicy").key("rules"), spec.key("template").key("spec"));
    rules.validate_max_items(MAX_RULES, errors);
    for rule in rules.elements().iter().take(MAX_RULES) {
        let action = rule.key("action");
        action.require_one_of(&["Count", "FailIndex", "FailJob", "Ignore"], errors);
        if action.text() == "FailIndex" && !spec.key("backoffLimitPerIndex").is_set() {
            errors.push(action.invalid("requires the backoffLimitPerIndex to be set"));
        }
        let (codes, patterns) = (rule.key("onExitCodes"), rule.key("onPodConditions"));
        match (codes.is_set(), !patterns.is_empty()) {
            (true, false) => validate_exit_codes(&codes, &pod, errors),
            (false, true) => validate_patterns(&patterns, errors),
            (true, true) => {
                errors.push(rule.invalid("specifying both OnExitCodes and OnPodConditions is not supported"))
            }
            (false, false) => {
                errors.push(rule.invalid("specifying one of OnExitCodes and OnPodConditions is required"))
            }
        }
    }
    spec.key("podReplacementPolicy").validate_one_of(&["Failed"], errors);
    if pod.text_of("restartPolicy") == "OnFailure" {
        let why = "only \"Never\" is supported when podFailurePolicy is specified";
        errors.push(pod.key("restartPolicy").invalid(why));
    }
}

fn validate_patterns(patterns: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    patterns.validate_max_items(MAX_CONDITION_PATTERNS, errors);
    for pattern in patterns.elements() {
        pattern.key("type").require(name::qualified, errors);
        pattern.key("status").require_one_of(&["False", "True", "Unknown"], errors);
    }
}

fn validate_exit_codes(requirement: &FieldRef<'_>, pod: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    requirement.key("operator").require_one_of(&["In", "NotIn"], errors);
    let (name, values) = (requirement.key("containerName"), requirement.key("values"));
    let mut containers = pod.items("containers").into_iter().chain(pod.items("initContainers"));
    if name.is_set() && !containers.any(|container| container.text_of("name") == name.text()) {
        errors.push(name.invalid("must be one of the container or initContainer names in the pod template"));
    }
    if values.is_empty() {
        errors.push(values.invalid("at least one value is required"));
    }
    values.validate_max_items(MAX_EXIT_CODES, errors);
    let (codes, mut seen) = (values.elements(), BTreeSet::new());
    for code in codes.iter().take(MAX_EXIT_CODES) {
        if code.int() == Some(0) && requirement.text_of("operator") == "In" {
            errors.push(code.invalid("must not be 0 for the In operator"));
        }
        if !seen.insert(code.int()) {
            errors.push(code.duplicate());
        }
    }
    if !codes.is_sorted_by_key(FieldRef::int) {
        errors.push(values.invalid("must be ordered"));
    }
}

pub(super) fn validate_success_policy(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let policy = spec.key("successPolicy");
    let Some(completions) = spec.key("completions").int().filter(|_| policy.is_set()) else { return };
    let rules = policy.key("rules");
    if rules.is_empty() {
        errors
            .push(rules.required("at least one rule must be specified when the successPolicy is specified"));
    }
    rules.validate_max_items(MAX_RULES, errors);
    for rule in rules.elements().iter().take(MAX_RULES) {
        rule.key("succeededCount").validate_not_negative(errors);
        errors.extend(check_success_rule(rule, completions).err());
    }
}

fn check_success_rule(rule: &FieldRef<'_>, completions: i64) -> Result<(), FieldError> {
    let (indexes, count) = (rule.key("succeededIndexes"), rule.key("succeededCount"));
    if indexes.text().len() > MAX_INDEX_LIST_BYTES {
        return Err(indexes.too_long(MAX_INDEX_LIST_BYTES));
    }
    let (max, counted) = if indexes.is_set() {
        let set = IndexSet::parse(indexes.text(), completions)
            .map_err(|error| indexes.invalid(&format!("error parsing succeededIndexes: {error}")))?;
        (set.count(), "indexes in the specified succeededIndexes field")
    } else if count.is_set() {
        (completions, "specified completions")
    } else {
        return Err(rule.required("at least one of succeededCount or succeededIndexes must be specified"));
    };
    if count.int() > Some(max) {
        return Err(count.invalid(&format!("must be less than or equal to {max} (the number of {counted})")));
    }
    Ok(())
}
