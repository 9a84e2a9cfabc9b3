//! HorizontalPodAutoscalers.

use expect_test::expect;
use serde_json::json;

use super::super::create_errors;
use super::manifest;

#[test]
fn horizontal_pod_autoscalers() {
    let autoscaler = manifest(
        "autoscaling/v2",
        "HorizontalPodAutoscaler",
        json!({"spec": {"minReplicas": 3, "maxReplicas": 2,
        "scaleTargetRef": {"kind": "Deployment", "name": ""}}}),
    );
    expect![[r#"
        spec.scaleTargetRef.name: Required value
        spec.maxReplicas: Invalid value: 2: must be greater than or equal to `minReplicas`
    "#]]
    .assert_eq(&create_errors(&autoscaler));
}
