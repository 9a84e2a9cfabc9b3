//! The history's folder on a real disk: restarts, crashes, damage, encryption and its size.

use std::collections::BTreeMap;
use std::fs;

use xebec_history::{AppliedChange, RecordScope};
use xebec_state::{ChangeAuthor, Key, Operation, State, Transaction};
use xebec_tests::folder_content::{contains, read_files};

use super::folder::HistoryFolder;
use super::store::{AppliedBatch, HistoryStore};
use crate::RecordCipher;
use crate::tests::QUICK;

fn change(store: &HistoryStore, state: &mut State, name: &str, bytes: usize) {
    let value = format!(r#"{{"data":"{name}-{}-{}"}}"#, state.revision() + 1, "x".repeat(bytes));
    let operations = vec![Operation::Put(Key::new("configmaps", "shop", name), value.into())];
    let transaction = Transaction { operations, author: Some(Box::default()), ..Transaction::default() };
    let change = AppliedChange::new(state, &transaction);
    state.apply(&transaction, 1);
    store.enqueue(
        AppliedBatch { changes: Vec::from_iter(change), last_unattributed: None },
        state.revision()..state.revision() + 1,
    );
}

fn export(store: &HistoryStore, state: &State) -> Vec<(u64, RecordScope)> {
    store.export(state.revision()).map(|record| (record.revision, record.scope())).collect()
}

#[test]
fn a_replay_after_a_crash_adds_each_change_once_and_nothing_is_plain() {
    let dir = tempfile::tempdir().expect("a folder");
    let cipher = RecordCipher::new(b"key");
    for _ in 0..3 {
        let store = HistoryStore::new(dir.path(), &cipher, QUICK);
        let mut state = State::default();
        change(&store, &mut state, "synced", 10);
        store.sync();
        change(&store, &mut state, "written", 10);
        assert_eq!(export(&store, &state), [(1, RecordScope::Change), (2, RecordScope::Change)]);
    }
    assert!(!contains(dir.path(), "synced") && !contains(dir.path(), "shop"));
}

#[test]
fn a_replay_repeats_no_gap_for_a_write_without_an_author() {
    let dir = tempfile::tempdir().expect("a folder");
    let gaps_after_replay = |last: u64| {
        let store = HistoryStore::new(dir.path(), &RecordCipher::default(), QUICK);
        store.enqueue(AppliedBatch { changes: Vec::new(), last_unattributed: Some(last) }, 1..last + 1);
        store.sync();
        Vec::from_iter(store.export(5).map(|gap| (gap.revision, gap.scope())))
    };
    assert_eq!([5, 3].map(gaps_after_replay), [[(5, RecordScope::Cluster)]; 2]);
}

#[test]
fn each_change_of_a_batch_has_the_uid_of_its_own_namespace() {
    let dir = tempfile::tempdir().expect("a folder");
    let mut state = State::default();
    let store = HistoryStore::new(dir.path(), &RecordCipher::default(), QUICK);
    change(&store, &mut state, "web", 1);
    for uid in ["first", "second"] {
        let namespace = format!(r#"{{"metadata":{{"uid":"{uid}"}}}}"#);
        let operations = vec![Operation::Put(Key::new("namespaces", "", "shop"), namespace.into())];
        state.apply(&Transaction { operations, ..Transaction::default() }, 1);
        (0..2).for_each(|_| change(&store, &mut state, "web", 1));
    }
    let changes = store.export(state.revision()).filter(|record| record.scope() == RecordScope::Change);
    let uids = Vec::from_iter(changes.map(|record| record.namespace_uid));
    assert_eq!(uids, ["", "first", "first", "second", "second"]);
}

#[test]
fn damage_anywhere_becomes_a_gap() {
    let dir = tempfile::tempdir().expect("a folder");
    let mut state = State::default();
    let open = || HistoryStore::new(dir.path(), &RecordCipher::default(), QUICK);
    let running = open();
    (0..2).for_each(|_| change(&running, &mut state, "web", 1));
    running.sync();
    assert_eq!(export(&open(), &state).last(), Some(&(2, RecordScope::Change)));
    for path in ["history/manifest", "history/0000000000"].map(|name| dir.path().join(name)) {
        let intact = fs::read(&path).expect("a file");
        for index in 0..intact.len() {
            let mut damaged = intact.clone();
            damaged[index] ^= 4;
            fs::write(&path, damaged).expect("written");
            assert_eq!(export(&open(), &state).last(), Some(&(2, RecordScope::Cluster)), "{path:?} {index}");
        }
        if path.ends_with("manifest") {
            fs::write(&path, intact).expect("written");
        }
    }
    assert_eq!(export(&running, &state), [(1, RecordScope::Change), (2, RecordScope::Cluster)]);
}

#[test]
fn forgotten_changes_leave_the_disk() {
    let dir = tempfile::tempdir().expect("a folder");
    let mut state = State::default();
    let store = HistoryStore::new(dir.path(), &RecordCipher::default(), QUICK);
    for round in 0..5 {
        change(&store, &mut state, &format!("quiet{round}"), 10);
        (0..200).for_each(|_| change(&store, &mut state, "busy", 1000));
        store.with_folder(|folder| folder.forget(200_000, 0)).expect("forgotten");
        while store.with_folder(HistoryFolder::compact).expect("compacted") {}
        let bytes: usize = read_files(dir.path()).values().map(Vec::len).sum();
        assert!((190_000..201_000).contains(&bytes), "{bytes}");
    }
    assert!(contains(dir.path(), "quiet0-1-") && !contains(dir.path(), "busy-2-"));
    assert_eq!(
        export(&HistoryStore::new(dir.path(), &RecordCipher::default(), QUICK), &state),
        export(&store, &state)
    );
}

#[test]
fn an_expired_secret_leaves_the_disk_and_its_record_stays() {
    let dir = tempfile::tempdir().expect("a folder");
    let mut state = State::default();
    let open = || HistoryStore::new(dir.path(), &RecordCipher::default(), QUICK);
    let store = open();
    for (time_ms, sealed) in [(1, "sealed-long-ago"), (9, "sealed-just-now")] {
        let key = Key::new("secrets", "shop", "db");
        let first = state.revision() + 1;
        state.apply(
            &Transaction {
                operations: vec![Operation::Put(key.clone(), "{}".into())],
                ..Transaction::default()
            },
            1,
        );
        let author =
            Some(Box::new(ChangeAuthor { time_ms, sealed_secret: sealed.into(), ..ChangeAuthor::default() }));
        let deletion =
            Transaction { operations: vec![Operation::Delete(key)], author, ..Transaction::default() };
        let changes = Vec::from_iter(AppliedChange::new(&state, &deletion));
        state.apply(&deletion, 1);
        store.enqueue(AppliedBatch { changes, last_unattributed: None }, first..state.revision() + 1);
    }
    store.sync();
    assert!(contains(dir.path(), "sealed-long-ago"));
    store.with_folder(|folder| folder.forget_secrets(5)).expect("forgotten");
    // A crash at this point leaves both frames of the record.
    store.sync();
    let store = open();
    store.with_folder(|folder| folder.forget_secrets(5)).expect("forgotten");
    while store.with_folder(HistoryFolder::compact).expect("compacted") {}
    assert!(!contains(dir.path(), "sealed-long-ago") && contains(dir.path(), "sealed-just-now"));
    assert_eq!(export(&open(), &state), [(2, RecordScope::Change), (4, RecordScope::Change)]);
}

#[test]
fn a_full_history_copies_little_of_what_it_keeps() {
    let dir = tempfile::tempdir().expect("a folder");
    let mut state = State::default();
    let store = HistoryStore::new(dir.path(), &RecordCipher::default(), QUICK);
    let mut written = BTreeMap::new();
    for round in 0..24 {
        (0..250).for_each(|number| change(&store, &mut state, &format!("c{round}-{number}"), 1000));
        store.with_folder(|folder| folder.forget(768 << 10, 0)).expect("forgotten");
        written.extend(read_files(dir.path()).into_iter().map(|(path, content)| (path, content.len())));
        while store.with_folder(HistoryFolder::compact).expect("compacted") {}
    }
    let bytes_per_change = written.values().sum::<usize>() / (24 * 250);
    assert!((1000..1300).contains(&bytes_per_change), "{bytes_per_change}");
    assert_eq!(
        export(&HistoryStore::new(dir.path(), &RecordCipher::default(), QUICK), &state),
        export(&store, &state)
    );
}

#[test]
fn a_flood_beyond_the_disk_costs_only_its_own_changes() {
    let dir = tempfile::tempdir().expect("a folder");
    let mut state = State::default();
    let store = HistoryStore::new(dir.path(), &RecordCipher::default(), QUICK);
    (0..70).for_each(|number| change(&store, &mut state, &number.to_string(), 1 << 20));
    change(&store, &mut state, "quiet", 10);
    assert_eq!(export(&store, &state)[69..], [(70, RecordScope::Object), (71, RecordScope::Change)]);
}
