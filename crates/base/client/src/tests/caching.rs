//! A cache with masters that stop and start.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::broadcast::Receiver;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::fake::{FakeMaster, client_for};
use crate::{Cache, CacheGroup, CacheSelection, Change, Client};

async fn next(changes: &mut Receiver<Change>) -> String {
    let change =
        timeout(Duration::from_secs(5), changes.recv()).await.expect("a change").expect("not lagging");
    match change {
        Change::Applied(object) => format!("+{}={}", object.name(), object.text(&["data", "key"])),
        Change::Deleted(object) => format!("-{}", object.name()),
    }
}

#[tokio::test]
async fn a_watch_resumes_with_another_master() {
    let mut first = FakeMaster::start().await;
    let second = FakeMaster::with_store(Arc::clone(&first.store)).await;
    let store = Arc::clone(&first.store);
    store.put(config_map("a", "1"));
    let (cache, mut changes) =
        Cache::start(client_for(&[&first, &second]), CacheSelection::all(config_maps()));
    assert!(cache.synced().await);
    assert_eq!(next(&mut changes).await, "+a=1");
    store.put(config_map("a", "2"));
    assert_eq!(next(&mut changes).await, "+a=2");
    first.stop().await;
    store.put(config_map("b", "1"));
    let _ = store.remove("configmaps", "default", "a");
    assert_eq!(next(&mut changes).await, "+b=1");
    assert_eq!(next(&mut changes).await, "-a");
    assert!(cache.get("default", "a").is_none());
    assert_eq!(cache.list().iter().map(|o| o.name().to_owned()).collect::<Vec<_>>(), ["b"]);
    // The watch resumed at its revision: the second master got no list request.
    assert_eq!(second.take_calls(), ["watch configmaps /"]);
    cache.stop().await;
}

#[tokio::test]
async fn a_watch_leaves_a_master_that_lost_its_peers() {
    let first = FakeMaster::start().await;
    let second = FakeMaster::with_store(Arc::clone(&first.store)).await;
    let store = Arc::clone(&first.store);
    store.put(config_map("a", "1"));
    let (cache, mut changes) =
        Cache::start(client_for(&[&first, &second]), CacheSelection::all(config_maps()));
    assert_eq!(next(&mut changes).await, "+a=1");
    first.cut_off();
    store.put(config_map("b", "1"));
    assert_eq!(next(&mut changes).await, "+b=1");
    assert_eq!(second.take_calls(), ["watch configmaps /"]);
    cache.stop().await;
}

#[tokio::test]
async fn a_compacted_revision_is_listed_again() {
    let mut first = FakeMaster::start().await;
    let second = FakeMaster::with_store(Arc::clone(&first.store)).await;
    let store = Arc::clone(&first.store);
    store.put(config_map("a", "1"));
    let (cache, mut changes) =
        Cache::start(client_for(&[&first, &second]), CacheSelection::all(config_maps()));
    assert_eq!(next(&mut changes).await, "+a=1");
    first.stop().await;
    let _ = store.remove("configmaps", "default", "a");
    store.put(config_map("b", "1"));
    store.compact();
    assert_eq!(next(&mut changes).await, "-a");
    assert_eq!(next(&mut changes).await, "+b=1");
    assert_eq!(cache.list().len(), 1);
}

#[tokio::test]
async fn a_group_syncs_all_caches_and_reports_a_change_of_any() {
    let master = FakeMaster::start().await;
    master.store.put(config_map("a", "1"));
    let client = client_for(&[&master]);
    let mut group = CacheGroup::default();
    let cancel = CancellationToken::new();
    let secrets = group.start(&client, CacheSelection::all(("", "secrets")));
    let names =
        group.start_with(&client, CacheSelection::all(config_maps()), |object| object.name().to_owned());
    assert!(group.synced(&cancel).await && secrets.is_synced());
    assert_eq!(names.list().len(), 1);

    master.store.put(config_map("b", "1"));
    assert_eq!(timeout(Duration::from_secs(5), group.changed(&cancel)).await, Ok(true));
    assert_eq!(names.list().len(), 2);
    group.stop().await;
}

#[tokio::test]
async fn a_group_starts_from_its_copy_until_a_master_answers() {
    let mut first = FakeMaster::start().await;
    let folder = tempfile::tempdir().expect("a folder");
    let store = Arc::clone(&first.store);
    let cancel = CancellationToken::new();
    let start = |client: &Client| {
        let mut group = CacheGroup::new(Some(folder.path().to_owned()));
        (group.start(client, CacheSelection::all(config_maps())), group)
    };
    let names =
        |cache: &Cache| cache.list().iter().map(|object| object.name().to_owned()).collect::<Vec<_>>();
    store.put(config_map("a", "1"));
    let client = client_for(&[&first]);
    let (_, mut group) = start(&client);
    assert!(group.synced(&cancel).await);
    store.put(config_map("b", "1"));
    let is_saved = || {
        std::fs::read_to_string(folder.path().join("configmaps.json"))
            .is_ok_and(|text| text.contains("\"b\""))
    };
    let mut polls = tokio::time::interval(Duration::from_millis(10));
    let saved = async {
        while !is_saved() {
            polls.tick().await;
        }
    };
    timeout(Duration::from_secs(30), saved).await.expect("the change is saved");
    group.stop().await;
    first.stop().await;

    let (cache, mut group) = start(&client);
    assert_eq!(timeout(Duration::from_secs(30), group.synced(&cancel)).await, Ok(true));
    assert_eq!(names(&cache), ["a", "b"]);
    let _ = store.remove("configmaps", "default", "a");
    let second = FakeMaster::with_store(store).await;
    client.set_servers(vec![second.server()]);
    assert_eq!(timeout(Duration::from_secs(30), group.changed(&cancel)).await, Ok(true));
    assert_eq!(names(&cache), ["b"]);
}
