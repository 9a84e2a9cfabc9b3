//! PodDisruptionBudgets.

use expect_test::expect;
use xebec_json::json;

use super::super::create_errors;
use super::manifest;

#[test]
fn budgets_have_one_number_or_percentage() {
    let budget = |spec| manifest("policy/v1", "PodDisruptionBudget", json!({"spec": spec}));
    let invalid = json!({"minAvailable": "101%", "maxUnavailable": -1, "unhealthyPodEvictionPolicy": "Maybe",
        "selector": {"matchExpressions": [{"key": "a", "operator": "Near"}]}});
    expect![[r#"
        spec: Invalid value: {"maxUnavailable":-1,"minAvailable":"101%","selector":{"matchExpressions":[{"key":"a","operator":"Near"}]},"unhealthyPodEvictionPolicy":"Maybe"}: minAvailable and maxUnavailable cannot be both set
        spec.minAvailable: Invalid value: "101%": must not be greater than 100%
        spec.maxUnavailable: Invalid value: -1: must be greater than or equal to 0
        spec.selector.matchExpressions[0].operator: Unsupported value: "Near": supported values: "In", "NotIn", "Exists", "DoesNotExist"
        spec.unhealthyPodEvictionPolicy: Unsupported value: "Maybe": supported values: "AlwaysAllow", "IfHealthyBudget"
    "#]]
    .assert_eq(&create_errors(&budget(invalid)));
    assert_eq!(create_errors(&budget(json!({"maxUnavailable": "25%", "selector": {}}))), "");
}
