//! The REST verbs of every kind in the resource table.

use xebec_json::{Value, json};
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;

use super::super::samples::{sample, status};
use super::{METADATA, RestFixture, TABLE, TestRequest};

fn version_path(row: &Resource) -> String {
    let version = row.version();
    if row.group().is_empty() {
        format!("/api/{version}")
    } else {
        format!("/apis/{}/{version}", row.group())
    }
}

fn collection(row: &Resource) -> String {
    let namespace = if row.namespaced { "/namespaces/default" } else { "" };
    format!("{}{namespace}/{}", version_path(row), row.plural())
}

/// Runs a check for every kind, on a server with one object of that kind.
async fn for_every_row(check: impl AsyncFn(&RestFixture, &'static Resource, Value)) {
    for row in resource_table::all() {
        let rest = RestFixture::new().await;
        let sample = sample(row, "first").into_value();
        let created = rest.send("POST", &collection(row), &sample).await;
        assert_eq!(created.code, 201, "{}: {}", row.kind(), created.text());
        check(&rest, row, created.json()).await;
    }
}

fn name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().expect("a name")
}

#[tokio::test(start_paused = true)]
async fn every_kind_is_created_read_listed_and_deleted() {
    for_every_row(async |rest: &RestFixture, row: &'static Resource, created: Value| {
        let kind = row.kind();
        let path = format!("{}/{}", collection(row), name(&created));
        assert_eq!((&created["kind"], &created["apiVersion"]), (&json!(kind), &json!(row.api_version())));
        assert_eq!(rest.get(&path).await.json(), created, "{kind}");

        for path in [collection(row), format!("{}/{}", version_path(row), row.plural())] {
            let list = rest.get(&path).await.json();
            assert_eq!(list["kind"], json!(format!("{kind}List")), "{kind}");
            assert_eq!(list["apiVersion"], json!(row.api_version()), "{kind}");
            let version = list["metadata"]["resourceVersion"].as_str().unwrap_or_default();
            assert_eq!(version, rest.api.0.state().revision().to_string(), "{kind}: a real version");
            let items = list["items"].as_array().expect("items");
            let found = items.iter().find(|item| name(item) == name(&created)).expect("it is in the list");
            assert_eq!(found["metadata"], created["metadata"], "{kind}");
            assert_eq!(found.get("kind"), None, "{kind}: items omit their kind");
        }

        let patch = TestRequest::new("PATCH", &path)
            .body("application/merge-patch+json", json!({"metadata": {"labels": {"a": "b"}}}).to_string());
        let patched = rest.call(patch).await;
        assert_eq!((patched.code, &patched.json()["metadata"]["labels"]["a"]), (200, &json!("b")), "{kind}");
        let put = rest.send("PUT", &path, &patched.json()).await;
        assert_eq!((put.code, put.json()), (200, patched.json()), "{kind}: nothing changed");
        let stale = rest.send("PUT", &path, &created).await;
        assert_eq!(stale.code, 409, "{kind}: {}", stale.text());

        let gone = rest.call(TestRequest::new("DELETE", &path)).await;
        assert_eq!(gone.code, 200, "{kind}: {}", gone.text());
        if kind == "Namespace" {
            assert_eq!(gone.json()["status"]["phase"], "Terminating");
            return;
        }
        let output = gone.json();
        let uid =
            if output["kind"] == "Status" { &output["details"]["uid"] } else { &output["metadata"]["uid"] };
        assert_eq!(*uid, created["metadata"]["uid"], "{kind}");
        if output["metadata"]["finalizers"].is_array() {
            let unprotected = json!({"metadata": {"finalizers": null}}).to_string();
            rest.call(TestRequest::new("PATCH", &path).body("application/merge-patch+json", unprotected))
                .await;
        }
        let missing = rest.get(&path).await;
        assert_eq!(missing.code, 404, "{kind}");
        let details = json!({"name": name(&created), "kind": row.plural(), "group": row.group()});
        for (key, value) in missing.json()["details"].as_object().expect("details") {
            assert_eq!(*value, details[key], "{kind}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn every_kind_supports_tables_and_metadata_only() {
    for_every_row(async |rest: &RestFixture, row: &'static Resource, created: Value| {
        let kind = row.kind();
        let table = rest.call(TestRequest::new("GET", &collection(row)).header("accept", TABLE)).await.json();
        assert_eq!((&table["kind"], &table["apiVersion"]), (&json!("Table"), &json!("meta.k8s.io/v1")));
        assert_ne!(table["metadata"]["resourceVersion"], json!("0"), "{kind}");
        let columns = table["columnDefinitions"].as_array().expect("columns");
        assert!(columns.iter().any(|column| column["priority"] == 0), "{kind}");
        for row in table["rows"].as_array().expect("rows") {
            assert_eq!(row["cells"].as_array().map(Vec::len), Some(columns.len()), "{kind}");
            assert_eq!(row["object"]["kind"], "PartialObjectMetadata", "{kind}");
        }
        let one = format!("{}/{}", collection(row), name(&created));
        let table = rest
            .call(TestRequest::new("GET", &format!("{one}?includeObject=Object")).header("accept", TABLE));
        assert_eq!(table.await.json()["rows"][0]["object"], created, "{kind}");
        let table =
            rest.call(TestRequest::new("GET", &format!("{one}?includeObject=None")).header("accept", TABLE));
        assert_eq!(table.await.json()["rows"][0]["object"], Value::Null, "{kind}");

        let list =
            rest.call(TestRequest::new("GET", &collection(row)).header("accept", METADATA)).await.json();
        assert_eq!(list["kind"], "PartialObjectMetadataList", "{kind}");
        let items = list["items"].as_array().expect("items");
        let found = items.iter().find(|item| name(item) == name(&created)).expect("it is in the list");
        assert_eq!(found["metadata"], created["metadata"], "{kind}");
        assert_eq!(found.as_object().map(xebec_json::Map::len), Some(3), "{kind}: and nothing else");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn every_kind_can_be_watched_after_a_list() {
    for_every_row(async |rest: &RestFixture, row: &'static Resource, created: Value| {
        let kind = row.kind();
        let before = created["metadata"]["resourceVersion"].as_str().expect("a version");
        let path = format!("{}/{}", collection(row), name(&created));
        let patch = json!({"metadata": {"labels": {"a": "b"}}}).to_string();
        rest.call(TestRequest::new("PATCH", &path).body("application/merge-patch+json", patch)).await;

        let from = format!(
            "{}?watch=true&resourceVersion={before}&allowWatchBookmarks=true&timeoutSeconds=40",
            collection(row)
        );
        let seen = rest.lines(TestRequest::new("GET", &from), 2).await;
        assert_eq!((&seen[0]["type"], name(&seen[0]["object"])), (&json!("MODIFIED"), name(&created)), "{kind}");
        assert_eq!((&seen[1]["type"], &seen[1]["object"]["kind"]), (&json!("BOOKMARK"), &json!(kind)));
        let version = seen[1]["object"]["metadata"]["resourceVersion"].as_str().unwrap_or_default();
        assert_eq!(version, rest.api.0.state().revision().to_string(), "{kind}");

        let by_name = format!("{path}?watch=1&timeoutSeconds=1");
        let seen = rest.lines(TestRequest::new("GET", &by_name).header("accept", TABLE), 9).await;
        assert_eq!(seen.len(), 1, "{kind}: one object, and then the end");
        assert_eq!((&seen[0]["type"], &seen[0]["object"]["kind"]), (&json!("ADDED"), &json!("Table")));
        assert_eq!(seen[0]["object"]["rows"].as_array().map(Vec::len), Some(1), "{kind}");

        let initial = format!(
            "{}/{}?watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true\
             &fieldSelector=metadata.name%3D{}",
            version_path(row),
            row.plural(),
            name(&created).replace(':', "%3A")
        );
        let seen = rest.lines(TestRequest::new("GET", &initial), 2).await;
        assert_eq!((&seen[0]["type"], &seen[1]["type"]), (&json!("ADDED"), &json!("BOOKMARK")), "{kind}");
        let annotations = &seen[1]["object"]["metadata"]["annotations"];
        assert_eq!(annotations["k8s.io/initial-events-end"], "true", "{kind}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn status_and_scale_routes_match_discovery() {
    for_every_row(async |rest: &RestFixture, row: &'static Resource, created: Value| {
        let kind = row.kind();
        let path = format!("{}/{}", collection(row), name(&created));
        if row.has_subresource("status") {
            let expected = status(row, "first");
            let patch = TestRequest::new("PATCH", &format!("{path}/status"))
                .body("application/merge-patch+json", json!({"status": expected}).to_string());
            let patched = rest.call(patch).await;
            assert_eq!(patched.code, 200, "{kind}: {}", patched.text());
            assert_eq!(rest.get(&format!("{path}/status")).await.json(), patched.json(), "{kind}");
            assert_eq!(rest.get(&path).await.json()["status"], patched.json()["status"], "{kind}");
        } else {
            assert_eq!(rest.get(&format!("{path}/status")).await.code, 404, "{kind}");
        }
        if row.has_subresource("scale") {
            let patch = TestRequest::new("PATCH", &format!("{path}/scale"))
                .body("application/merge-patch+json", r#"{"spec": {"replicas": 5}}"#);
            let scale = rest.call(patch).await.json();
            assert_eq!((&scale["kind"], &scale["spec"]["replicas"]), (&json!("Scale"), &json!(5)), "{kind}");
            assert_eq!(rest.get(&path).await.json()["spec"]["replicas"], 5, "{kind}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn every_collection_can_be_deleted_by_a_selector() {
    for_every_row(async |rest: &RestFixture, row: &'static Resource, created: Value| {
        let kind = row.kind();
        let path = format!("{}/{}", collection(row), name(&created));
        let none = format!("{}?labelSelector=nobody%3Dhas-this", collection(row));
        if kind == "Namespace" {
            let refused = rest.call(TestRequest::new("DELETE", &collection(row))).await.failure();
            let expected_message =
                "405 MethodNotAllowed: deletecollection is not supported on resources of kind \"namespaces\"";
            assert_eq!(refused, expected_message, "namespaces cannot be deleted in bulk");
            assert_eq!(rest.get(&path).await.json(), created);
            return;
        }
        assert_eq!(rest.call(TestRequest::new("DELETE", &none)).await.json()["items"], json!([]), "{kind}");
        assert_eq!(rest.get(&path).await.code, 200, "{kind}");
        let own = name(&created).replace(':', "%3A");
        let own = format!("{}?fieldSelector=metadata.name%3D{own}", collection(row));
        let dry_run_result = rest.call(TestRequest::new("DELETE", &format!("{own}&dryRun=All"))).await;
        assert_eq!(
            dry_run_result.json()["items"].as_array().map(Vec::len),
            Some(1),
            "{kind}: {}",
            dry_run_result.text()
        );
        assert_eq!(rest.get(&path).await.json(), created, "{kind}: a dry run leaves everything");
        let gone = rest.call(TestRequest::new("DELETE", &own)).await;
        assert_eq!((gone.code, name(&gone.json()["items"][0])), (200, name(&created)), "{kind}");
        let left = rest.get(&path).await;
        let going = left.json()["metadata"]["deletionTimestamp"].is_string();
        assert!(left.code == 404 || going, "{kind}: {}", left.text());
    })
    .await;
}
