//! Server-side apply.

mod custom_kinds;
mod defaults;
mod migration;
mod refusals;

use expect_test::expect;
use xebec_json::{Value, json};
use xebec_kinds::resource_table;

use super::{RestFixture, TestRequest, TestResponse};
use crate::fake::FakeApiServer;
use crate::rest::router;
use crate::tests::TestServer;
use crate::tests::samples::sample;

const MAP: &str = "/api/v1/namespaces/default/configmaps/a";
const DEPLOYMENT: &str = "/apis/apps/v1/namespaces/default/deployments/a";

/// `manager` may end with more query parameters.
fn request(path: &str, manager: &str, body: impl ToString) -> TestRequest {
    TestRequest::new("PATCH", &format!("{path}?fieldManager={manager}"))
        .body("application/apply-patch+yaml", body.to_string())
}

async fn apply(rest: &RestFixture, path: &str, manager: &str, body: impl ToString) -> Value {
    accepted(&rest.call(request(path, manager, body)).await)
}

async fn refusal(rest: &RestFixture, path: &str, manager: &str, body: impl ToString) -> String {
    rest.call(request(path, manager, body)).await.failure()
}

async fn merge(rest: &RestFixture, path: &str, manager: &str, patch: Value) -> Value {
    accepted(
        &rest
            .call(request(path, manager, patch).header("content-type", "application/merge-patch+json"))
            .await,
    )
}

fn accepted(response: &TestResponse) -> Value {
    assert!(response.code < 300, "{}", response.text());
    response.json()
}

fn serve(fixture: &FakeApiServer) -> RestFixture {
    RestFixture { api: TestServer(fixture.server.clone()), router: router(fixture.server.clone()) }
}

/// One line for each entry of `managedFields`.
fn owners(object: &Value) -> String {
    let describe = |entry: &Value| {
        let words = ["manager", "operation", "apiVersion", "subresource"].map(|name| entry[name].as_str());
        format!("{} {}\n", words.into_iter().flatten().collect::<Vec<_>>().join(" "), entry["fieldsV1"])
    };
    object["metadata"]["managedFields"].as_array().into_iter().flatten().map(describe).collect()
}

fn config_map(data: Value) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": data})
}

fn deployment(container: Value) -> Value {
    let template = json!({"metadata": {"labels": {"app": "a"}}, "spec": {"containers": [container]}});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"},
        "spec": {"replicas": 2, "selector": {"matchLabels": {"app": "a"}}, "template": template}})
}

#[tokio::test]
async fn every_kind_is_created_and_a_repeated_apply_writes_nothing() {
    let fixture = FakeApiServer::new().await;
    let rest = serve(&fixture);
    for row in resource_table::all() {
        // Both kinds of Events share their names.
        let mut body = sample(row, if row.stored_as.is_some() { "second" } else { "first" });
        body.set(&["metadata", "labels", "applied"], "yes");
        // The server undoes this change at every apply.
        body.set(&["metadata", "creationTimestamp"], Value::Null);
        let root = if row.group().is_empty() { "api" } else { "apis" };
        let namespace = if row.namespaced { "/namespaces/default" } else { "" };
        let path = format!("/{root}/{}{namespace}/{}/{}", row.api_version(), row.plural(), body.name());
        let body = body.into_value();
        apply(&rest, &path, "one&dryRun=All", &body).await;
        let created = rest.call(request(&path, "one", &body)).await;
        assert_eq!(created.code, 201, "{}", created.text());
        fixture.clock.advance(5);
        let again = rest.call(request(&path, "one", &body)).await;
        assert_eq!((again.code, again.json()), (200, created.json()));
    }
}

#[tokio::test]
async fn managers_share_conflict_force_and_give_up_fields() {
    let rest = &RestFixture::new().await;
    apply(rest, MAP, "one", config_map(json!({"a": "1", "b": "1", "c": "1"}))).await;
    merge(rest, MAP, "editor", json!({"data": {"d": "1"}})).await;
    let second = config_map(json!({"a": "1", "b": "2", "d": "2"}));
    let refused = rest.call(request(MAP, "two", &second)).await;
    expect![[r#"
        409 Conflict: Apply failed with 2 conflicts: conflicts with "editor" using v1:
        - .data.d
        conflicts with "one":
        - .data.b"#]]
    .assert_eq(&refused.failure());
    let cause =
        json!({"reason": "FieldManagerConflict", "field": ".data.b", "message": "conflict with \"one\""});
    assert_eq!(refused.json()["details"]["causes"][1], cause);
    expect![[r#"
        one Apply v1 {"f:data":{"f:a":{},"f:c":{}}}
        two Apply v1 {"f:data":{"f:a":{},"f:b":{},"f:d":{}}}
    "#]]
    .assert_eq(&owners(&apply(rest, MAP, "two&force=true", &second).await));
    let left = apply(rest, MAP, "one", "apiVersion: v1\nkind: ConfigMap").await;
    assert_eq!(left["data"], second["data"], "only the field that nobody shares is removed");
}

#[tokio::test]
async fn a_dropped_field_takes_its_defaults_along_and_leaves_the_items_of_others() {
    let rest = &RestFixture::new().await;
    let probed = json!({"name": "a", "image": "i", "ports": [{"containerPort": 80}], "livenessProbe": {"tcpSocket": {"port": 80}}});
    apply(rest, DEPLOYMENT, "one", deployment(probed)).await;
    apply(rest, DEPLOYMENT, "two", deployment(json!({"name": "a", "ports": [{"containerPort": 81}]}))).await;
    let result = apply(rest, DEPLOYMENT, "one", deployment(json!({"name": "a", "image": "i"}))).await;
    let container = &result["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(container["ports"], json!([{"containerPort": 81, "protocol": "TCP"}]));
    assert_eq!(container.get("livenessProbe"), None);
}

#[tokio::test]
async fn each_subresource_writes_and_owns_only_its_part() {
    let rest = &RestFixture::new().await;
    let status = &format!("{DEPLOYMENT}/status");
    let scale = &format!("{DEPLOYMENT}/scale");
    let mut body = deployment(json!({"name": "a", "image": "i"}));
    body["status"] = json!({"replicas": 7});
    assert_eq!(rest.call(request(status, "one", &body)).await.code, 404);
    apply(rest, DEPLOYMENT, "one", &body).await;
    body["spec"]["replicas"] = 9.into();
    assert_eq!(apply(rest, status, "controller", &body).await["spec"]["replicas"], 2);
    let five = json!({"apiVersion": "autoscaling/v1", "kind": "Scale", "spec": {"replicas": 5}});
    expect![[r#"409 Conflict: Apply failed with 1 conflict: conflict with "one": .spec.replicas"#]]
        .assert_eq(&refusal(rest, scale, "scaler", &five).await);
    let scaled = apply(rest, scale, "scaler&force=true", &five).await;
    assert_eq!(
        (&scaled["kind"], &scaled["spec"], &scaled["status"]["replicas"]),
        (&five["kind"], &five["spec"], &json!(7))
    );
    expect![[r#"
        controller Apply apps/v1 status {"f:status":{"f:replicas":{}}}
        one Apply apps/v1 {"f:spec":{"f:selector":{},"f:template":{"f:metadata":{"f:labels":{"f:app":{}}},"f:spec":{"f:containers":{"k:{\"name\":\"a\"}":{".":{},"f:image":{},"f:name":{}}}}}}}
        scaler Apply apps/v1 scale {"f:spec":{"f:replicas":{}}}
    "#]].assert_eq(&owners(&rest.get(DEPLOYMENT).await.json()));
    merge(rest, scale, "hand", json!({"spec": {"replicas": 6}})).await;
    expect![[r#"409 Conflict: Apply failed with 1 conflict: conflict with "hand" with subresource "scale" using apps/v1: .spec.replicas"#]].assert_eq(&refusal(rest, DEPLOYMENT, "one", &body).await);
}

#[tokio::test]
async fn an_empty_struct_can_be_applied_to_a_status() {
    let rest = &RestFixture::new().await;
    let path = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims/a";
    let claim = json!({"apiVersion": "resource.k8s.io/v1", "kind": "ResourceClaim", "status": {"allocation": {}},
        "spec": {"devices": {"requests": [{"name": "a", "exactly": {"deviceClassName": "a.io"}}]}}});
    assert!(apply(rest, path, "one", &claim).await["status"]["allocation"].is_null());
    assert!(apply(rest, &format!("{path}/status"), "one", &claim).await["status"]["allocation"].is_object());
}

#[tokio::test]
async fn fields_keep_their_owners_across_versions() {
    let rest = &RestFixture::new().await;
    let [v1, v2] = &["v1", "v2"]
        .map(|version| format!("/apis/autoscaling/{version}/namespaces/default/horizontalpodautoscalers/a"));
    let autoscaler = |version: &str, field: &str, value: Value| {
        let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"});
        json!({"apiVersion": format!("autoscaling/{version}"), "kind": "HorizontalPodAutoscaler",
            "spec": {"maxReplicas": 3, "scaleTargetRef": target, field: value}})
    };
    apply(rest, v1, "old", autoscaler("v1", "targetCPUUtilizationPercentage", json!(50))).await;
    let cpu = json!({"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 60}});
    let changed = autoscaler("v2", "metrics", json!([{"type": "Resource", "resource": cpu}]));
    expect![[r#"409 Conflict: Apply failed with 1 conflict: conflict with "old": .spec.targetCPUUtilizationPercentage"#]].assert_eq(&refusal(rest, v2, "new", &changed).await);
    apply(rest, v2, "old", autoscaler("v2", "minReplicas", json!(2))).await;
    assert_ne!(rest.get(v1).await.json()["spec"]["targetCPUUtilizationPercentage"], 50);
}

#[tokio::test]
async fn update_entries_are_bounded_and_can_be_reset() {
    let rest = &RestFixture::new().await;
    let mut object = apply(rest, MAP, "one", config_map(json!({"z": "1"}))).await;
    for name in ('a'..='l').map(String::from) {
        object = merge(rest, MAP, &name, json!({"data": {&name: "1"}})).await;
    }
    expect![[r#"
        one Apply v1 {"f:data":{"f:z":{}}}
        ancient-changes Update v1 {"f:data":{"f:a":{},"f:b":{},"f:c":{}}}
        d Update v1 {"f:data":{"f:d":{}}}
        e Update v1 {"f:data":{"f:e":{}}}
        f Update v1 {"f:data":{"f:f":{}}}
        g Update v1 {"f:data":{"f:g":{}}}
        h Update v1 {"f:data":{"f:h":{}}}
        i Update v1 {"f:data":{"f:i":{}}}
        j Update v1 {"f:data":{"f:j":{}}}
        k Update v1 {"f:data":{"f:k":{}}}
        l Update v1 {"f:data":{"f:l":{}}}
    "#]]
    .assert_eq(&owners(&object));
    let entries = |entries: Value| json!({"metadata": {"managedFields": entries}});
    assert_eq!(merge(rest, MAP, "x", entries(json!([{"manager": "malformed"}]))).await, object);
    assert_eq!(merge(rest, MAP, "x", entries(Value::Null)).await, object);
    assert_eq!(owners(&merge(rest, MAP, "x", entries(json!([{}]))).await), "");
    expect![[
        r#"409 Conflict: Apply failed with 1 conflict: conflict with "before-first-apply" using v1: .data.z"#
    ]]
    .assert_eq(&refusal(rest, MAP, "one", config_map(json!({"z": "2"}))).await);
}

#[tokio::test]
async fn no_subresource_changes_the_containers_of_a_pod() {
    let fixture = FakeApiServer::new().await;
    let rest = serve(&fixture);
    let path = "/api/v1/namespaces/default/pods/a";
    let row = resource_table::find("", "pods").expect("a row");
    let mut pod = sample(row, "a").into_value();
    let created = apply(&rest, path, "owner", &pod).await;
    pod["spec"]["containers"][0]["securityContext"] = json!({"privileged": true});
    for subresource in row.subresources {
        rest.call(request(&format!("{path}/{subresource}"), "other&force=true", &pod)).await;
        let stored = rest.call(TestRequest::new("GET", path)).await.json();
        assert_eq!(stored["spec"], created["spec"], "{subresource}");
    }
}

#[tokio::test]
async fn an_empty_value_changes_no_immutable_field_of_an_event() {
    let rest = &RestFixture::new().await;
    let path = "/apis/events.k8s.io/v1/namespaces/default/events/a";
    let row = resource_table::find("events.k8s.io", "events").expect("a built-in kind");
    let mut event = sample(row, "a").into_value();
    let created = apply(rest, path, "one", &event).await;
    event["regarding"]["fieldPath"] = "".into();
    assert_eq!(apply(rest, path, "one", &event).await["regarding"], created["regarding"]);
}

#[tokio::test]
async fn a_pull_secret_without_a_name_has_the_empty_name_as_its_key() {
    let rest = &RestFixture::new().await;
    let row = resource_table::find("apps", "deployments").expect("a built-in kind");
    let mut deployment = sample(row, "a").into_value();
    for secrets in [json!([{"name": ""}]), json!([{"name": ""}]), json!([{}])] {
        deployment["spec"]["template"]["spec"]["imagePullSecrets"] = secrets;
        let applied = apply(rest, DEPLOYMENT, "one", &deployment).await;
        assert_eq!(applied["spec"]["template"]["spec"]["imagePullSecrets"], json!([{}]));
    }
}
