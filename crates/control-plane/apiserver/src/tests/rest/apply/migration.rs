//! Objects that were written before their first apply.

use expect_test::expect;
use xebec_apimachinery::object::LAST_APPLIED;
use xebec_json::{Value, json};
use xebec_state::Transaction;

use super::{MAP, RestFixture, accepted, apply, config_map, merge, refusal, request, serve};
use crate::fake::FakeApiServer;
use crate::store::codec;
use crate::tests::{object, target};

/// Turns the only entry into an applier's, by the patch that kubectl and helm send.
async fn hand_over(rest: &RestFixture, path: &str, manager: &str) {
    let metadata = rest.get(path).await.json()["metadata"].take();
    let mut entry = metadata["managedFields"][0].clone();
    entry["manager"] = manager.into();
    entry["operation"] = "Apply".into();
    let patch = json!([{"op": "replace", "path": "/metadata/managedFields", "value": [entry]},
        {"op": "replace", "path": "/metadata/resourceVersion", "value": metadata["resourceVersion"]}]);
    accepted(
        &rest.call(request(path, manager, patch).header("content-type", "application/json-patch+json")).await,
    );
}

#[tokio::test]
async fn kubectl_may_change_what_client_side_apply_left() {
    let rest = &RestFixture::new().await;
    let mut created = config_map(json!({"a": "1", "b": "1"}));
    created["metadata"]["annotations"] = json!({LAST_APPLIED: created.to_string()});
    accepted(&rest.send("POST", "/api/v1/namespaces/default/configmaps", &created).await);
    merge(rest, MAP, "editor", json!({"data": {"b": "edited"}})).await;
    expect![[r#"409 Conflict: Apply failed with 1 conflict: conflict with "editor" using v1: .data.b"#]]
        .assert_eq(&refusal(rest, MAP, "kubectl", config_map(json!({"a": "2", "b": "2"}))).await);
    let changed = config_map(json!({"a": "2"}));
    assert_eq!(rest.call(request(MAP, "other", &changed)).await.code, 409);
    let applied = object(apply(rest, MAP, "kubectl", &changed).await);
    assert!(applied.annotation(LAST_APPLIED).is_some_and(|last| last.contains(r#""data":{"a":"2"}"#)));
    let large = apply(rest, MAP, "kubectl", config_map(json!({"a": "x".repeat(300_000)}))).await;
    assert_eq!(object(large).annotation(LAST_APPLIED), None);
}

#[tokio::test]
async fn an_applier_that_inherits_an_entry_keeps_what_the_server_added() {
    let rest = &RestFixture::new().await;
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "a", "image": "i"}]});
    for (root, version, kind, spec) in [
        ("apis", "batch/v1", "Job", json!({"template": {"spec": pod}})),
        ("apis", "batch/v1", "Job", json!({"template": {"metadata": {"labels": {"a": "b"}}, "spec": pod}})),
        ("api", "v1", "Pod", pod),
        ("api", "v1", "Service", json!({"type": "NodePort", "ports": [{"port": 80}]})),
    ] {
        let collection = format!("/{root}/{version}/namespaces/default/{}s", kind.to_lowercase());
        let metadata = json!({"generateName": "a", "annotations": {"dropped": "1"}});
        let created =
            accepted(&rest.send("POST", &collection, &json!({"metadata": metadata, "spec": spec})).await);
        let path = &format!("{collection}/{}", created["metadata"]["name"].as_str().expect("a name"));
        hand_over(rest, path, "helm").await;
        let applied =
            apply(rest, path, "helm", json!({"apiVersion": version, "kind": kind, "spec": spec})).await;
        assert_eq!((&applied["spec"], &applied["metadata"]["annotations"]), (&created["spec"], &Value::Null));
    }
}

/// Stores an object with an entry in the form of the releases without server-side apply.
async fn with_schemaless_entry(plural: &str, mut stored: Value, fields: Value) -> RestFixture {
    let fixture = FakeApiServer::new().await;
    let entry = json!({"manager": "helm", "operation": "Update", "apiVersion": stored["apiVersion"],
        "fieldsType": "FieldsV1", "fieldsV1": fields});
    stored["metadata"] = json!({"name": "a", "namespace": "default", "uid": "u", "managedFields": [entry]});
    let operations = vec![codec::put(target(plural, "a").key(), &object(stored))];
    fixture.store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
    serve(&fixture)
}

#[tokio::test]
async fn a_schemaless_entry_owns_the_items_of_its_lists() {
    let account = |secrets| json!({"apiVersion": "v1", "kind": "ServiceAccount", "secrets": secrets});
    let stored = account(json!([{"name": "a"}, {"name": "b"}]));
    let rest = &with_schemaless_entry("serviceaccounts", stored, json!({"f:secrets": {}})).await;
    let path = "/api/v1/namespaces/default/serviceaccounts/a";
    hand_over(rest, path, "helm").await;
    assert_eq!(
        apply(rest, path, "helm", account(json!([{"name": "b"}]))).await["secrets"],
        json!([{"name": "b"}])
    );
}

#[tokio::test]
async fn a_schemaless_entry_owns_atomic_values_whole() {
    let service = |selector| json!({"apiVersion": "v1", "kind": "Service", "spec": {"selector": selector}});
    let fields = json!({"f:spec": {"f:selector": {"f:a": {}}}});
    let rest = &with_schemaless_entry("services", service(json!({"a": "1"})), fields).await;
    let error =
        refusal(rest, "/api/v1/namespaces/default/services/a", "one", service(json!({"b": "1"}))).await;
    assert!(error.ends_with(r#"conflict with "helm" using v1: .spec.selector"#), "{error}");
}

#[tokio::test]
async fn a_schemaless_entry_gives_up_what_the_server_added() {
    let backend = json!({"service": {"name": "a", "port": {"number": 80}}});
    let manifest =
        json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "spec": {"defaultBackend": backend}});
    let mut stored = manifest.clone();
    stored["spec"]["ingressClassName"] = "former-default".into();
    let fields =
        json!({"f:spec": {"f:ingressClassName": {}, "f:defaultBackend": {"f:service": {"f:name": {}}}}});
    let rest = &with_schemaless_entry("ingresses", stored, fields).await;
    let path = "/apis/networking.k8s.io/v1/namespaces/default/ingresses/a";
    hand_over(rest, path, "helm").await;
    assert_eq!(apply(rest, path, "helm", manifest).await["spec"]["ingressClassName"], "former-default");
}
