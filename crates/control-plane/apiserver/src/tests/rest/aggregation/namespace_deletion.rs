//! The aggregated objects of a terminating namespace.

use std::sync::{Arc, Mutex};

use axum::routing::delete;
use expect_test::expect;
use http::{StatusCode, Uri};
use xebec_apimachinery::object::Object;

use super::*;
use crate::tests::object;

type DeletedPaths = Arc<Mutex<Vec<String>>>;

/// Boats can be deleted at once, oars only one by one, and wrecks not at all. One oar stays.
fn routes(deleted: DeletedPaths) -> Router {
    let kinds = [
        ("boats", true, "delete"),
        ("oars", true, "delete"),
        ("wrecks", true, "delete"),
        ("seas", false, "delete"),
        ("tides", true, "list"),
    ];
    let kinds = kinds
        .map(|(name, namespaced, verb)| json!({"name": name, "namespaced": namespaced, "verbs": [verb]}));
    let record = delete(move |uri: Uri| async move {
        deleted.lock().expect("not poisoned").push(uri.path().to_owned());
    });
    let oars = json!({"items": [{"metadata": {"name": "a?b", "finalizers": ["sea.io/keep"]}}]});
    let path = |rest: &str| format!("{API}/namespaces/old/{rest}");
    Router::new()
        .route(API, get(Json(json!({"resources": kinds}))))
        .route(&path("boats"), record.clone().get(Json(json!({"items": []}))))
        .route(&path("oars"), get(Json(oars)))
        .route(&path("oars/{name}"), record)
        .fallback(|| async { StatusCode::INTERNAL_SERVER_ERROR })
}

async fn terminating_namespace(rest: &RestFixture) -> Object {
    rest.send("POST", "/api/v1/namespaces", &json!({"metadata": {"name": "old"}})).await;
    object(rest.call(TestRequest::new("DELETE", "/api/v1/namespaces/old")).await.json())
}

#[tokio::test]
async fn sweeps_report_what_stays_and_what_fails() {
    let deleted = DeletedPaths::default();
    let (rest, server) = registered_with(routes(deleted.clone())).await;
    let api = &rest.api.0;
    let namespace = terminating_namespace(&rest).await;
    assert_eq!(api.aggregator().request_sweep(&namespace), None);
    api.aggregator().sweep_unfinished().await;
    assert!(
        api.aggregator()
            .request_sweep(&namespace)
            .expect("swept")
            .stale_versions
            .contains("wardle.example.com/v1")
    );

    expose(&rest.api, server.port()).await;
    assert_eq!(reason(&rest, NAME).await, "Passed");
    api.aggregator().sweep_unfinished().await;
    expect![[r#"
        RemainingContent {
            objects: {
                "oars.wardle.example.com": 1,
            },
            finalizers: {
                "sea.io/keep": 1,
            },
            stale_versions: {},
            failures: {
                "wrecks.wardle.example.com: the server answered 500 Internal Server Error: \"\"",
            },
        }
    "#]]
    .assert_debug_eq(&api.aggregator().request_sweep(&namespace).expect("swept"));
    let expected = ["boats", "oars/a%3Fb"].map(|rest| format!("{API}/namespaces/old/{rest}"));
    assert_eq!(*deleted.lock().expect("not poisoned"), expected);

    rest.call(TestRequest::new("DELETE", &format!("{SERVICES}/{NAME}"))).await;
    assert!(api.aggregator().request_sweep(&namespace).expect("no API is left").is_empty());
}

#[tokio::test]
async fn sweeps_end_once_a_namespace_is_empty_and_spare_other_namespaces() {
    let (rest, server) = registered().await;
    expose(&rest.api, server.port()).await;
    assert_eq!(reason(&rest, NAME).await, "Passed");
    let api = &rest.api.0;
    let mut namespace = terminating_namespace(&rest).await;
    api.aggregator().request_sweep(&namespace);
    assert!(api.aggregator().sweep_unfinished().await);
    assert!(api.aggregator().request_sweep(&namespace).expect("swept").is_empty());

    namespace.set(&["metadata", "uid"], "earlier");
    api.aggregator().request_sweep(&namespace);
    api.aggregator().request_sweep(&object(rest.get("/api/v1/namespaces/default").await.json()));
    assert!(!api.aggregator().sweep_unfinished().await);
}
