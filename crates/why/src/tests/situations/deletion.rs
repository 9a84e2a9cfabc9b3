//! Tests for delayed deletions: finalizers, namespaces, claims in use, disruption budgets.

use expect_test::expect;
use serde_json::{Value, json};

use super::super::{Situation, node};
use super::{deployed, ready};

fn deleted(kind: &str, name: &str, namespace: &str, finalizer: &str) -> Value {
    json!({"kind": kind, "metadata": {"name": name, "namespace": namespace, "deletionTimestamp": "2026-11-24T10:05:00Z",
        "finalizers": [finalizer]}})
}

#[test]
fn namespace_blocked_by_a_finalizer() {
    let namespace = json!({"kind": "Namespace", "metadata": {"name": "old", "deletionTimestamp": "2026-11-24T10:05:00Z"}});
    Situation::default()
        .with(namespace)
        .with(deleted("ConfigMap", "kept", "old", "example.com/keep"))
        .check("Namespace/old", &expect![[r#"ConfigMap kept was deleted 5m ago and is held by the finalizer example.com/keep, until the controller that set it takes it away; see that this controller runs. So Namespace old has been terminating for 5m, and goes when what is in it has gone (configmaps kept). If that controller is gone for good, `xctl patch configmap kept --type merge -p '{"metadata":{"finalizers":null}}' -n old` lets ConfigMap kept go."#]])
        .check("ConfigMap/kept", &expect![[r#"ConfigMap kept was deleted 5m ago and is held by the finalizer example.com/keep, until the controller that set it takes it away; see that this controller runs. If that controller is gone for good, `xctl patch configmap kept --type merge -p '{"metadata":{"finalizers":null}}' -n old` lets ConfigMap kept go."#]]);
}

#[test]
fn claim_in_use() {
    let mut pod = ready("web-a");
    pod["spec"]["volumes"] = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    deployed(pod)
        .with(deleted("PersistentVolumeClaim", "data", "default", "kubernetes.io/pvc-protection"))
        .check("PersistentVolumeClaim/data", &expect!["PersistentVolumeClaim data was deleted 5m ago and stays while the pod web-a uses it; end what uses it, if the data may go."]);
}

#[test]
fn pod_within_its_grace_period() {
    let mut pod = ready("web-a");
    pod["metadata"]["deletionTimestamp"] = "2026-11-24T10:10:20Z".into();
    pod["metadata"]["deletionGracePeriodSeconds"] = 30.into();
    deployed(pod)
        .check("Pod/web-a", &expect!["Pod web-a was deleted 10s ago, and its containers have 20s left of the 30s that they may take to end; wait for that, or have the container end on SIGTERM if it always takes so long."]);
}

fn budget(healthy: i64, expected: i64) -> Value {
    json!({"kind": "PodDisruptionBudget", "metadata": {"name": "web", "namespace": "default"},
        "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}},
        "status": {"disruptionsAllowed": (healthy - 1).max(0), "currentHealthy": healthy, "desiredHealthy": 1,
            "expectedPods": expected}})
}

#[test]
fn disruption_budget_without_allowed_disruptions() {
    deployed(ready("web-a")).with(budget(1, 1))
        .check("PodDisruptionBudget/web", &expect!["PodDisruptionBudget web lets no pod be evicted: it wants 1 healthy pod, and has 1 of 1; lower its minAvailable, or have more replicas, so that one of them may go. Until then a drain of their nodes waits."]);
    deployed(ready("web-a")).with(budget(2, 2)).check(
        "PodDisruptionBudget/web",
        &expect![
            "(well) PodDisruptionBudget web is well: 2 of its 2 pods are healthy, and 1 may be evicted now."
        ],
    );
    Situation::default()
        .with(node("n1", "2", "4Gi"))
        .with(budget(0, 0))
        .check("PodDisruptionBudget/web", &expect!["PodDisruptionBudget web covers no pods: its selector matches none; correct its spec.selector to labels that pods have."]);
}
