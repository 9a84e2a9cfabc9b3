//! Tests for delayed deletions: finalizers, namespaces, claims in use, disruption budgets.

use expect_test::expect;
use xebec_json::{Value, json};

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
        .check("Namespace/old", &expect![[r#"ConfigMap kept was deleted 5m ago but is blocked by the finalizer example.com/keep, which a controller must remove; check that the finalizer's controller is running. As a result, Namespace old has been terminating for 5m and is waiting for its content to be deleted (configmaps kept). If that controller no longer exists, run `xctl patch configmap kept --type merge -p '{"metadata":{"finalizers":null}}' -n old` to release ConfigMap kept."#]])
        .check("ConfigMap/kept", &expect![[r#"ConfigMap kept was deleted 5m ago but is blocked by the finalizer example.com/keep, which a controller must remove; check that the finalizer's controller is running. If that controller no longer exists, run `xctl patch configmap kept --type merge -p '{"metadata":{"finalizers":null}}' -n old` to release ConfigMap kept."#]]);
}

#[test]
fn claim_in_use() {
    let mut pod = ready("web-a");
    pod["spec"]["volumes"] = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    deployed(pod)
        .with(deleted("PersistentVolumeClaim", "data", "default", "kubernetes.io/pvc-protection"))
        .check("PersistentVolumeClaim/data", &expect!["PersistentVolumeClaim data was deleted 5m ago but is kept while the pod web-a uses it; delete the pods that use it if the data is no longer needed."]);
}

#[test]
fn claim_of_a_sleeper() {
    let mut claim = deleted("PersistentVolumeClaim", "data", "default", "kubernetes.io/pvc-protection");
    claim["metadata"]["annotations"] = json!({"xebec.io/kept-for": "Deployment/web"});
    Situation::default().with(claim).check("PersistentVolumeClaim/data", &expect!["PersistentVolumeClaim data was deleted 5m ago but is kept for Deployment web, which sleeps or is waking; delete that workload or scale it to 0 if the data is no longer needed."]);
}

#[test]
fn pod_within_its_grace_period() {
    let mut pod = ready("web-a");
    pod["metadata"]["deletionTimestamp"] = "2026-11-24T10:10:20Z".into();
    pod["metadata"]["deletionGracePeriodSeconds"] = 30.into();
    deployed(pod)
        .check("Pod/web-a", &expect!["Pod web-a was deleted 10s ago, and its containers have 20s left of their 30s grace period; wait for them to stop, or make them exit on SIGTERM if they always take this long."]);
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
        .check("PodDisruptionBudget/web", &expect!["PodDisruptionBudget web allows no evictions: it requires 1 healthy pod and has 1 of 1; lower its minAvailable or add replicas, so that a pod can be evicted. Until then, it blocks draining the nodes of these pods."]);
    deployed(ready("web-a")).with(budget(2, 2)).check(
        "PodDisruptionBudget/web",
        &expect!["(healthy) PodDisruptionBudget web is healthy: 2 of its 2 pods are healthy, and 1 may be evicted now."],
    );
    Situation::default()
        .with(node("n1", "2", "4Gi"))
        .with(budget(0, 0))
        .check("PodDisruptionBudget/web", &expect!["PodDisruptionBudget web covers no pods: its selector matches none; change its spec.selector to match the labels of the pods."]);
}
