//! Tests for autoscalers that fail or are held back.

use expect_test::{Expect, expect};
use xebec_json::json;

use super::Situation;

fn check([kind, status, reason, message]: [&str; 4], expected: &Expect) {
    let conditions = json!([{"type": kind, "status": status, "reason": reason, "message": message},
        {"type": "AbleToScale", "status": "True", "reason": "ReadyForNewScale"}]);
    let autoscaler = json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"scaleTargetRef": {"kind": "Deployment", "name": "web"}},
        "status": {"desiredReplicas": 4, "conditions": conditions}});
    Situation::default().with(autoscaler).check("HorizontalPodAutoscaler/web", expected);
}

#[test]
fn failing_autoscalers() {
    let missing =
        "the HPA controller was unable to get the target's current scale: deployments.apps \"web\" not found";
    check(
        ["AbleToScale", "False", "FailedGetScale", missing],
        &expect![[
            r#"HorizontalPodAutoscaler web does not scale Deployment web: deployments.apps "web" not found; create the target, or correct spec.scaleTargetRef."#
        ]],
    );
    let request = "the HPA was unable to compute the replica count: missing request for cpu in container a of Pod web-1";
    check(
        ["ScalingActive", "False", "FailedGetResourceMetric", request],
        &expect![
            "HorizontalPodAutoscaler web does not scale Deployment web: missing request for cpu in container a of Pod web-1; add this request to the target's pod template."
        ],
    );
    let unmeasured = "unable to get metric cpu: no metrics returned from metrics.k8s.io";
    check(
        ["ScalingActive", "False", "FailedGetResourceMetric", unmeasured],
        &expect![
            "HorizontalPodAutoscaler web does not scale Deployment web: unable to get metric cpu: no metrics returned from metrics.k8s.io; if this lasts more than a minute, check its pods with `xctl why deployment/web`."
        ],
    );
    let zero = "scaling is disabled since the replica count of the target is zero";
    check(
        ["ScalingActive", "False", "ScalingDisabled", zero],
        &expect![
            "HorizontalPodAutoscaler web does not scale Deployment web: scaling is disabled since the replica count of the target is zero; run `xctl scale deployment/web --replicas 1` to switch it on."
        ],
    );
}

#[test]
fn limited_autoscalers() {
    check(
        ["ScalingLimited", "True", "TooManyReplicas", ""],
        &expect![
            "HorizontalPodAutoscaler web holds Deployment web at 4 replicas, although its metrics ask for more; raise its maxReplicas."
        ],
    );
    check(
        ["AbleToScale", "True", "ScaleDownStabilized", ""],
        &expect![
            "(healthy) HorizontalPodAutoscaler web is healthy: it holds Deployment web at 4 replicas, because the load has fallen only within its stabilization window."
        ],
    );
}
