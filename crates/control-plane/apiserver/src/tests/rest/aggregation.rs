//! Aggregated APIs: registration, availability, discovery, and requests in the user's name.

mod metric_queries;
mod namespace_deletion;

use axum::Json;
use axum::routing::get;
use xebec_json::json;
use xebec_state::{Key, Operation, Transaction};

use super::streams::rest;
use super::*;
use crate::FrontProxy;
use crate::aggregation::sync_api_services;
use crate::tests::admin;
use crate::tests::outbound::{echo, expose};
use crate::tests::tls_server::TlsServer;

const SERVICES: &str = "/apis/apiregistration.k8s.io/v1/apiservices";
const API: &str = "/apis/wardle.example.com/v1";
const NAME: &str = "v1.wardle.example.com";

fn api_service(group: &str, version: &str, ca_bundle: &str) -> Value {
    json!({"metadata": {"name": format!("{version}.{group}")}, "spec": {"group": group, "version": version,
        "service": {"namespace": "default", "name": "web"}, "caBundle": ca_bundle,
        "groupPriorityMinimum": 2000, "versionPriority": 200}})
}

/// A cluster with an APIService, and its server, which admits only the front proxy. The Service is missing.
async fn registered() -> (RestFixture, TlsServer) {
    let resources = json!({"resources": [
        {"name": "flunders/status", "kind": "Flunder", "namespaced": true, "verbs": ["get"]},
        {"name": "flunders", "kind": "Flunder", "namespaced": true, "verbs": ["list", 7]}]});
    registered_with(Router::new().route(API, get(Json(resources))).fallback(echo)).await
}

async fn registered_with(routes: Router) -> (RestFixture, TlsServer) {
    let (server, client) = TlsServer::start_mutual(routes).await;
    let [certificate, key] =
        [client.certificate_pem, client.key_pem].map(|pem| String::from_utf8(pem).expect("PEM"));
    let rest = rest().await;
    rest.api.0.aggregator().set_front_proxy(FrontProxy {
        client_ca: "users".into(),
        proxy_ca: "proxy".into(),
        certificate,
        key,
    });
    let created =
        rest.send("POST", SERVICES, &api_service("wardle.example.com", "v1", &server.ca_bundle())).await;
    assert_eq!((created.code, created.header("warning")), (201, ""), "{}", created.text());
    (rest, server)
}

/// The reason of an APIService's first condition after a pass of the leader.
async fn reason(rest: &RestFixture, name: &str) -> Value {
    sync_api_services(&rest.api.0, &admin()).await;
    rest.get(&format!("{SERVICES}/{name}")).await.json()["status"]["conditions"][0]["reason"].take()
}

async fn discovered(rest: &RestFixture) -> Value {
    let accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
    let document = rest.call(TestRequest::new("GET", "/apis").header("accept", accept)).await.json();
    let mut groups = document["items"].as_array().expect("groups").iter();
    groups.find(|group| group["metadata"]["name"] == "wardle.example.com").expect("listed")["versions"][0]
        .clone()
}

#[tokio::test]
async fn an_api_is_served_and_discovered_while_its_server_answers() {
    let (rest, server) = registered().await;
    assert_eq!(reason(&rest, NAME).await, "ServiceNotFound");
    assert!(rest.get(API).await.failure().ends_with("is not available: service \"web\" not found"));
    assert_eq!(discovered(&rest).await["freshness"], "Stale");

    expose(&rest.api, server.port()).await;
    assert_eq!(reason(&rest, NAME).await, "Passed");
    assert_eq!(rest.get(API).await.json()["resources"][1]["name"], "flunders");
    assert_eq!(rest.get("/apis/wardle.example.com").await.json()["preferredVersion"]["version"], "v1");
    let kind = json!({"group": "wardle.example.com", "version": "v1", "kind": "Flunder"});
    let flunders = json!({"resource": "flunders", "scope": "Namespaced", "responseKind": kind,
        "singularResource": "", "verbs": ["list"], "shortNames": [], "categories": [],
        "subresources": [{"subresource": "status", "responseKind": kind, "verbs": ["get"]}]});
    assert_eq!(
        discovered(&rest).await,
        json!({"version": "v1", "freshness": "Current", "resources": [flunders]})
    );

    let stranger = TlsServer::start(Router::new()).await;
    let patch = json!({"spec": {"caBundle": stranger.ca_bundle()}}).to_string();
    let path = format!("{SERVICES}/{NAME}");
    rest.call(TestRequest::new("PATCH", &path).body("application/merge-patch+json", patch)).await;
    assert_eq!(reason(&rest, NAME).await, "FailedDiscoveryCheck");
    rest.call(TestRequest::new("DELETE", &path)).await;
    assert_eq!(rest.get(API).await.code, 404);
}

#[tokio::test]
async fn authorized_requests_arrive_in_the_name_of_their_user() {
    let (rest, server) = registered().await;
    expose(&rest.api, server.port()).await;
    assert_eq!(reason(&rest, NAME).await, "Passed");
    let path = format!("{API}/namespaces/default/flunders?a=b");
    let request = || TestRequest::new("POST", &path).header("x-remote-user", "root").json(&json!({}));
    let seen = rest.call(request()).await.text();
    assert!(seen.starts_with(&format!("POST {path} [{{}}]")), "{seen}");
    assert!(seen.ends_with("x-remote-group=\"system:masters\" x-remote-user=\"admin\""), "{seen}");
    let refusal = rest.call(request().by("eve", "people")).await.failure();
    assert!(
        refusal.contains("cannot create resource \"flunders\" in API group \"wardle.example.com\""),
        "{refusal}"
    );
}

#[tokio::test]
async fn the_leader_keeps_local_services_and_the_config_map() {
    let (rest, _server) = registered().await;
    let mut orphan = api_service("gone.example.com", "v1", "");
    orphan["spec"].as_object_mut().expect("a map").remove("service");
    orphan["metadata"]["labels"] = json!({"kube-aggregator.kubernetes.io/automanaged": "true"});
    assert_eq!(rest.send("POST", SERVICES, &orphan).await.code, 201);
    sync_api_services(&rest.api.0, &admin()).await;
    assert_eq!(rest.get(&format!("{SERVICES}/v1.gone.example.com")).await.code, 404);
    assert_eq!(reason(&rest, "v1.").await, "Local");
    let settled = rest.api.0.state().revision();
    assert_eq!(reason(&rest, "v1.apps").await, "Local");
    assert_eq!(rest.api.0.state().revision(), settled);

    let path = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
    let mut config_map = rest.get(path).await.json();
    let data = std::mem::replace(&mut config_map["data"], json!({}));
    assert_eq!(data["requestheader-client-ca-file"], "proxy");
    assert_eq!(data["requestheader-allowed-names"], "[\"front-proxy-client\"]");
    assert_eq!(rest.send("PUT", path, &config_map).await.code, 200);
    sync_api_services(&rest.api.0, &admin()).await;
    assert_eq!(rest.get(path).await.json()["data"], data);
}

#[tokio::test]
async fn metrics_are_handed_over_while_their_server_is_available() {
    let name = "v1beta1.metrics.k8s.io";
    let api = "/apis/metrics.k8s.io/v1beta1";
    let site = Router::new().route(api, get(Json(json!({"resources": []})))).fallback(echo);
    let rest = rest().await;
    let server = TlsServer::start(site).await;
    let nodes = format!("{api}/nodes");
    let is_remote = async || {
        [
            rest.get(api).await.json()["resources"] == json!([]),
            rest.get(&nodes).await.text().starts_with("GET "),
        ]
    };
    let created =
        rest.send("POST", SERVICES, &api_service("metrics.k8s.io", "v1beta1", &server.ca_bundle())).await;
    assert_eq!((created.code, created.header("warning")), (201, ""));
    assert_eq!(reason(&rest, name).await, "ServiceNotFound");
    assert_eq!((rest.get(api).await.code, is_remote().await), (200, [false; 2]));
    expose(&rest.api, server.port()).await;
    assert_eq!(reason(&rest, name).await, "Passed");
    assert_eq!(is_remote().await, [true; 2]);
    rest.call(TestRequest::new("DELETE", &format!("{SERVICES}/{name}"))).await;
    assert_eq!((rest.get(api).await.code, is_remote().await), (200, [false; 2]));
}

#[tokio::test]
async fn other_built_in_versions_are_never_handed_over() {
    let rest = RestFixture::new().await;
    let created = rest.send("POST", SERVICES, &api_service("apps", "v1", "")).await;
    assert!(created.header("warning").contains("spec.service: has no effect"), "{}", created.text());
    assert_eq!(reason(&rest, "v1.apps").await, "Local");
    assert_eq!(rest.get("/apis/apps/v1").await.code, 200);
}

#[tokio::test]
async fn invalid_services_are_refused_and_stored_ones_do_nothing() {
    let rest = RestFixture::new().await;
    let mut service = api_service("wardle.example.com", "v1", "");
    service["metadata"] = json!({"name": "old", "uid": "1"});
    let refusal = rest.send("POST", SERVICES, &service).await.failure();
    assert!(refusal.starts_with("422") && refusal.contains(NAME), "{refusal}");
    service["apiVersion"] = "apiregistration.k8s.io/v1".into();
    service["kind"] = "APIService".into();
    let put =
        Operation::Put(Key::new("apiregistration.k8s.io/apiservices", "", "old"), service.to_string().into());
    rest.api
        .0
        .store()
        .propose(Transaction { operations: vec![put], ..Transaction::default() })
        .await
        .expect("stored");
    assert_eq!(reason(&rest, "old").await, "Invalid");
    assert_eq!(rest.get(API).await.code, 404);
    assert_eq!(rest.call(TestRequest::new("DELETE", &format!("{SERVICES}/old"))).await.code, 200);
}

#[tokio::test]
async fn openapi_lists_only_the_documents_that_a_server_has() {
    let path = format!("/openapi/v3{API}");
    for (document, is_valid) in [(r#"{"openapi":"3.0.0"}"#, true), ("<html>", false)] {
        let (rest, server) = registered_with(Router::new().route(&path, get(document)).fallback(echo)).await;
        expose(&rest.api, server.port()).await;
        assert_eq!(rest.get(&path).await.code, 404);
        assert_eq!(reason(&rest, NAME).await, "Passed");
        let index = rest.get("/openapi/v3").await.json();
        assert_eq!(index["paths"][&API[1..]]["serverRelativeURL"].as_str(), is_valid.then_some(&*path));
        assert_eq!(rest.get(&path).await.text() == document, is_valid);
    }
}

#[tokio::test]
async fn openapi_v2_gains_the_schemas_of_a_server_and_keeps_its_own() {
    const DOCUMENT: &str = r##"{"openapi": "3.0.0", "components": {"schemas": {
        "com.example.Boat": {"properties": {"pod": {"allOf": [{"$ref": "#/components/schemas/io.k8s.api.core.v1.Pod"}]}}},
        "com.example.Broken": [], "io.k8s.api.core.v1.Pod": {"type": "string"}}}}"##;
    let routes = Router::new().route(&format!("/openapi/v3{API}"), get(DOCUMENT)).fallback(echo);
    let (rest, server) = registered_with(routes).await;
    expose(&rest.api, server.port()).await;
    assert!(rest.get("/openapi/v2").await.json()["definitions"]["com.example.Boat"].is_null());
    assert_eq!(reason(&rest, NAME).await, "Passed");
    let definitions = &rest.get("/openapi/v2").await.json()["definitions"];
    assert_eq!(
        definitions["com.example.Boat"]["properties"]["pod"]["$ref"],
        "#/definitions/io.k8s.api.core.v1.Pod"
    );
    assert_eq!(definitions["io.k8s.api.core.v1.Pod"]["type"], "object");
    assert!(definitions["com.example.Broken"].is_null());
}
