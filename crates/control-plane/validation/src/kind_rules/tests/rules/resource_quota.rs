//! ResourceQuotas.

use expect_test::expect;
use xebec_json::json;

use super::super::{create_errors, update_errors};
use super::manifest;

#[test]
fn resource_quotas() {
    let quota = |spec| manifest("v1", "ResourceQuota", json!({"spec": spec}));
    let invalid = json!({"hard": {"pods": "-1", "a b": "1"}, "scopes": ["Sometimes"],
        "scopeSelector": {"matchExpressions": [{"scopeName": "PriorityClass", "operator": "Near"}]}});
    expect![[r#"
        spec.hard[a b]: Invalid value: "1": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')
        spec.hard[pods]: Invalid value: "-1": must be greater than or equal to 0
        spec.scopes[0]: Unsupported value: "Sometimes": supported values: "BestEffort", "CrossNamespacePodAffinity", "NotBestEffort", "NotTerminating", "PriorityClass", "Terminating", "VolumeAttributesClass"
        spec.scopeSelector.matchExpressions[0].operator: Unsupported value: "Near": supported values: "DoesNotExist", "Exists", "In", "NotIn"
    "#]]
    .assert_eq(&create_errors(&quota(invalid)));
    let with_scopes = |scopes| quota(json!({"hard": {"pods": "1"}, "scopes": scopes}));
    expect![[r#"
        spec.scopes: Invalid value: ["Terminating"]: field is immutable
    "#]]
    .assert_eq(&update_errors(&with_scopes(json!(["Terminating"])), &with_scopes(json!(["BestEffort"]))));
    let one = json!(["Terminating", "NotBestEffort"]);
    let other = json!(["NotBestEffort", "Terminating"]);
    assert_eq!(update_errors(&with_scopes(one), &with_scopes(other)), "");
    assert_eq!(update_errors(&with_scopes(json!([])), &quota(json!({"hard": {"pods": "2"}}))), "");
    for scope in ["VolumeAttributesClass", "CrossNamespacePodAffinity"] {
        assert_eq!(create_errors(&with_scopes(json!([scope]))), "");
    }
}
