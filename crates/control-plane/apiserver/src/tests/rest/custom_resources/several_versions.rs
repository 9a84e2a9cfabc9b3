//! Custom kinds with several versions, with and without a conversion webhook.

use axum::routing::post;
use axum::{Json, Router};

use super::*;
use crate::tests::tls_server::TlsServer;

const BOATS_V2: &str = "/apis/a.io/v2/namespaces/default/boats";
const BOAT_V2: &str = "/apis/a.io/v2/namespaces/default/boats/a";

/// `v1` has the field `color`, and `v2` has `renamed`.
fn versions(storage: &str, renamed: &str) -> Value {
    let versions = [("v1", "color"), ("v2", renamed)].map(|(name, field)| {
        let mut version = version(name, name == storage, json!({field: {"type": "string"}}));
        version["selectableFields"] = json!([{"jsonPath": format!(".spec.{field}")}]);
        version["deprecated"] = (name == "v1").into();
        version
    });
    json!(versions)
}

fn stored(rest: &RestFixture) -> Value {
    let state = rest.api.0.state();
    let entry = state.get(&Key::new("a.io/boats", "default", "a")).expect("the boat exists");
    codec::decode(entry).expect("it decodes").into_value()
}

/// Swaps `color` and `paint`, and leaves the pruning to the server.
async fn convert(Json(mut review): Json<Value>) -> Json<Value> {
    let request = review["request"].take();
    let mut objects = request["objects"].as_array().expect("objects").clone();
    for object in &mut objects {
        assert_ne!(object["apiVersion"], request["desiredAPIVersion"]);
        object["apiVersion"] = request["desiredAPIVersion"].clone();
        object["spec"] = json!({"color": object["spec"]["paint"], "paint": object["spec"]["color"]});
    }
    review["response"] =
        json!({"uid": request["uid"], "result": {"status": "Success"}, "convertedObjects": objects});
    Json(review)
}

async fn serving_with_webhook(path: &str) -> (RestFixture, TlsServer) {
    let webhook = TlsServer::start(Router::new().route("/convert", post(convert))).await;
    let mut definition = boats();
    definition["spec"]["versions"] = versions("v1", "paint");
    definition["spec"]["conversion"] = json!({"strategy": "Webhook",
        "webhook": {"clientConfig": webhook.client_config(path), "conversionReviewVersions": ["v1"]}});
    (serving(&definition).await, webhook)
}

#[tokio::test]
async fn an_unchanged_update_migrates_an_object_once() {
    let mut definition = boats();
    definition["spec"]["versions"] = versions("v1", "color");
    let rest = serving(&definition).await;
    let created = accepted(create(&rest, BOATS_V2, "a", json!({"color": "red"})).await);
    assert_eq!([&created["apiVersion"], &stored(&rest)["apiVersion"]], ["a.io/v2", "a.io/v1"]);
    assert!(rest.get(BOAT).await.header("warning").contains("a.io/v1 Boat is deprecated"));

    let changed =
        accepted(merge(&rest, DEFINITION, json!({"spec": {"versions": versions("v2", "color")}})).await);
    assert_eq!(changed["status"]["storedVersions"], json!(["v1", "v2"]));
    let migrated = accepted(rest.send("PUT", BOAT_V2, &created).await);
    assert_eq!((&stored(&rest), &migrated["metadata"]["generation"]), (&migrated, &json!(1)));
    assert_eq!(accepted(rest.send("PUT", BOAT_V2, &migrated).await), migrated);

    accepted(
        merge(&rest, &format!("{DEFINITION}/status"), json!({"status": {"storedVersions": ["v2"]}})).await,
    );
    accepted(merge(&rest, DEFINITION, json!({"spec": {"versions": [versions("v2", "color")[1]]}})).await);
    assert_eq!((rest.get(BOAT).await.code, rest.get(BOAT_V2).await.code), (404, 200));
}

#[tokio::test]
async fn a_webhook_converts_writes_and_reads_before_selectors() {
    let (rest, _webhook) = serving_with_webhook("/convert").await;
    accepted(create(&rest, BOATS_V2, "a", json!({"paint": "gray"})).await);
    let first = accepted(merge(&rest, BOAT_V2, json!({"spec": {"paint": "red"}})).await);
    assert_eq!(
        [&first["spec"], &stored(&rest)["spec"]],
        [&json!({"paint": "red"}), &json!({"color": "red"})]
    );

    accepted(merge(&rest, DEFINITION, json!({"spec": {"versions": versions("v2", "paint")}})).await);
    let blue = accepted(create(&rest, BOATS, "b", json!({"color": "blue"})).await);
    let second = accepted(create(&rest, BOATS_V2, "c", json!({"paint": "red"})).await);
    let red = format!("{BOATS_V2}?fieldSelector=spec.paint%3Dred");
    assert_eq!(accepted(rest.get(&red).await)["items"], json!([first, second]));
    let events = rest.lines(TestRequest::new("GET", &format!("{red}&watch=true&resourceVersion=1")), 2).await;
    assert_eq!([&events[0]["object"], &events[1]["object"]], [&first, &second]);
    accepted(rest.call(TestRequest::new("DELETE", &red)).await);
    assert_eq!(accepted(rest.get(BOATS).await)["items"], json!([blue]));
}

#[tokio::test]
async fn a_failing_webhook_affects_only_other_versions() {
    let (rest, _webhook) = serving_with_webhook("/nowhere").await;
    assert_refused(
        create(&rest, BOATS_V2, "a", json!({})).await,
        500,
        "conversion webhook for boats.a.io failed",
    );
    accepted(create(&rest, BOATS, "a", json!({})).await);
    assert_refused(rest.get(BOATS_V2).await, 500, "conversion webhook");
    accepted(rest.call(TestRequest::new("DELETE", BOAT)).await);
}

#[tokio::test]
async fn appliers_conflict_across_converted_versions() {
    let (rest, _webhook) = serving_with_webhook("/convert").await;
    let apply = |version: &str, spec: Value| {
        let path = format!("/apis/a.io/{version}/namespaces/default/boats/a?fieldManager={version}-client");
        let boat = json!({"apiVersion": format!("a.io/{version}"), "kind": "Boat", "metadata": {"name": "a"}, "spec": spec});
        rest.call(TestRequest::new("PATCH", &path).body("application/apply-patch+yaml", boat.to_string()))
    };
    let created = accepted(apply("v2", json!({"paint": "red"})).await);
    assert_eq!(accepted(apply("v2", json!({"paint": "red"})).await), created);
    assert_refused(apply("v1", json!({"color": "blue"})).await, 409, "v2-client");
    assert!(
        apply("v1", json!({"paint": "red"}))
            .await
            .failure()
            .contains(".spec.paint: field not declared in schema")
    );
}
