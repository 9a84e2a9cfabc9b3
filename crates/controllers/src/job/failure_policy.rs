//! Applies a Job's `podFailurePolicy` to a failed pod. The first rule that matches decides.

use serde_json::Value;
use xebec_api::object::Object;

use crate::fields::{container, job};
use crate::{conditions, pods};

/// The effect of a pod's failure.
#[derive(PartialEq, Eq)]
pub(super) enum FailureAction {
    Count,
    Ignore,
    FailIndex,
    FailJob { message: String },
}

pub(super) fn find_action(job: &Object, pod: &Object) -> FailureAction {
    let action = job::FAILURE_RULES.get(job).iter().enumerate().find_map(|(position, rule)| {
        let cause = match_exit_code(rule, pod).or_else(|| match_condition(rule, pod))?;
        match job::RULE_ACTION.get(rule) {
            "Count" => Some(FailureAction::Count),
            "Ignore" => Some(FailureAction::Ignore),
            "FailIndex" => Some(FailureAction::FailIndex),
            "FailJob" => Some(FailureAction::FailJob {
                message: format!("{cause} matching FailJob rule at index {position}"),
            }),
            _ => None,
        }
    });
    action.unwrap_or(FailureAction::Count)
}

fn match_exit_code(rule: &Value, pod: &Object) -> Option<String> {
    pods::container_statuses(pod).find_map(|status| {
        let (name, code) = (container::STATUS_NAME.get(status), container::EXIT_CODE.get(status));
        let operator = if job::RULE_EXIT_CODES.contains(rule, code) { "In" } else { "NotIn" };
        let matches = code != 0
            && job::RULE_OPERATOR.get(rule) == operator
            && job::RULE_CONTAINER.find(rule).is_none_or(|only| only == name);
        matches.then(|| {
            format!(
                "Container {name} for pod {}/{} failed with exit code {code}",
                pod.namespace(),
                pod.name()
            )
        })
    })
}

fn match_condition(rule: &Value, pod: &Object) -> Option<String> {
    job::RULE_PATTERNS.get(rule).iter().find_map(|pattern| {
        let kind = job::PATTERN_TYPE.get(pattern);
        // An earlier release did not set this default.
        let status = job::PATTERN_STATUS.find(pattern).filter(|status| !status.is_empty()).unwrap_or("True");
        (conditions::status(pod, kind) == Some(status))
            .then(|| format!("Pod {}/{} has condition {kind}", pod.namespace(), pod.name()))
    })
}
