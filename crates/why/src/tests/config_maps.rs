//! Tests for ConfigMaps, Secrets, claims, namespaces, and kinds without a specific explanation.

use expect_test::expect;
use serde_json::json;

use super::super::explain_missing;
use super::{ClusterFacts, Situation, pod, ready};

fn map() -> serde_json::Value {
    json!({"kind": "ConfigMap", "metadata": {"name": "web", "namespace": "default"}, "data": {"color": "red"}})
}

#[test]
fn users_of_a_config_map() {
    Situation::default().with(map()).with(pod("idle")).check(
        "ConfigMap/web",
        &expect!["(well) ConfigMap web has 1 key, and nothing in namespace default uses it."],
    );
    let mut using = pod("box");
    using["spec"]["volumes"] =
        json!([{"name": "v", "projected": {"sources": [{"configMap": {"name": "web"}}]}}]);
    let template =
        json!({"spec": {"containers": [{"name": "c", "envFrom": [{"configMapRef": {"name": "web"}}]}]}});
    let deployment = json!({"kind": "Deployment", "metadata": {"name": "shop", "namespace": "default"},
        "spec": {"template": template}});
    Situation::default().with(map()).with(using.clone()).with(deployment).check("ConfigMap/web", &expect!["(well) ConfigMap web is well: it has 1 key, with all that is asked of it. It is used by Deployment shop and Pod box."]);
    using["spec"]["containers"][0]["env"] =
        json!([{"name": "C", "valueFrom": {"configMapKeyRef": {"name": "web", "key": "colour"}}}]);
    Situation::default().with(map()).with(using).check("ConfigMap/web", &expect!["ConfigMap web has 1 key, but not colour, which Pod box asks for; add the key colour, or correct it in Pod box. It is used by Pod box."]);
}

#[test]
fn pending_claim() {
    let claim = json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data", "namespace": "default"},
        "spec": {"storageClassName": "fast", "resources": {"requests": {"storage": "1Gi"}}}, "status": {"phase": "Pending"}});
    let mut user = pod("db");
    user["spec"]["volumes"] = json!([{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]);
    Situation::default().with(claim).with(user).check("PersistentVolumeClaim/data", &expect!["PersistentVolumeClaim data has no effect in this version: it gets no volume, and pods that mount it wait; give the pod an emptyDir if its data may go with it, or a hostPath and a nodeSelector if it is to stay. Waiting for it: db."]);
}

#[test]
fn terminating_namespace() {
    let terminating = json!({"kind": "Namespace", "metadata": {"name": "old", "deletionTimestamp": "2026-11-24T10:05:00Z"}});
    let held = json!({"kind": "ConfigMap", "metadata": {"name": "kept", "namespace": "old",
        "deletionTimestamp": "2026-11-24T10:05:00Z", "finalizers": ["example.com/keep"]}});
    Situation::default().with(terminating.clone()).with(held).check("Namespace/old", &expect![[r#"ConfigMap kept was deleted 5m ago and is held by the finalizer example.com/keep, until the controller that set it takes it away; see that this controller runs. So Namespace old has been terminating for 5m, and goes when what is in it has gone (configmaps kept). If that controller is gone for good, `xctl patch configmap kept --type merge -p '{"metadata":{"finalizers":null}}' -n old` lets ConfigMap kept go."#]]);
    Situation::default().with(terminating).check(
        "Namespace/old",
        &expect!["Namespace old has been terminating for 5m, and nothing is left in it; wait a moment, as it goes by itself."],
    );
    Situation::default()
        .with(json!({"kind": "Namespace", "metadata": {"name": "new"}}))
        .check("Namespace/new", &expect!["(well) Namespace new is well: it has been there for 10m."]);
}

#[test]
fn other_kinds() {
    let job = |conditions: serde_json::Value| json!({"kind": "Job", "metadata": {"name": "sum", "namespace": "default"}, "status": {"conditions": conditions}});
    let failed =
        json!([{"type": "Failed", "status": "True", "reason": "BackoffLimitExceeded", "message": ""}]);
    Situation::default()
        .with(job(failed))
        .check("Job/sum", &expect!["Job sum has failed: BackoffLimitExceeded; correct its template and make it anew, as a Job that has failed does not go on."]);
    Situation::default().with(job(json!([]))).check(
        "Job/sum",
        &expect!["Job sum has no effect in this version: no pods are made from it; make a Pod of its template: with restartPolicy Never or OnFailure it runs to its end."],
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
    expect!["There is one named web. Pod box asks for it."]
        .assert_eq(&explain_missing(&facts, "ConfigMap", "default", "webs").join(" "));
    expect!["There is one named web-1."]
        .assert_eq(&explain_missing(&facts, "Pod", "default", "wbe-1").join(" "));
    assert!(explain_missing(&facts, "Pod", "default", "database").is_empty());
}

#[test]
fn json_output() {
    let situation = Situation::default().with(map());
    expect![[r#"{"fixes":[],"healthy":true,"reasons":["ConfigMap web has 1 key, and nothing in namespace default uses it."],"subject":"ConfigMap/web"}"#]].assert_eq(&situation.explain("ConfigMap", "web").to_json().to_string());
}
