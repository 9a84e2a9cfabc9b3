//! The stored state after background writes, snapshots and restarts.

mod checkpoints;
mod events;

use xebec_state::{Operation, Transaction};

use super::*;
use crate::tests::QUICK;
use crate::types::{Member, Membership, log_id};

fn key(name: &str) -> Key {
    Key::new("pods", "default", name)
}

/// Applies one operation and returns the changed key.
fn apply_operation(applied: &mut AppliedState, operation: Operation) -> [Key; 1] {
    let (Operation::Put(key, _) | Operation::Delete(key)) = &operation;
    let key = key.clone();
    let transaction = Transaction { operations: vec![operation], ..Transaction::default() };
    applied.state.apply(&transaction, 1);
    let index = applied.last.map_or(0, |last| last.index + 1);
    applied.last = Some(log_id(1, index));
    [key]
}

fn assert_same_objects(loaded: &State, state: &State) {
    assert_eq!((loaded.revision(), loaded.hash()), (state.revision(), state.hash()));
    assert!(loaded.objects().eq(state.objects()));
}

fn open_state(dir: &Path, durable_position: DurablePosition) -> (StateStore, LoadedState) {
    let shared = SharedDurablePosition::default();
    shared.set(durable_position);
    StateStore::open(dir, RecordCipher::default(), shared, QUICK).expect("opens")
}

#[tokio::test]
async fn queued_state_is_written() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let durable_position = DurablePosition { last_index: 7, term: 2, truncations: 1 };
    let (store, LoadedState { mut applied, .. }) = open_state(dir.path(), durable_position);
    let members = [(4, Member { name: "m4".to_owned(), ..Member::default() })];
    let membership =
        Membership::new(vec![[4].into()], std::collections::BTreeMap::from(members)).expect("a voter");
    applied.membership = StoredMembership::new(Some(log_id(1, 0)), membership);
    let value = |name: &str, bytes: usize, applied: &mut AppliedState| {
        let dirty = apply_operation(applied, Operation::Put(key(name), vec![b'v'; bytes].into()));
        store.write_behind(applied.clone(), dirty);
    };
    // One object grows to several chunks and shrinks. Another is deleted before it reaches the disk.
    value("grows", 10, &mut applied);
    value("grows", 200_000, &mut applied);
    store.observer().wait_written().await.expect("written");
    value("grows", 60_000, &mut applied);
    value("gone", 100_000, &mut applied);
    let dirty = apply_operation(&mut applied, Operation::Delete(key("gone")));
    store.write_behind(applied.clone(), dirty);
    store.observer().wait_written().await.expect("written");
    // A second wait returns at once.
    store.observer().wait_written().await.expect("written");
    drop(store);
    let (_, loaded) = open_state(dir.path(), DurablePosition::default());
    assert_same_objects(&loaded.applied.state, &applied.state);
    assert_eq!((loaded.applied.last, loaded.durable_position), (applied.last, durable_position));
    assert_eq!(loaded.applied.membership, applied.membership);
}

#[tokio::test]
async fn pending_state_is_written_on_close() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let (store, LoadedState { mut applied, .. }) = open_state(dir.path(), DurablePosition::default());
    for number in 0..500 {
        let dirty = apply_operation(&mut applied, Operation::Put(key(&format!("p-{number}")), "v".into()));
        store.write_behind(applied.clone(), dirty);
    }
    drop(store);
    let (_, loaded) = open_state(dir.path(), DurablePosition::default());
    assert_same_objects(&loaded.applied.state, &applied.state);
}

#[tokio::test]
async fn snapshot_replaces_everything_on_disk() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let (store, LoadedState { mut applied, .. }) = open_state(dir.path(), DurablePosition::default());
    let dirty = apply_operation(&mut applied, Operation::Put(key("old"), vec![b'v'; 100_000].into()));
    store.write_behind(applied, dirty);
    store.observer().wait_written().await.expect("written");
    let mut other = AppliedState { last: Some(log_id(5, 900)), ..AppliedState::default() };
    apply_operation(&mut other, Operation::Put(key("new"), "v".into()));
    store.replace(other.clone());
    store.observer().wait_written().await.expect("written");
    let dirty = apply_operation(&mut other, Operation::Put(key("newer"), "v".into()));
    store.write_behind(other.clone(), dirty);
    drop(store);
    let (_, loaded) = open_state(dir.path(), DurablePosition::default());
    assert_same_objects(&loaded.applied.state, &other.state);
    assert!(loaded.applied.state.get(&key("old")).is_none());
}

#[tokio::test]
async fn writer_panic_is_reported_to_callers() {
    let store = StateStore::start(None, QUICK, |_| panic!("simulated")).expect("starts");
    store.write_behind(AppliedState { last: Some(log_id(1, 7)), ..AppliedState::default() }, []);
    let why = store.observer().wait_written().await.expect_err("nothing was written").to_string();
    assert_eq!(why, "sled panicked while writing the state: simulated");
}

#[tokio::test]
async fn closing_on_a_full_disk_releases_those_who_wait() {
    let store =
        StateStore::start(None, QUICK, |_| Err(io::Error::from_raw_os_error(libc::ENOSPC))).expect("starts");
    store.write_behind(AppliedState { last: Some(log_id(1, 7)), ..AppliedState::default() }, []);
    let observer = store.observer();
    drop(store);
    let why = observer.wait_written().await.expect_err("nothing was written").to_string();
    assert_eq!(why, "closed while the disk was full");
}
