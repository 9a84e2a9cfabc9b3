//! Namespaces.

use expect_test::expect;
use xebec_json::json;

use super::super::create_errors;

#[test]
fn pod_security_levels_are_validated() {
    let namespace = |level: &str| {
        let labels = json!({"pod-security.kubernetes.io/enforce": level});
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a", "labels": labels}})
    };
    expect![[r#"
        metadata.labels[pod-security.kubernetes.io/enforce]: Invalid value: "strict": must be one of privileged, baseline, restricted
    "#]]
    .assert_eq(&create_errors(&namespace("strict")));
    assert_eq!(create_errors(&namespace("restricted")), "");
}
