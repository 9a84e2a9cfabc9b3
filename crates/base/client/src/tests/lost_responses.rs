//! Writes whose response is lost: which are repeated with another master, and which are not.

use std::sync::Arc;
use std::time::Duration;

use super::*;
use crate::fake::{FakeMaster, Fault, client_for};
use crate::{Client, ClientSettings, DeleteParams, Patch};

/// Two masters that share a store with the ConfigMap `a`. The first master gets the first request.
async fn two_masters() -> (FakeMaster, FakeMaster, Client, Object) {
    let first = FakeMaster::start().await;
    let second = FakeMaster::with_store(Arc::clone(&first.store)).await;
    let stored = first.store.put(config_map("a", "1"));
    let client = client_for(&[&first, &second]).with_settings(ClientSettings {
        deadline: Duration::from_secs(5),
        attempt_timeout: Duration::from_millis(200),
        ..ClientSettings::default()
    });
    (first, second, client, stored)
}

fn lost_response() -> Fault {
    Fault::DoThenFail(ApiError::new(Reason::Timeout, "no quorum in time"))
}

fn value(fake: &FakeMaster) -> Option<String> {
    let object = fake.store.get("configmaps", "default", "a");
    object.map(|object| object.text(&["data", "key"]).to_owned())
}

fn set(value: &str) -> Patch {
    Patch::Merge(json!({"data": {"key": value}}))
}

fn assert_unknown(error: &ApiError) {
    assert_eq!(error.reason, Reason::Timeout);
    let suffix = "the request may or may not have taken effect; check before retrying";
    assert!(error.message.ends_with(suffix), "{error}");
}

#[tokio::test]
async fn writes_bound_to_a_version_or_object_are_repeated() {
    let (first, second, client, stored) = two_masters().await;
    first.fail_next(Fault::Hang);
    let patch = Patch::Merge(
        json!({"metadata": {"resourceVersion": stored.resource_version()}, "data": {"key": "2"}}),
    );
    let patched =
        client.patch(config_maps(), "default", "a", &patch).await.expect("the second master responds");
    assert_eq!(patched.text(&["data", "key"]), "2");
    second.fail_next(Fault::Hang);
    let mut changed = patched.clone();
    changed.set(&["data", "key"], "3");
    client.update(config_maps(), &changed).await.expect("the first master responds");
    assert_eq!(value(&first).as_deref(), Some("3"));
    first.fail_next(Fault::Hang);
    let params = DeleteParams { uid: stored.uid().to_owned(), ..DeleteParams::default() };
    client.delete(config_maps(), "default", "a", &params).await.expect("the second master responds");
    assert_eq!(value(&first), None);
}

/// The first attempt was executed. The second one affects neither a later version nor another
/// object.
#[tokio::test]
async fn repeated_writes_do_not_undo_later_changes() {
    let (first, _second, client, stored) = two_masters().await;
    first.fail_next(lost_response());
    let patch = Patch::Merge(
        json!({"metadata": {"resourceVersion": stored.resource_version()}, "data": {"key": "2"}}),
    );
    let error =
        client.patch(config_maps(), "default", "a", &patch).await.expect_err("the resource version is stale");
    assert_eq!((error.reason, value(&first).as_deref()), (Reason::Conflict, Some("2")));
}

#[tokio::test]
async fn a_patch_without_a_version_is_verified_instead_of_repeated() {
    let (first, second, client, _) = two_masters().await;
    first.fail_next(lost_response());
    let patched = client.patch(config_maps(), "default", "a", &set("2")).await.expect("it took effect");
    assert_eq!((patched.text(&["data", "key"]), patched.resource_version()), ("2", "2"));
    assert_eq!(second.take_calls(), ["get configmaps default/a"]);

    // Changes by others stay, whether the patch was executed before them or not at all.
    second.fail_next(Fault::Hang);
    first.store.put(config_map("a", "another writer"));
    for patch in [set("3"), Patch::Strategic(json!({"data": {"key": null}}))] {
        let error =
            client.patch(config_maps(), "default", "a", &patch).await.expect_err("the outcome is unknown");
        assert_unknown(&error);
        assert_eq!(value(&first).as_deref(), Some("another writer"));
        first.fail_next(Fault::Hang);
    }
}

#[tokio::test]
async fn unbound_updates_and_deletes_are_not_repeated() {
    let (first, second, client, _) = two_masters().await;
    first.fail_next(lost_response());
    let error =
        client.update(config_maps(), &config_map("a", "2")).await.expect_err("the outcome is unknown");
    assert_unknown(&error);
    second.fail_next(lost_response());
    let error = client.delete(config_maps(), "default", "a", &DeleteParams::default()).await;
    assert_unknown(&error.expect_err("the outcome is unknown"));
    assert_eq!(first.take_calls(), ["update configmaps default/a"]);
    assert_eq!(second.take_calls(), ["delete configmaps default/a"]);
}

#[tokio::test]
async fn a_dry_run_is_repeated() {
    let (first, second, client, _) = two_masters().await;
    let settings = ClientSettings { dry_run: true, ..client.settings().clone() };
    first.fail_next(Fault::Hang);
    let created = client.with_settings(settings).create(config_maps(), &config_map("b", "1")).await;
    assert_eq!(created.expect("the second master responds").name(), "b");
    assert_eq!(second.take_calls(), ["create configmaps default/b"]);
}

/// A master that shuts down drops requests that it has not started.
#[tokio::test]
async fn requests_that_a_master_did_not_read_are_repeated() {
    let second = FakeMaster::start().await;
    second.store.put(config_map("a", "1"));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let first = format!("http://{}", listener.local_addr().expect("bound"));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let mut connection = h2::server::handshake(stream).await.expect("HTTP/2");
            while let Some(Ok((_, mut respond))) = connection.accept().await {
                respond.send_reset(h2::Reason::REFUSED_STREAM);
            }
        }
    });
    let servers = vec![first.parse().expect("a server"), second.server()];
    let anonymous = crate::Credentials { trust: crate::Trust::None, identity: crate::Identity::Anonymous };
    let client = Client::new(servers, &anonymous).expect("usable");
    client.patch(config_maps(), "default", "a", &set("2")).await.expect("the second master responds");
    assert_eq!(second.take_calls(), ["patch configmaps default/a"]);
}
