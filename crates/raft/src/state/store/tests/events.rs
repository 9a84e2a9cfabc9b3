//! The event rings are restored after a restart, stay bounded, and never mix with those of another
//! state.

use std::path::Path;

use bytes::Bytes;
use prost::Message;
use xebec_state::{Compacted, Key, Operation, State, Transaction};

use crate::disk::database;
use crate::log::durable_position::SharedDurablePosition;
use crate::state::store::{AppliedState, STATE_RECORD_KEY, StateRecord, StateStore};
use crate::types::log_id;

fn open(dir: &Path) -> (StateStore, AppliedState) {
    let (store, loaded) = StateStore::open(dir, SharedDurablePosition::default()).expect("opens");
    (store, loaded.applied)
}

/// Writes one value, as an entry of the log does.
fn put_object(store: &StateStore, applied: &mut AppliedState, name: &str, value: Bytes) {
    let key = Key::new("pods", "default", name);
    let operations = vec![Operation::Put(key.clone(), value)];
    applied.state.apply(&Transaction { operations, ..Transaction::default() }, 1).expect("applies");
    applied.last = Some(log_id(1, applied.last.map_or(0, |last| last.index + 1)));
    store.write_behind(applied.clone(), [key]);
}

/// Rewrites the state record as a version that keeps no events does.
fn without_events_floor(path: &Path) {
    let db = database::open(path).expect("opens");
    let tree = db.open_tree("state").expect("there");
    let record = tree.get(STATE_RECORD_KEY).expect("read").expect("there");
    let meta = StateRecord::decode(database::unseal(&record, &String::new).expect("whole")).expect("ours");
    let older = StateRecord { events_floor: None, ..meta };
    tree.insert(STATE_RECORD_KEY, database::seal(&older.encode_to_vec())).expect("inserted");
    db.flush().expect("flushed");
}

/// Everything is printed: objects, revisions, rings, floors and the hash.
fn assert_same(found: &State, expected: &State) {
    assert_eq!(format!("{found:?}"), format!("{expected:?}"));
}

#[test]
fn restart_restores_the_events() {
    let dir = tempfile::tempdir().expect("a folder");
    let (mut store, mut applied) = open(dir.path());
    for round in 0..4_u8 {
        for number in 0..20_u8 {
            put_object(&store, &mut applied, &format!("p-{}", number % 7), vec![round; 20_000].into());
            if number == 10 {
                store.wait_written().expect("written");
            }
        }
        drop(store);
        let (next, again) = open(dir.path());
        assert_same(&again.state, &applied.state);
        (store, applied) = (next, again);
    }
    assert_eq!(applied.state.events_after("pods", 0).expect("all kept").len(), 80);
}

#[test]
fn dropped_events_are_deleted_from_disk() {
    let dir = tempfile::tempdir().expect("a folder");
    let (store, mut applied) = open(dir.path());
    for round in 0..100_u8 {
        put_object(&store, &mut applied, "big", vec![round; 200_000].into());
        if round % 9 == 0 {
            store.wait_written().expect("written");
        }
    }
    drop(store);
    let kept = applied.state.events_after("pods", 95).expect("the last ones");
    let ring = applied.state.ring_extents().next().expect("one").1;
    {
        let db = database::open(dir.path()).expect("opens");
        let tree = db.open_tree("state").expect("there");
        let events = database::join_chunks(tree.scan_prefix(b"e"), |_| String::new());
        assert_eq!(events.count() as u64, ring.events);
    }
    let (_, again) = open(dir.path());
    assert_eq!(again.state.events_after("pods", 95), Ok(kept));
    assert_eq!(again.state.events_after("pods", 3), Err(Compacted { floor: ring.floor }));
}

#[test]
fn a_snapshot_brings_its_own_events() {
    let dir = tempfile::tempdir().expect("a folder");
    let (store, mut applied) = open(dir.path());
    put_object(&store, &mut applied, "old", "1".into());
    store.wait_written().expect("written");
    let (other_dir, mut other) = (tempfile::tempdir().expect("a folder"), AppliedState::default());
    let (error, _) = open(other_dir.path());
    for name in ["new", "newer"] {
        put_object(&error, &mut other, name, "2".into());
    }
    store.replace(other.clone());
    drop(store);
    assert_same(&open(dir.path()).1.state, &other.state);
}

#[test]
fn stale_events_of_an_older_version_are_ignored() {
    let dir = tempfile::tempdir().expect("a folder");
    let (store, mut applied) = open(dir.path());
    put_object(&store, &mut applied, "a", "1".into());
    drop(store);
    // It writes the state record anew, without what it does not know.
    without_events_floor(dir.path());
    let (store, mut again) = open(dir.path());
    assert_eq!(again.state.events_after("pods", 0), Err(Compacted { floor: 1 }), "as that version has it");
    put_object(&store, &mut again, "b", "2".into());
    drop(store);
    let (_, last) = open(dir.path());
    assert_same(&last.state, &again.state);
    assert_eq!(last.state.events_after("pods", 1).expect("its own").len(), 1);
}
