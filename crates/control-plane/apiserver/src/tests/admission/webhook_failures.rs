//! Webhooks that are dead, faulty or wrongly configured.

use axum::Router;
use xebec_apimachinery::error::Reason;
use xebec_json::json;
use xebec_state::Transaction;

use super::{MUTATING, TestWebhook, VALIDATING, configure, patch, refusal, rules, webhook_entry};
use crate::store::codec;
use crate::tests::tls_server::TlsServer;
use crate::tests::{admin, api, config_map, object, target};
use crate::{DeleteOptions, RequestContext};

#[tokio::test(start_paused = true)]
async fn the_failure_policy_decides_after_the_timeout() {
    let api = api().await;
    let silent = TlsServer::start(Router::new().fallback(std::future::pending::<()>)).await;
    let mut entry = webhook_entry("a", "configmaps", &silent.client_config("/slow"));
    entry["timeoutSeconds"] = 1.into();
    configure(&api, VALIDATING, std::slice::from_ref(&entry)).await;
    let error = refusal(&api, "configmaps", config_map("a", "x")).await;
    let expected = format!(
        "Internal error occurred: failed calling webhook \"a.example.com\": failed to call webhook: \
         Post \"{}?timeout=1s\": context deadline exceeded",
        silent.url("/slow")
    );
    assert_eq!((error.reason, error.message), (Reason::InternalError, expected));
    entry["failurePolicy"] = "Ignore".into();
    api.patch(&target(VALIDATING, "hooks"), json!({"webhooks": [entry]})).await;
    api.create("configmaps", config_map("a", "x")).await;
}

#[tokio::test]
async fn failed_calls_are_reported_once_for_their_configuration() {
    let api = api().await;
    let mut failures = api.0.admission_control().webhook_failures();
    let broken = TlsServer::start(Router::new()).await;
    let mut entry = webhook_entry("a", "*", &broken.client_config("/gone"));
    entry["failurePolicy"] = "Ignore".into();
    configure(&api, VALIDATING, &[entry]).await;
    for name in ["a", "b", "c"] {
        api.create("configmaps", config_map(name, "x")).await;
    }
    let failure = failures.try_recv().expect("a report");
    assert!(failures.is_empty());
    assert_eq!(failure.configuration.kind(), "ValidatingWebhookConfiguration");
    assert_eq!(failure.configuration.name(), "hooks");
    assert!(failure.message.starts_with("failed calling webhook \"a.example.com\": "), "{failure:?}");
}

#[tokio::test]
async fn a_broken_webhook_of_an_earlier_release_cannot_lock_the_cluster() {
    let api = api().await;
    let stored = target(MUTATING, "old");
    let webhooks =
        json!([{"rules": rules("*/*"), "timeoutSeconds": -1}, {"matchConditions": [{"expression": "]["}]}]);
    let configuration = object(json!({"apiVersion": stored.row.api_version(), "kind": stored.row.kind(),
        "metadata": {"name": "old", "uid": "1", "finalizers": ["example.com/hold"]}, "webhooks": webhooks}));
    let operations = vec![codec::put(stored.key(), &configuration)];
    api.0.store().propose(Transaction { operations, ..Transaction::default() }).await.expect("stored");
    let controller = RequestContext::system("bootstrap", 1);
    let refused = api.0.create(&controller, &target("configmaps", ""), config_map("a", "x")).await;
    assert_eq!(refused.expect_err("refused").reason, Reason::InternalError);
    let namespace = object(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "needed"}}));
    api.0.apply_missing(&controller, namespace).await.expect("a master starts");
    api.0.delete(&admin(), &stored, &DeleteOptions::default()).await.expect("deleted");
    api.patch(&stored, json!({"metadata": {"finalizers": null}})).await;
    api.create("configmaps", config_map("a", "x")).await;
}

#[tokio::test]
async fn unusable_patches_change_nothing() {
    let api = api().await;
    let webhook = TestWebhook::start(|request| {
        patch(&[(request["object"]["data"]["path"].as_str().expect("a path"), json!("kube-system"))])
    })
    .await;
    configure(&api, MUTATING, &[webhook.entry("a", "configmaps")]).await;
    let revision = api.0.state().revision();
    for (path, reason) in [
        ("", Reason::InternalError),
        ("/kind", Reason::InternalError),
        ("/metadata", Reason::InternalError),
        ("/metadata/namespace", Reason::InternalError),
        ("/immutable", Reason::InternalError),
        ("/missing/field", Reason::InternalError),
        ("/data/not a key", Reason::Invalid),
    ] {
        let error =
            refusal(&api, "configmaps", object(json!({"metadata": {"name": "a"}, "data": {"path": path}})))
                .await;
        assert_eq!(error.reason, reason, "{path}: {error}");
    }
    assert_eq!(api.0.state().revision(), revision);
}

#[tokio::test]
async fn conditions_must_compile() {
    let api = api().await;
    let mut entry = webhook_entry("a", "pods", &json!({"service": {"namespace": "default", "name": "a"}}));
    for (expression, expected) in [
        ("... [] bad expression", "compilation failed"),
        ("params.enabled", "undeclared reference to 'params'"),
        ("1 + 1", "must evaluate to bool"),
        (" ", "Required value"),
    ] {
        entry["matchConditions"] = json!([{"name": "a", "expression": expression}]);
        let error =
            refusal(&api, MUTATING, object(json!({"metadata": {"name": "a"}, "webhooks": [entry]}))).await;
        assert_eq!(error.causes[0].field, "webhooks[0].matchConditions[0].expression");
        assert!(error.message.contains(expected), "{error}");
    }
}
