//! Requests with several masters.

use std::time::Duration;

use super::*;
use crate::fake::{FakeMaster, Fault, client_for};
use crate::{ClientSettings, DeleteParams, ListParams, Patch};

fn with_short_timeouts() -> ClientSettings {
    ClientSettings {
        deadline: Duration::from_millis(900),
        attempt_timeout: Duration::from_millis(200),
        ..ClientSettings::default()
    }
}

#[tokio::test]
async fn objects_can_be_created_changed_and_deleted() {
    let fake = FakeMaster::start().await;
    let client = client_for(&[&fake]);
    let resource = config_maps();
    let created = client.create(resource, &config_map("a", "1")).await.expect("created");
    assert_eq!(created.resource_version(), "1");
    let mut changed = created.clone();
    changed.set(&["data", "key"], "2");
    client.update(resource, &changed).await.expect("updated");
    let error = client.update(resource, &changed).await.expect_err("the resource version is stale");
    assert_eq!(error.reason, Reason::Conflict);
    let patch = Patch::Merge(json!({"data": {"key": null, "more": "3"}}));
    let patched = client.patch(resource, "default", "a", &patch).await.expect("patched");
    assert_eq!(patched.get(&["data"]), Some(&json!({"more": "3"})));
    client.delete(resource, "default", "a", &DeleteParams::default()).await.expect("deleted");
    assert_eq!(client.find(resource, "default", "a").await, Ok(None));
    let error = client.get(resource, "default", "a").await.expect_err("gone");
    assert_eq!(error, ApiError::not_found("", "configmaps", "a"));
}

#[tokio::test]
async fn a_list_reads_all_pages() {
    let fake = FakeMaster::start().await;
    for number in 0..1100 {
        fake.store.put(config_map(&format!("m{number:04}"), ""));
    }
    let list = client_for(&[&fake]).list(config_maps(), "", &ListParams::default()).await.expect("listed");
    assert_eq!((list.items.len(), list.resource_version.as_str()), (1100, "1100"));
    assert_eq!(fake.take_calls(), ["list configmaps /"; 3]);
}

#[tokio::test]
async fn later_requests_skip_a_failed_master() {
    let mut first = FakeMaster::start().await;
    let second = FakeMaster::with_store(std::sync::Arc::clone(&first.store)).await;
    let client = client_for(&[&first, &second]);
    client.create(config_maps(), &config_map("a", "1")).await.expect("created by the first");
    first.stop().await;
    client.get(config_maps(), "default", "a").await.expect("answered by the second");
    client.create(config_maps(), &config_map("b", "1")).await.expect("created by the second");
    assert_eq!(first.take_calls(), ["create configmaps default/a"]);
    assert_eq!(second.take_calls(), ["get configmaps default/a", "create configmaps default/b"]);
}

#[tokio::test]
async fn not_found_does_not_cause_a_failover() {
    let first = FakeMaster::start().await;
    let second = FakeMaster::with_store(std::sync::Arc::clone(&first.store)).await;
    let client = client_for(&[&first, &second]);
    for name in ["a", "b"] {
        assert_eq!(client.find(config_maps(), "default", name).await, Ok(None));
    }
    assert_eq!(first.take_calls(), ["get configmaps default/a", "get configmaps default/b"]);
    assert_eq!(second.take_calls(), Vec::<String>::new());
}

#[tokio::test]
async fn a_create_is_repeated_only_if_it_was_not_executed() {
    let first = FakeMaster::start().await;
    let second = FakeMaster::with_store(std::sync::Arc::clone(&first.store)).await;
    let client = client_for(&[&first, &second]);
    first.fail_next(Fault::Refuse(no_leader()));
    client.create(config_maps(), &config_map("a", "1")).await.expect("created by the second");
    second.fail_next(Fault::DoThenFail(ApiError::new(Reason::Timeout, "no quorum in time")));
    let error =
        client.create(config_maps(), &config_map("b", "1")).await.expect_err("the outcome is unknown");
    assert_eq!(error.reason, Reason::Timeout);
    let message = format!(
        "{}: no quorum in time: the request may or may not have taken effect; check before retrying",
        second.server()
    );
    assert_eq!(error.message, message);
    assert_eq!(first.take_calls(), ["create configmaps default/a"]);
}

#[tokio::test]
async fn a_request_that_times_out_leaves_its_connection_usable() {
    let master = FakeMaster::start().await;
    let client = client_for(&[&master]).with_settings(with_short_timeouts());
    let connection = client.pool.current();
    connection.channel().await.expect("connected");
    master.fail_next(Fault::Hang);
    let error = client.create(config_maps(), &config_map("a", "1")).await.expect_err("no answer");
    assert_eq!(error.reason, Reason::Timeout);
    assert!(client.pool.current().is_same_as(&connection));
}

#[tokio::test]
async fn the_deadline_error_lists_all_masters() {
    let mut first = FakeMaster::start().await;
    let second = FakeMaster::start().await;
    let client = client_for(&[&first, &second]).with_settings(with_short_timeouts());
    first.stop().await;
    for _ in 0..20 {
        second.fail_next(Fault::Refuse(no_leader()));
    }
    let error = client.get(config_maps(), "default", "a").await.expect_err("no leader");
    assert_eq!(error.reason, Reason::ServiceUnavailable);
    let message =
        error.message.replace(&first.server().to_string(), "A").replace(&second.server().to_string(), "B");
    assert_eq!(message, "no master is available: A: Connection refused (os error 111); B: no leader");
}

#[tokio::test]
async fn a_master_that_sends_a_stream_away_is_left() {
    let first = FakeMaster::start().await;
    let second = FakeMaster::start().await;
    let client = client_for(&[&first, &second]);
    for (error, next) in [(ApiError::new(Reason::Forbidden, "no"), &first), (no_leader(), &second)] {
        let status = xebec_transport::error::to_status(&error);
        client.hold_stream(|_| async { Err(status) }).await.expect("a master answers");
        assert_eq!(*client.pool.current().server(), next.server());
    }
}
