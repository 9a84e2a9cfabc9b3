//! Validates a Job's `podFailurePolicy` and `successPolicy`.

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_kinds::batch::IndexSet;
use xebec_model::field::List;
use xebec_model::{
    JobSpec, PodFailureAction, PodFailurePolicyOnExitCodesRequirement,
    PodFailurePolicyOnPodConditionsPattern, PodSpec, RestartPolicy, SuccessPolicyRule, container, job_spec,
    pod_failure_policy_rule, pod_spec, success_policy, success_policy_rule,
};
use xebec_model::{
    pod_failure_policy_on_exit_codes_requirement as exit_codes,
    pod_failure_policy_on_pod_conditions_pattern as condition_pattern,
};

use crate::field_ref::FieldRef;

const MAX_RULES: usize = 20;
const MAX_CONDITION_PATTERNS: usize = 20;
const MAX_EXIT_CODES: usize = 255;
const MAX_INDEX_LIST_BYTES: usize = 64 * 1024;

pub(super) fn validate_failure_policy(spec: &FieldRef<'_, JobSpec>, errors: &mut Vec<FieldError>) {
    let rules = spec.at(job_spec::pod_failure_policy::RULES);
    let pod = spec.at(job_spec::template::SPEC);
    rules.validate_max_items(MAX_RULES, errors);
    for rule in rules.elements().iter().take(MAX_RULES) {
        let action = rule.at(pod_failure_policy_rule::ACTION);
        action.require_choice(errors);
        if action.is(PodFailureAction::FailIndex) && !spec.has(job_spec::BACKOFF_LIMIT_PER_INDEX) {
            errors.push(action.invalid("requires the backoffLimitPerIndex to be set"));
        }
        let codes = rule.at(pod_failure_policy_rule::ON_EXIT_CODES);
        let patterns = rule.at(pod_failure_policy_rule::ON_POD_CONDITIONS);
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
    spec.at(job_spec::POD_REPLACEMENT_POLICY).validate_one_of(&["Failed"], errors);
    if pod_spec::RESTART_POLICY.is(pod.part(), RestartPolicy::OnFailure) {
        let why = "only \"Never\" is supported when podFailurePolicy is specified";
        errors.push(pod.at(pod_spec::RESTART_POLICY).invalid(why));
    }
}

fn validate_patterns(
    patterns: &FieldRef<'_, List<PodFailurePolicyOnPodConditionsPattern>>,
    errors: &mut Vec<FieldError>,
) {
    patterns.validate_max_items(MAX_CONDITION_PATTERNS, errors);
    for pattern in patterns.elements() {
        pattern.at(condition_pattern::TYPE).require(name::qualified, errors);
        pattern.at(condition_pattern::STATUS).require_one_of(&["False", "True", "Unknown"], errors);
    }
}

fn validate_exit_codes(
    requirement: &FieldRef<'_, PodFailurePolicyOnExitCodesRequirement>,
    pod: &FieldRef<'_, PodSpec>,
    errors: &mut Vec<FieldError>,
) {
    requirement.at(exit_codes::OPERATOR).require_one_of(&["In", "NotIn"], errors);
    let name = requirement.at(exit_codes::CONTAINER_NAME);
    let values = requirement.at(exit_codes::VALUES);
    let mut containers = pod.get(pod_spec::CONTAINERS).chain(pod.get(pod_spec::INIT_CONTAINERS));
    if name.is_set() && !containers.any(|container| container::NAME.get(container) == name.text()) {
        errors.push(name.invalid("must be one of the container or initContainer names in the pod template"));
    }
    if values.is_empty() {
        errors.push(values.invalid("at least one value is required"));
    }
    values.validate_max_items(MAX_EXIT_CODES, errors);
    let codes = values.elements();
    let mut seen = BTreeSet::new();
    for code in codes.iter().take(MAX_EXIT_CODES) {
        if code.int() == Some(0) && requirement.get(exit_codes::OPERATOR) == "In" {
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

pub(super) fn validate_success_policy(spec: &FieldRef<'_, JobSpec>, errors: &mut Vec<FieldError>) {
    let policy = spec.at(job_spec::SUCCESS_POLICY);
    if !policy.is_set() {
        return;
    }
    let Some(completions) = spec.at(job_spec::COMPLETIONS).int() else { return };
    let rules = policy.at(success_policy::RULES);
    rules.require_value_with(
        "at least one rule must be specified when the successPolicy is specified",
        errors,
    );
    rules.validate_max_items(MAX_RULES, errors);
    for rule in rules.elements().iter().take(MAX_RULES) {
        rule.at(success_policy_rule::SUCCEEDED_COUNT).validate_not_negative(errors);
        errors.extend(check_success_rule(rule, completions).err());
    }
}

fn check_success_rule(rule: &FieldRef<'_, SuccessPolicyRule>, completions: i64) -> Result<(), FieldError> {
    let indexes = rule.at(success_policy_rule::SUCCEEDED_INDEXES);
    let count = rule.at(success_policy_rule::SUCCEEDED_COUNT);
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
