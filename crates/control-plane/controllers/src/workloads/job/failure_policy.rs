//! Applies a Job's `podFailurePolicy` to a failed pod. The first rule that matches decides.

use xebec_apimachinery::object::Object;
use xebec_messages::failure_policy::{matched_condition, matched_exit_code};
use xebec_model::job::spec;
use xebec_model::{
    ConditionStatus, PodFailureAction, PodFailurePolicyRule, condition, container_status, pod,
    pod_failure_policy_on_pod_conditions_pattern as pattern, pod_failure_policy_rule as rule,
};

/// The effect of a pod's failure.
#[derive(PartialEq, Eq)]
pub(super) enum FailureAction {
    Count,
    Ignore,
    FailIndex,
    FailJob { message: String },
}

pub(super) fn find_action(job: &Object, pod: &Object) -> FailureAction {
    let action = spec::pod_failure_policy::RULES.get(job).enumerate().find_map(|(position, rule)| {
        let cause = match_exit_code(rule, pod).or_else(|| match_condition(rule, pod))?;
        Some(match rule::ACTION.find(rule)? {
            PodFailureAction::Count => FailureAction::Count,
            PodFailureAction::Ignore => FailureAction::Ignore,
            PodFailureAction::FailIndex => FailureAction::FailIndex,
            PodFailureAction::FailJob => FailureAction::FailJob {
                message: format!("{cause} matching FailJob rule at index {position}"),
            },
        })
    });
    action.unwrap_or(FailureAction::Count)
}

fn match_exit_code(rule: &PodFailurePolicyRule, pod: &Object) -> Option<String> {
    pod::regular_container_statuses(pod).find_map(|status| {
        let name = container_status::NAME.get(status);
        let code = container_status::state::terminated::EXIT_CODE.get(status);
        let operator = if rule::on_exit_codes::VALUES.get(rule).contains(code) { "In" } else { "NotIn" };
        let matches = code != 0
            && rule::on_exit_codes::OPERATOR.get(rule) == operator
            && rule::on_exit_codes::CONTAINER_NAME.find(rule).is_none_or(|only| only == name);
        matches.then(|| matched_exit_code(pod, name, code))
    })
}

fn match_condition(rule: &PodFailurePolicyRule, pod: &Object) -> Option<String> {
    rule::ON_POD_CONDITIONS.get(rule).find_map(|pattern| {
        let kind = pattern::TYPE.get(pattern);
        // An earlier release did not set this default.
        let status = pattern::STATUS.non_empty(pattern).unwrap_or(ConditionStatus::True.as_str());
        (condition::STATUS.text(condition::get(pod, kind)) == status).then(|| matched_condition(pod, kind))
    })
}
