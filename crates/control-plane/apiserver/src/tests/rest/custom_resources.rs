//! Custom resources. No controller runs here, so the tests establish the definitions themselves.

mod several_versions;

use xebec_json::{Value, json};
use xebec_kinds::custom::{CLEANUP_FINALIZER, DEFINITIONS};
use xebec_rpc::v1;
use xebec_rpc::v1::resources_server::Resources;
use xebec_state::{Key, Transaction};

use super::{RestFixture, TABLE, TestRequest, TestResponse};
use crate::fake::FakeApiServer;
use crate::grpc::ResourcesService;
use crate::rest::router;
use crate::store::codec;
use crate::tests::grpc::admin_request;
use crate::tests::{TestServer, object};

const ALL_DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const DEFINITION: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/boats.a.io";
const BOATS: &str = "/apis/a.io/v1/namespaces/default/boats";
const BOAT: &str = "/apis/a.io/v1/namespaces/default/boats/a";

/// A version whose spec and status have these properties.
fn version(name: &str, storage: bool, properties: Value) -> Value {
    let part = json!({"type": "object", "properties": properties});
    json!({"name": name, "served": true, "storage": storage,
        "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": part, "status": part}}}})
}

fn boats() -> Value {
    let mut version = version(
        "v1",
        true,
        json!({"crew": {"type": "integer", "maximum": 9, "default": 2}, "color": {"type": "string"}}),
    );
    version["subresources"] = json!({"status": {},
        "scale": {"specReplicasPath": ".spec.crew", "statusReplicasPath": ".status.crew"}});
    version["selectableFields"] = json!([{"jsonPath": ".spec.color"}]);
    version["additionalPrinterColumns"] =
        json!([{"name": "Crew", "type": "integer", "jsonPath": ".spec.crew", "priority": 1}]);
    let names = json!({"plural": "boats", "singular": "boat", "kind": "Boat", "listKind": "Fleet", "categories": ["all"]});
    json!({"metadata": {"name": "boats.a.io"},
        "spec": {"group": "a.io", "scope": "Namespaced", "names": names, "versions": [version]}})
}

fn established(definition: &Value) -> Value {
    json!({"acceptedNames": definition["spec"]["names"], "conditions": [{"type": "Established", "status": "True"}]})
}

async fn serving(definition: &Value) -> RestFixture {
    let rest = RestFixture::new().await;
    accepted(rest.send("POST", ALL_DEFINITIONS, definition).await);
    accepted(merge(&rest, &format!("{DEFINITION}/status"), json!({"status": established(definition)})).await);
    rest
}

async fn create(rest: &RestFixture, collection: &str, name: &str, spec: Value) -> TestResponse {
    rest.send("POST", collection, &json!({"metadata": {"name": name}, "spec": spec})).await
}

async fn merge(rest: &RestFixture, path: &str, patch: Value) -> TestResponse {
    rest.call(TestRequest::new("PATCH", path).body("application/merge-patch+json", patch.to_string())).await
}

#[track_caller]
fn accepted(response: TestResponse) -> Value {
    assert!(response.code < 300, "{}", response.text());
    response.json()
}

#[track_caller]
fn assert_refused(response: TestResponse, code: u16, detail: &str) {
    assert!(response.code == code && response.failure().contains(detail), "{}", response.text());
}

#[tokio::test]
async fn established_kinds_are_in_discovery() {
    let rest = serving(&boats()).await;
    let resources = &accepted(rest.get("/apis/a.io/v1").await)["resources"];
    assert_eq!([0, 1, 2].map(|index| &resources[index]["name"]), ["boats", "boats/status", "boats/scale"]);
    assert_eq!(resources[0]["categories"], json!(["all"]));
    assert_eq!(accepted(rest.get("/apis/a.io").await)["preferredVersion"]["version"], "v1");
    let accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
    let all = accepted(rest.call(TestRequest::new("GET", "/apis").header("accept", accept)).await);
    let last = all["items"].as_array().and_then(|groups| groups.last()).expect("a group");
    assert_eq!(last["versions"][0]["resources"][0]["resource"], "boats");

    accepted(
        merge(&rest, &format!("{DEFINITION}/status"), json!({"status": {"conditions": [{"message": "a"}]}}))
            .await,
    );
    assert_eq!((rest.get("/apis/a.io/v1").await.code, rest.get(BOATS).await.code), (404, 404));
}

#[tokio::test]
async fn a_lagging_master_finds_a_new_kind_and_never_prunes_a_new_field() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    let define_elsewhere = |properties: Value| {
        let mut definition = boats();
        definition["spec"]["versions"] = json!([version("v1", true, properties)]);
        definition["status"] = established(&definition);
        let operations = vec![codec::put(Key::new(DEFINITIONS, "", "boats.a.io"), &object(definition))];
        store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
    };
    define_elsewhere(json!({}));
    assert!(server.kinds(&server.state()).by_definition("boats.a.io").is_none());
    let rest = RestFixture { router: router(server.clone()), api: TestServer(server) };
    accepted(create(&rest, BOATS, "a", json!({})).await);

    define_elsewhere(json!({"sails": {"type": "integer"}}));
    assert_refused(create(&rest, BOATS, "b", json!({"sails": 3})).await, 503, "has just changed");
    assert_eq!(accepted(create(&rest, BOATS, "b", json!({"sails": 3})).await)["spec"]["sails"], 3);
}

#[tokio::test]
async fn grpc_discovers_and_reads_custom_kinds() {
    let rest = serving(&boats()).await;
    let boat = accepted(create(&rest, BOATS, "a", json!({})).await);
    let service = ResourcesService::new(rest.api.0.clone());
    let discovered = service.discover(admin_request(v1::DiscoverRequest::default())).await.expect("kinds");
    let v1::ResourceInfo { group, resource, .. } = discovered.into_inner().resources.pop().expect("a kind");
    let target = Some(v1::Target { group, resource, ..v1::Target::default() });
    let list = service.list(admin_request(v1::ListRequest { target, ..v1::ListRequest::default() })).await;
    let item = xebec_rpc::object::decode(list.expect("a list").into_inner().items.pop());
    assert_eq!(item.expect("a boat").into_value(), boat);
}

#[tokio::test]
async fn objects_are_pruned_defaulted_and_validated() {
    let rest = serving(&boats()).await;
    let created = create(&rest, BOATS, "a", json!({"sails": 3})).await;
    assert!(created.header("warning").contains("spec.sails"));
    assert_eq!(accepted(created)["spec"], json!({"crew": 2}));
    assert_refused(create(&rest, BOATS, "b", json!({"crew": 10})).await, 422, "spec.crew: Invalid value: 10");
    let strict = format!("{BOATS}?fieldValidation=Strict");
    let typo = json!({"metadata": {"name": "b", "lables": {}}});
    assert_refused(rest.send("POST", &strict, &typo).await, 400, r#"unknown field "metadata.lables""#);
    assert_refused(rest.call(TestRequest::new("GET", BOAT).by("ann", "crew")).await, 403, "boats");
}

#[tokio::test]
async fn status_and_scale_write_only_their_fields() {
    let rest = serving(&boats()).await;
    accepted(create(&rest, BOATS, "a", json!({})).await);
    let status = format!("{BOAT}/status");
    let scale = format!("{BOAT}/scale");
    let boat = accepted(merge(&rest, &status, json!({"spec": {"crew": 5}, "status": {"crew": 3}})).await);
    assert_eq!([&boat["metadata"]["generation"], &boat["spec"]["crew"], &boat["status"]["crew"]], [1, 2, 3]);
    let scaled = accepted(merge(&rest, &scale, json!({"spec": {"replicas": 4}})).await);
    assert_eq!([&scaled["spec"]["replicas"], &scaled["status"]["replicas"]], [4, 3]);
    assert_eq!(accepted(rest.get(BOAT).await)["spec"], json!({"crew": 4}));
    assert_refused(merge(&rest, &scale, json!({"spec": {"replicas": 10}})).await, 422, "spec.crew");
    assert_refused(merge(&rest, &status, json!({"status": {"crew": -1}})).await, 422, "non-negative");
}

#[tokio::test]
async fn lists_have_the_kind_fields_and_columns_of_the_definition() {
    let rest = serving(&boats()).await;
    let red = accepted(create(&rest, BOATS, "a", json!({"color": "red"})).await);
    accepted(create(&rest, BOATS, "b", json!({})).await);
    let list = accepted(rest.get(&format!("{BOATS}?fieldSelector=spec.color%3Dred")).await);
    assert_eq!((&list["kind"], &list["items"]), (&json!("Fleet"), &json!([red])));
    assert_refused(rest.get(&format!("{BOATS}?fieldSelector=spec.crew%3D2")).await, 400, "not supported");
    let table = accepted(rest.call(TestRequest::new("GET", BOATS).header("accept", TABLE)).await);
    assert_eq!(table["rows"][0]["cells"], json!(["a", 2]));
    assert_eq!(table["columnDefinitions"][1]["priority"], 1);
}

#[tokio::test]
async fn a_new_schema_applies_on_read() {
    let rest = serving(&boats()).await;
    accepted(create(&rest, BOATS, "a", json!({})).await);
    let versions = [version("v1", true, json!({"color": {"type": "string", "default": "blue"}}))];
    accepted(merge(&rest, DEFINITION, json!({"spec": {"versions": versions}})).await);
    assert_eq!(accepted(rest.get(BOAT).await)["spec"], json!({"color": "blue"}));
    assert_eq!(accepted(rest.get(BOATS).await)["items"][0]["spec"], json!({"color": "blue"}));
}

#[tokio::test]
async fn harmful_changes_of_a_definition_are_refused() {
    let rest = serving(&boats()).await;
    for (spec, detail) in [
        (json!({"scope": "Cluster"}), "field is immutable"),
        (json!({"names": {"kind": "Ship"}}), "field is immutable"),
        (json!({"versions": [version("v2", true, json!({}))]}), "status.storedVersions[0]"),
        (json!({"versions": [version("v1", true, json!({"crew": {}}))]}), "properties[crew].type: Required"),
    ] {
        assert_refused(merge(&rest, DEFINITION, json!({"spec": spec})).await, 422, detail);
    }
}

#[tokio::test(start_paused = true)]
async fn watches_see_the_cleanup_and_end_with_the_definition() {
    let rest = serving(&boats()).await;
    accepted(create(&rest, BOATS, "a", json!({})).await);
    let started_at = tokio::time::Instant::now();
    let watch = TestRequest::new("GET", &format!("{BOATS}?watch=true&timeoutSeconds=60"));
    let cleanup = async {
        let deleted = accepted(rest.call(TestRequest::new("DELETE", DEFINITION)).await);
        assert_eq!(deleted["metadata"]["finalizers"], json!([CLEANUP_FINALIZER]));
        assert_refused(create(&rest, BOATS, "b", json!({})).await, 403, "definition is terminating");
        tokio::task::yield_now().await;
        accepted(rest.call(TestRequest::new("DELETE", BOAT)).await);
        accepted(merge(&rest, DEFINITION, json!({"metadata": {"finalizers": null}})).await);
    };
    let (events, ()) = tokio::join!(rest.lines(watch, usize::MAX), cleanup);
    assert_eq!(events.iter().map(|event| &event["type"]).collect::<Vec<_>>(), ["ADDED", "DELETED"]);
    assert_eq!((started_at.elapsed().as_secs(), rest.get(BOATS).await.code), (0, 404));
}

#[tokio::test]
async fn quotas_limit_custom_objects() {
    let rest = serving(&boats()).await;
    let hard = json!({"hard": {"count/boats.a.io": "1"}});
    accepted(create(&rest, "/api/v1/namespaces/default/resourcequotas", "q", hard).await);
    accepted(create(&rest, BOATS, "a", json!({})).await);
    assert_refused(create(&rest, BOATS, "b", json!({})).await, 403, "exceeded quota");
}

#[tokio::test]
async fn the_name_of_a_built_in_kind_brings_none_of_its_rules() {
    for kind in ["NetworkPolicy", "Pod", "CertificateSigningRequest", "Namespace"] {
        let mut definition = boats();
        definition["spec"]["names"]["kind"] = kind.into();
        let anything = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
        definition["spec"]["versions"] =
            json!([{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": anything}}]);
        let rest = serving(&definition).await;
        let spec = json!({"finalizers": ["a"], "hostNetwork": false});
        let created = create(&rest, BOATS, "a.b", spec.clone()).await;
        assert_eq!(created.header("warning"), "", "{kind}");
        assert_eq!(accepted(created)["spec"], spec, "{kind}");
        let deleted = accepted(rest.call(TestRequest::new("DELETE", &format!("{BOATS}/a.b"))).await);
        assert_eq!(deleted["status"], "Success", "{kind}");
    }
}
