//! Tests for ConfigMaps, Secrets, namespaces, and kinds without a specific explanation.

use expect_test::expect;
use xebec_json::json;

use super::super::explain_missing;
use super::{ClusterFacts, Situation, pod, ready};

fn map() -> xebec_json::Value {
    json!({"kind": "ConfigMap", "metadata": {"name": "web", "namespace": "default"}, "data": {"color": "red"}})
}

#[test]
fn users_of_a_config_map() {
    Situation::default().with(map()).with(pod("idle")).check(
        "ConfigMap/web",
        &expect!["(healthy) ConfigMap web has 1 key, and nothing in namespace default uses it."],
    );
    let mut using = pod("box");
    using["spec"]["volumes"] =
        json!([{"name": "v", "projected": {"sources": [{"configMap": {"name": "web"}}]}}]);
    let template =
        json!({"spec": {"containers": [{"name": "c", "envFrom": [{"configMapRef": {"name": "web"}}]}]}});
    let deployment = json!({"kind": "Deployment", "metadata": {"name": "shop", "namespace": "default"},
        "spec": {"template": template}});
    Situation::default().with(map()).with(using.clone()).with(deployment).check("ConfigMap/web", &expect!["(healthy) ConfigMap web is healthy: it has 1 key, and no required key is missing. It is used by Deployment shop and Pod box."]);
    using["spec"]["containers"][0]["env"] =
        json!([{"name": "C", "valueFrom": {"configMapKeyRef": {"name": "web", "key": "colour"}}}]);
    Situation::default().with(map()).with(using).check("ConfigMap/web", &expect!["ConfigMap web has 1 key, but not colour, which Pod box requires; add the key colour, or correct the reference in Pod box. It is used by Pod box."]);
}

#[test]
fn terminating_namespace() {
    let terminating = json!({"kind": "Namespace", "metadata": {"name": "old", "deletionTimestamp": "2026-11-24T10:05:00Z"}});
    let held = json!({"kind": "ConfigMap", "metadata": {"name": "kept", "namespace": "old",
        "deletionTimestamp": "2026-11-24T10:05:00Z", "finalizers": ["example.com/keep"]}});
    Situation::default().with(terminating.clone()).with(held).check("Namespace/old", &expect![[r#"ConfigMap kept was deleted 5m ago but is blocked by the finalizer example.com/keep, which a controller must remove; check that the finalizer's controller is running. As a result, Namespace old has been terminating for 5m and is waiting for its content to be deleted (configmaps kept). If that controller no longer exists, run `xctl patch configmap kept --type merge -p '{"metadata":{"finalizers":null}}' -n old` to release ConfigMap kept."#]]);
    Situation::default().with(terminating).check(
        "Namespace/old",
        &expect!["Namespace old has been terminating for 5m and is empty; wait a moment for the deletion to finish."],
    );
    Situation::default()
        .with(json!({"kind": "Namespace", "metadata": {"name": "new"}}))
        .check("Namespace/new", &expect!["(healthy) Namespace new is healthy: it has existed for 10m."]);
}

#[test]
fn other_kinds() {
    let job = |conditions: xebec_json::Value| json!({"kind": "Job", "metadata": {"name": "sum", "namespace": "default"}, "status": {"conditions": conditions}});
    let failed =
        json!([{"type": "Failed", "status": "True", "reason": "BackoffLimitExceeded", "message": ""}]);
    Situation::default()
        .with(job(failed))
        .check("Job/sum", &expect!["Job sum has failed at its backoffLimit; correct its template and recreate it, because a failed Job is not retried."]);
    Situation::default().with(job(json!([]))).check(
        "Job/sum",
        &expect!["Job sum runs no pod yet; check again in a moment, and if nothing changes, run `xctl cluster status` to verify that the cluster has a leader."],
    );
}

#[test]
fn missing_objects() {
    let mut user = pod("box");
    user["spec"]["volumes"] = json!([{"name": "v", "configMap": {"name": "webs"}}]);
    let situation = Situation::default().with(map()).with(user).with(ready("web-1"));
    let mut facts = ClusterFacts::new(0, None);
    for kind in ["ConfigMap", "Pod"] {
        facts.set_objects(
            kind,
            situation.objects.iter().filter(|object| object.kind() == kind).cloned().collect(),
        );
    }
    expect!["Did you mean web? Pod box refers to it."]
        .assert_eq(&explain_missing(&facts, "ConfigMap", "default", "webs").join(" "));
    expect!["Did you mean web-1?"].assert_eq(&explain_missing(&facts, "Pod", "default", "wbe-1").join(" "));
    assert!(explain_missing(&facts, "Pod", "default", "database").is_empty());
}

#[test]
fn json_output() {
    let situation = Situation::default().with(map());
    expect![[r#"{"fixes":[],"healthy":true,"reasons":["ConfigMap web has 1 key, and nothing in namespace default uses it."],"subject":"ConfigMap/web"}"#]].assert_eq(&situation.explain("ConfigMap", "web").to_json().to_string());
}
