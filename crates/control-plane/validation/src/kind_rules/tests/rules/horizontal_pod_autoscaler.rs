//! HorizontalPodAutoscalers.

use expect_test::expect;
use xebec_json::json;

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
        spec.scaleTargetRef.apiVersion: Invalid value: "": apiVersion must specify API group, such as apps/v1
        spec.maxReplicas: Invalid value: 2: must be greater than or equal to `minReplicas`
    "#]]
    .assert_eq(&create_errors(&autoscaler));
}

#[test]
fn metrics_and_behavior() {
    let spec = json!({"minReplicas": 0, "maxReplicas": 2, "scaleTargetRef": {"kind": "Deployment", "name": "web"},
        "metrics": [
            {"type": "Pods", "pods": {"metric": {"name": "../x"}, "target": {"type": "Value", "value": "1"}}},
            {"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 0}}},
            {"type": "ContainerResource", "resource": {}}],
        "behavior": {"scaleDown": {"stabilizationWindowSeconds": 3601, "tolerance": "-1",
            "policies": [{"type": "Nodes", "value": 0, "periodSeconds": 1801}]}}});
    let autoscaler = manifest("autoscaling/v2", "HorizontalPodAutoscaler", json!({"spec": spec}));
    expect![[r#"
        spec.scaleTargetRef.apiVersion: Invalid value: "": apiVersion must specify API group, such as apps/v1
        spec.metrics[0].pods.metric.name: Invalid value: "../x": may not contain '/'
        spec.metrics[0].pods.target: Required value: must set averageValue
        spec.metrics[1].resource.target.averageUtilization: Invalid value: 0: must be positive
        spec.metrics[2].containerResource: Required value: must populate information for the given metric source
        spec.metrics[2].resource: Forbidden: must populate the given metric source only
        spec.metrics: Forbidden: must specify at least one Object or External metric to support scaling to zero replicas
        spec.behavior.scaleDown.stabilizationWindowSeconds: Invalid value: 3601: must be less than or equal to 3600
        spec.behavior.scaleDown.tolerance: Invalid value: "-1": must be greater than or equal to 0
        spec.behavior.scaleDown.policies[0].type: Unsupported value: "Nodes": supported values: "Percent", "Pods"
        spec.behavior.scaleDown.policies[0].value: Invalid value: 0: must be greater than or equal to 1
        spec.behavior.scaleDown.policies[0].periodSeconds: Invalid value: 1801: must be less than or equal to 1800
    "#]].assert_eq(&create_errors(&autoscaler));
}
