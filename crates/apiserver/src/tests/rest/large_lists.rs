//! Lists and initial events that take several batches and chunks.

use flate2::read::GzDecoder;
use http_body_util::BodyExt;
use serde_json::{Value, json};
use tower::ServiceExt;

use super::{METADATA, RestFixture, TABLE, TestRequest};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const COUNT: usize = 12;

/// A server with large ConfigMaps, and those objects.
async fn filled() -> (RestFixture, Vec<Value>) {
    let (rest, mut maps) = (RestFixture::new().await, Vec::new());
    for number in 0..COUNT {
        let metadata = json!({"name": format!("c{number:02}"), "labels": {"n": number.to_string()}});
        let map = json!({"metadata": metadata, "data": {"a": "x".repeat(70_000)}});
        maps.push(rest.send("POST", MAPS, &map).await.json());
    }
    (rest, maps)
}

#[tokio::test]
async fn every_form_of_a_large_list_is_complete() {
    let (rest, maps) = filled().await;
    let items: Value =
        maps.iter().map(|map| json!({"metadata": map["metadata"], "data": map["data"]})).collect();
    let metadata = json!({"resourceVersion": rest.api.0.state().revision().to_string()});
    let expected = json!({"apiVersion": "v1", "kind": "ConfigMapList", "metadata": metadata, "items": items});
    assert!(rest.get(MAPS).await.json() == expected);
    assert!(rest.get(&format!("{MAPS}?pretty=true")).await.json() == expected);

    let packed = rest.call(TestRequest::new("GET", MAPS).header("accept-encoding", "gzip")).await;
    assert_eq!(packed.header("content-encoding"), "gzip");
    let unpacked = std::io::read_to_string(GzDecoder::new(&packed.body[..])).expect("gzip");
    assert!(unpacked.parse::<Value>().expect("JSON") == expected);

    let partial = rest.call(TestRequest::new("GET", MAPS).header("accept", METADATA)).await.json();
    assert_eq!(partial["items"][COUNT - 1]["metadata"], maps[COUNT - 1]["metadata"]);
    let table = rest.call(TestRequest::new("GET", MAPS).header("accept", TABLE)).await.json();
    assert_eq!(table["columnDefinitions"][1]["type"], "integer");
    assert_eq!(table["rows"][COUNT - 1]["cells"], json!(["c11", 1, "0s"]));

    let sparse = format!("{MAPS}?limit=1&labelSelector=n+in+(0,11)");
    let first = rest.get(&sparse).await.json();
    let token = first["metadata"]["continue"].as_str().expect("a token");
    let second = rest.get(&format!("{sparse}&continue={token}")).await.json();
    assert_eq!((&second["metadata"], &second["items"][0]["metadata"]["name"]), (&metadata, &json!("c11")));
}

#[tokio::test(start_paused = true)]
async fn initial_events_show_one_revision_and_later_changes_follow() {
    let (rest, maps) = filled().await;
    let query = "watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true";
    let mut bodies = Vec::new();
    for _ in 0..2 {
        let request = TestRequest::new("GET", &format!("{MAPS}?{query}&timeoutSeconds=1")).request;
        bodies.push(rest.router.clone().oneshot(request).await.expect("infallible").into_body());
    }
    let revision = rest.api.0.state().revision();
    rest.call(TestRequest::new("DELETE", &format!("{MAPS}/c11"))).await;

    let mut expected: Vec<Value> = maps.iter().map(|map| json!({"type": "ADDED", "object": map})).collect();
    let end = json!({"resourceVersion": revision.to_string(), "annotations": {"k8s.io/initial-events-end": "true"}});
    expected.push(
        json!({"type": "BOOKMARK", "object": {"apiVersion": "v1", "kind": "ConfigMap", "metadata": end}}),
    );
    expected.push(json!({"type": "DELETED", "object": maps[COUNT - 1]}));
    expected[COUNT + 1]["object"]["metadata"]["resourceVersion"] = (revision + 1).to_string().into();
    for body in futures::future::join_all(bodies.into_iter().map(BodyExt::collect)).await {
        let body = body.expect("a body").to_bytes();
        let events: Result<Vec<Value>, _> = serde_json::Deserializer::from_slice(&body).into_iter().collect();
        assert!(events.expect("JSON") == expected);
    }
}
