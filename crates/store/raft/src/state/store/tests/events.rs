//! The event rings are restored after a restart, stay bounded, and never mix with those of another
//! state.

use std::io::Write as _;
use std::path::Path;

use bytes::Bytes;
use prost::Message;
use xebec_state::{Compacted, Key, Operation, State, Transaction};

use crate::disk::database;
use crate::disk::migration::tests::unpack_folders_with_events;
use crate::disk::record_cipher::RecordCipher;
use crate::log::durable_position::SharedDurablePosition;
use crate::state::chunk_store::ChunkStore;
use crate::state::database::{STATE_RECORD_KEY, StateRecord};
use crate::state::store::{AppliedState, StateStore};
use crate::tests::QUICK;
use crate::types::log_id;

fn open(dir: &Path) -> (StateStore, AppliedState) {
    let (store, loaded) =
        StateStore::open(dir, RecordCipher::default(), SharedDurablePosition::default(), QUICK)
            .expect("opens");
    (store, loaded.applied)
}

/// Writes one value, as an entry of the log does.
fn put_object(store: &StateStore, applied: &mut AppliedState, name: &str, value: Bytes) {
    let key = Key::new("pods", "default", name);
    let operations = vec![Operation::Put(key.clone(), value)];
    applied.state.apply(&Transaction { operations, ..Transaction::default() }, 1);
    applied.last = Some(log_id(1, applied.last.map_or(0, |last| last.index + 1)));
    store.write_behind(applied.clone(), [key]);
}

/// Rewrites the state record as a version that keeps no events does.
fn remove_events_floor(path: &Path) {
    let db = database::open(path).expect("opens");
    let tree = db.open_tree("state").expect("exists");
    let record = tree.get(STATE_RECORD_KEY).expect("read").expect("exists");
    let meta = StateRecord::decode(database::unseal(&record, &String::new).expect("valid")).expect("valid");
    let older = StateRecord { events_floor: None, ..meta };
    tree.insert(STATE_RECORD_KEY, database::seal(&older.encode_to_vec())).expect("inserted");
    db.flush().expect("flushed");
}

/// The debug output covers objects, revisions, rings, floors and the hash.
fn assert_same(found: &State, expected: &State) {
    assert_eq!(format!("{found:?}"), format!("{expected:?}"));
}

#[tokio::test]
async fn restart_restores_the_events() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let (mut store, mut applied) = open(dir.path());
    for round in 0..4_u8 {
        for number in 0..20_u8 {
            put_object(&store, &mut applied, &format!("p-{}", number % 7), vec![round; 20_000].into());
            if number == 10 {
                store.observer().wait_written().await.expect("written");
            }
        }
        drop(store);
        let (next, reloaded) = open(dir.path());
        assert_same(&reloaded.state, &applied.state);
        store = next;
        applied = reloaded;
    }
    assert_eq!(applied.state.events_after("pods", 0).expect("events are retained").len(), 80);
}

#[tokio::test]
async fn dropped_events_stay_dropped() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let (store, mut applied) = open(dir.path());
    for round in 0..100_u8 {
        put_object(&store, &mut applied, "big", vec![round; 200_000].into());
        if round % 9 == 0 {
            store.observer().wait_written().await.expect("written");
        }
    }
    drop(store);
    let kept = applied.state.events_after("pods", 95).expect("events are retained");
    let ring = applied.state.ring_extents().next().expect("one ring").1;

    let (_, reloaded) = open(dir.path());
    assert_eq!(reloaded.state.events_after("pods", 95), Ok(kept));
    assert_eq!(reloaded.state.events_after("pods", 3), Err(Compacted { floor: ring.floor }));
}

#[tokio::test]
async fn snapshot_replaces_the_events() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let (store, mut applied) = open(dir.path());
    put_object(&store, &mut applied, "old", "1".into());
    store.observer().wait_written().await.expect("written");
    let other_dir = tempfile::tempdir().expect("temporary folder");
    let mut other = AppliedState::default();
    let (other_store, _) = open(other_dir.path());
    for name in ["new", "newer"] {
        put_object(&other_store, &mut other, name, "2".into());
    }
    store.replace(other.clone());
    drop(store);
    assert_same(&open(dir.path()).1.state, &other.state);
}

#[tokio::test]
async fn stale_events_of_an_older_version_are_ignored() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let (store, mut applied) = open(dir.path());
    put_object(&store, &mut applied, "a", "1".into());
    drop(store);
    // An older version rewrites the state record without the fields that it does not know.
    remove_events_floor(dir.path());
    let (store, mut reloaded) = open(dir.path());
    assert_eq!(
        reloaded.state.events_after("pods", 0),
        Err(Compacted { floor: 1 }),
        "stale events are ignored"
    );
    put_object(&store, &mut reloaded, "b", "2".into());
    drop(store);
    let (_, last) = open(dir.path());
    assert_same(&last.state, &reloaded.state);
    assert_eq!(last.state.events_after("pods", 1).expect("events are retained").len(), 1);
}

#[tokio::test]
async fn damaged_events_cost_the_history_only_once() {
    let root = tempfile::tempdir().expect("temporary folder");
    unpack_folders_with_events(root.path());
    let dir = root.path().join("plain/state");
    let mut chunks = ChunkStore::open(&dir, RecordCipher::default(), QUICK).expect("opens");
    chunks.tree().insert("rconfigmaps", "damaged record").expect("inserted").expect("the ring has a record");
    chunks.flush().expect("flushed");
    drop(chunks);
    let (store, mut reloaded) = open(&dir);
    let floor = reloaded.state.revision();
    assert_eq!(reloaded.state.events_after("configmaps", 0), Err(Compacted { floor }));
    put_object(&store, &mut reloaded, "b", "2".into());
    store.observer().wait_written().await.expect("written");
    drop(store);
    assert_same(&open(&dir).1.state, &reloaded.state);
}
