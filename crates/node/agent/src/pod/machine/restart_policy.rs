//! Whether a container restarts after it has exited. Its exit-code rules come first, then its own
//! `restartPolicy`, then the policy of its pod.

use xebec_apimachinery::object::Object;
use xebec_model::container_restart_rule::exit_codes;
use xebec_model::{Container, ContainerRestartRule, RestartPolicy, container, container_restart_rule, pod};

/// The restart policy of a container in a pod with `pod_policy`. A plain init container (`init`) never
/// restarts after it has succeeded.
pub(crate) fn effective_restart_policy(
    container: &Container,
    pod_policy: RestartPolicy,
    init: bool,
) -> RestartPolicy {
    match container::RESTART_POLICY.find(container).unwrap_or(pod_policy) {
        RestartPolicy::Always if init => RestartPolicy::OnFailure,
        policy => policy,
    }
}

/// Whether a container with this effective `policy` restarts after this exit code.
pub(crate) fn restarts_after(container: &Container, policy: RestartPolicy, code: i32) -> bool {
    matching_action(container, code).is_some()
        || policy == RestartPolicy::Always
        || (policy == RestartPolicy::OnFailure && code != 0)
}

/// The action of the first rule for this exit code. Every action restarts at least this container.
pub(super) fn matching_action(container: &Container, code: i32) -> Option<&str> {
    let mut rules = container::RESTART_POLICY_RULES.get(container);
    rules.find(|rule| rule_matches(rule, code)).map(|rule| container_restart_rule::ACTION.get(rule))
}

fn rule_matches(rule: &ContainerRestartRule, code: i32) -> bool {
    let is_listed = exit_codes::VALUES.get(rule).contains(i64::from(code));
    match exit_codes::OPERATOR.get(rule) {
        "In" => is_listed,
        "NotIn" => !is_listed,
        _ => false,
    }
}

/// Whether a main container or sidecar restarts after a failure.
pub(crate) fn restarts_on_failure(pod: &Object, container: &str) -> bool {
    let own =
        pod::find_container(pod, container).and_then(|container| container::RESTART_POLICY.find(container));
    own.unwrap_or_else(|| pod::restart_policy(pod)) != RestartPolicy::Never
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};
    use xebec_model::RestartPolicy::{Always, Never, OnFailure};

    use super::*;

    fn container(policy: Option<RestartPolicy>, rules: Value) -> Container {
        json!({"name": "a", "restartPolicy": policy, "restartPolicyRules": rules}).into()
    }

    #[test]
    fn container_policy_overrides_pod_policy() {
        let policy = |container_policy, pod, init| {
            effective_restart_policy(&container(container_policy, json!([])), pod, init)
        };
        assert_eq!(policy(None, Never, false), Never);
        assert_eq!(policy(Some(Always), Never, false), Always);
        assert_eq!(policy(Some(Never), Always, true), Never);
        assert_eq!(policy(None, Always, true), OnFailure);
    }

    #[test]
    fn exit_code_rules_override_the_policy() {
        let rule = |operator: &str, values: &[i32]| json!([{"action": "Restart", "exitCodes": {"operator": operator, "values": values}}]);
        let restarts = |rules: Value, policy| {
            let container = container(Some(policy), rules);
            [0, 1, 42].map(|code| restarts_after(&container, policy, code))
        };
        assert_eq!(restarts(json!([]), Never), [false, false, false]);
        assert_eq!(restarts(json!([]), OnFailure), [false, true, true]);
        assert_eq!(restarts(rule("In", &[42]), Never), [false, false, true]);
        assert_eq!(restarts(rule("NotIn", &[0, 1]), Never), [false, false, true]);
        assert_eq!(restarts(rule("In", &[0]), OnFailure), [true, true, true]);
    }
}
