//! Whether a container restarts after it has exited. Its exit-code rules come first, then its own
//! `restartPolicy`, then the policy of its pod.

use k8s_openapi::api::core::v1::{Container, ContainerRestartRule, Pod};

use crate::pod::model::{find_container, pod_restart_policy};

/// The restart policy of a container in a pod with `pod_policy`. A plain init container (`init`) never
/// restarts after it has succeeded.
pub(crate) fn effective_restart_policy<'a>(
    container: &'a Container,
    pod_policy: &'a str,
    init: bool,
) -> &'a str {
    match container.restart_policy.as_deref().unwrap_or(pod_policy) {
        "Always" if init => "OnFailure",
        policy => policy,
    }
}

/// Whether a container with this effective `policy` restarts after this exit code.
pub(crate) fn restarts_after(container: &Container, policy: &str, code: i32) -> bool {
    matching_action(container, code).is_some() || policy == "Always" || (policy == "OnFailure" && code != 0)
}

/// The action of the first rule for this exit code. Every action restarts at least this container.
pub(super) fn matching_action(container: &Container, code: i32) -> Option<&str> {
    let mut rules = container.restart_policy_rules.iter().flatten();
    rules.find(|rule| rule_matches(rule, code)).map(|rule| rule.action.as_str())
}

fn rule_matches(rule: &ContainerRestartRule, code: i32) -> bool {
    let Some(codes) = &rule.exit_codes else { return false };
    let is_listed = codes.values.iter().flatten().any(|listed| *listed == code);
    match codes.operator.as_str() {
        "In" => is_listed,
        "NotIn" => !is_listed,
        _ => false,
    }
}

/// Whether a main container or sidecar restarts after a failure.
pub(crate) fn restarts_on_failure(pod: &Pod, container: &str) -> bool {
    let container_policy =
        find_container(pod, container).and_then(|container| container.restart_policy.as_deref());
    container_policy.unwrap_or_else(|| pod_restart_policy(pod)) != "Never"
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn container(policy: Option<&str>, rules: Value) -> Container {
        let container = json!({"name": "a", "restartPolicy": policy, "restartPolicyRules": rules});
        serde_json::from_value(container).expect("a container")
    }

    #[test]
    fn container_policy_overrides_pod_policy() {
        let policy = |container_policy, pod, init| {
            effective_restart_policy(&container(container_policy, json!([])), pod, init).to_owned()
        };
        assert_eq!(policy(None, "Never", false), "Never");
        assert_eq!(policy(Some("Always"), "Never", false), "Always");
        assert_eq!(policy(Some("Never"), "Always", true), "Never");
        assert_eq!(policy(None, "Always", true), "OnFailure");
    }

    #[test]
    fn exit_code_rules_override_the_policy() {
        let rule = |operator: &str, values: &[i32]| json!([{"action": "Restart", "exitCodes": {"operator": operator, "values": values}}]);
        let restarts = |rules: Value, policy: &str| {
            let container = container(Some(policy), rules);
            [0, 1, 42].map(|code| restarts_after(&container, policy, code))
        };
        assert_eq!(restarts(json!([]), "Never"), [false, false, false]);
        assert_eq!(restarts(json!([]), "OnFailure"), [false, true, true]);
        assert_eq!(restarts(rule("In", &[42]), "Never"), [false, false, true]);
        assert_eq!(restarts(rule("NotIn", &[0, 1]), "Never"), [false, false, true]);
        assert_eq!(restarts(rule("In", &[0]), "OnFailure"), [true, true, true]);
    }
}
