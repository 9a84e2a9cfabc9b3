//! Lists and initial events that take several batches and chunks.

use flate2::read::GzDecoder;
use http_body_util::BodyExt;
use tower::ServiceExt;
use xebec_json::{Value, json};
use xebec_rpc::v1;
use xebec_rpc::v1::resources_server::Resources;
use xebec_schema::protobuf;
use xebec_schema::text_format::yaml;

use super::{METADATA, RestFixture, TABLE, TestRequest};
use crate::grpc::ResourcesService;
use crate::tests::grpc::admin_request;

const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const COUNT: usize = 12;

/// A server with large ConfigMaps, and those objects.
async fn filled() -> (RestFixture, Vec<Value>) {
    let rest = RestFixture::new().await;
    let mut maps = Vec::new();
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

/// A server with ConfigMaps of a megabyte each.
async fn with_megabytes(count: usize) -> RestFixture {
    let rest = RestFixture::new().await;
    for number in 0..count {
        let data = json!({"a": "x".repeat(1_000_000), "b": "kept line ends\n\n"});
        let map = json!({"metadata": {"name": format!("c{number:02}")}, "data": data});
        assert_eq!(rest.send("POST", MAPS, &map).await.code, 201);
    }
    rest
}

#[tokio::test]
async fn pages_end_at_a_size_and_a_list_without_a_limit_is_complete() {
    let rest = with_megabytes(7).await;
    let mut pages = Vec::new();
    let mut token = Some(String::new());
    while let Some(position) = token {
        let page = rest.get(&format!("{MAPS}?limit=500&continue={position}")).await.json();
        pages.push((page["items"].as_array().map(Vec::len), page["metadata"]["remainingItemCount"].as_u64()));
        token = page["metadata"]["continue"].as_str().map(str::to_owned);
    }
    assert_eq!(pages, [(Some(3), Some(4)), (Some(3), Some(1)), (Some(1), None)]);

    let whole = rest.get(MAPS).await.json();
    assert_eq!(whole["items"].as_array().map(Vec::len), Some(7));
    assert!(rest.get(&format!("{MAPS}?pretty=true")).await.json() == whole);
    let accepting =
        async |media_type| rest.call(TestRequest::new("GET", MAPS).header("accept", media_type)).await;
    let parsed = yaml::parse(&accepting("application/yaml").await.text(), None, usize::MAX).expect("YAML");
    assert!(parsed.value == whole);
    let encoded = protobuf::encode(whole.as_object().expect("a list")).expect("a protobuf form");
    assert!(accepting(protobuf::MEDIA_TYPE).await.body == encoded);
}

#[tokio::test]
async fn a_grpc_list_fits_into_a_message() {
    let rest = with_megabytes(68).await;
    let service = ResourcesService::new(rest.api.0.clone());
    let resource = "configmaps".into();
    let namespace = "default".into();
    let target = Some(v1::Target { resource, namespace, ..v1::Target::default() });
    let mut request = v1::ListRequest { target, encoding: v1::Encoding::Json.into(), ..Default::default() };
    let refused = service.list(admin_request(request.clone())).await.map(drop).expect_err("too large");
    assert!(refused.message().ends_with("set `limit` and follow `continue`"), "{refused}");

    request.limit = 500;
    let mut sizes = Vec::new();
    while sizes.is_empty() || !request.r#continue.is_empty() {
        let page = service.list(admin_request(request.clone())).await.expect("a page").into_inner();
        sizes.push(page.items.len());
        request.r#continue = page.r#continue;
    }
    assert_eq!(sizes, [vec![3; 22], vec![2]].concat());
}
