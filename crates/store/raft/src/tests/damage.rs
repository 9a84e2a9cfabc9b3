//! Every kind of damage by a disk or a crash is detected.

use std::fs;
use std::path::Path;

use futures::stream;
use openraft::EntryPayload;
use openraft::entry::RaftEntry;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use xebec_state::{Key, Operation, Transaction};

use crate::disk::database::{self, DatabaseError};
use crate::disk::record_cipher::RecordCipher;
use crate::log::durable_position::DurablePosition;
use crate::log::positions::LogPositions;
use crate::log::sector::SECTOR_BYTES;
use crate::log::store::LogStore;
use crate::proto::v1;
use crate::state::machine::{PublishedState, StateMachine};
use crate::state::store::{LoadedState, StateStore};
use crate::tests::QUICK;
use crate::types::{Command, Entry, LogId, Vote, log_id, vote_from_wire};

const ENTRIES: u64 = 120;

pub(crate) fn vote(term: u64) -> Vote {
    let wire = v1::Vote { term, node_id: 1, committed: true };
    vote_from_wire(Some(&wire)).expect("valid")
}

/// A value that takes its whole size in the state's file.
pub(crate) fn incompressible(bytes: usize) -> bytes::Bytes {
    let mut value = vec![0; bytes];
    ring::rand::SecureRandom::fill(&ring::rand::SystemRandom::new(), &mut value).expect("filled");
    value.into()
}

fn put(index: u64, bytes: usize) -> Transaction {
    let key = Key::new("pods", "default", &format!("pod-{index}"));
    Transaction { operations: vec![Operation::Put(key, vec![b'x'; bytes].into())], ..Transaction::default() }
}

pub(crate) fn entry(index: u64) -> Entry {
    // Some entries span three chunks.
    let bytes = if index % 50 == 9 { 2 * database::CHUNK_BYTES + 1_000 } else { 500 };
    Entry::new(log_id(1, index), EntryPayload::Normal(Command(put(index, bytes).encode())))
}

/// Creates a data folder in which all entries are written and applied.
async fn populate(dir: &Path) {
    let (mut log, _) = LogStore::open(&dir.join("log"), RecordCipher::default()).expect("a fresh log opens");
    log.save_vote(&vote(1)).await.expect("saved");
    for index in 0..ENTRIES {
        log.blocking_append([entry(index)]).await.expect("appended");
    }
    let (store, loaded) =
        StateStore::open(&dir.join("state"), RecordCipher::default(), log.durable_position(), QUICK)
            .expect("a fresh state opens");
    let published = PublishedState::new(&loaded.applied);
    let mut machine = StateMachine::new(loaded.applied, store, published, log);
    let entries = (0..ENTRIES).map(|index| Ok((entry(index), None)));
    machine.apply(stream::iter(entries)).await.expect("applied");
}

/// Opens and checks a data folder as a starting master does.
fn open(dir: &Path) -> Result<(LogStore, LoadedState), DatabaseError> {
    let (log, _) = LogStore::open(&dir.join("log"), RecordCipher::default())?;
    let (_, loaded) =
        StateStore::open(&dir.join("state"), RecordCipher::default(), log.durable_position(), QUICK)?;
    log.positions().check_against_state(loaded.applied.last, loaded.durable_position)?;
    Ok((log, loaded))
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("created");
    for file in fs::read_dir(from).expect("exists") {
        let file = file.expect("read");
        let to = to.join(file.file_name());
        if file.path().is_dir() {
            copy(&file.path(), &to);
        } else {
            fs::copy(file.path(), to).expect("copied");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_database_is_detected() {
    let dir = tempfile::tempdir().expect("temporary folder");
    populate(dir.path()).await;
    let without = |database: &str| {
        let copied = dir.path().join(format!("without-{database}"));
        copy(dir.path().join("log").as_path(), &copied.join("log"));
        copy(dir.path().join("state").as_path(), &copied.join("state"));
        fs::remove_dir_all(copied.join(database)).expect("removed");
        copied
    };
    let lost = open(&without("log")).err().expect("damage is detected").to_string();
    assert_eq!(lost, "the vote of term 1 is lost");
    // A complete log can rebuild the state.
    let (_, loaded) = open(&without("state")).expect("nothing was purged");
    assert_eq!(loaded.applied.last, None);
    let purged = without("state");
    open(&purged).expect("opens").0.purge(log_id(1, 9)).await.expect("purged");
    let lost = open(&purged).err().expect("damage is detected").to_string();
    assert_eq!(lost, "the log begins after entry 9, but the state ends with no entry");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn blank_end_of_the_log_is_detected_by_the_state() {
    let dir = tempfile::tempdir().expect("temporary folder");
    populate(dir.path()).await;
    let path = dir.path().join("log/0000000000000000.wal");
    let mut bytes = fs::read(&path).expect("exists");
    let used = bytes.iter().rposition(|byte| *byte != 0).expect("log is not empty");
    bytes[used - used % SECTOR_BYTES..].fill(0);
    fs::write(path, bytes).expect("written");
    let lost = open(dir.path()).err().expect("damage is detected").to_string();
    assert_eq!(lost, "the log ends with entry 118, but had reached 119");
}

#[test]
fn log_is_checked_against_the_state() {
    let summary = |term, purged: Option<u64>, last: u64, truncations| LogPositions {
        vote: (term > 0).then(|| vote(term)),
        purged: purged.map(|index| log_id(1, index)),
        last: Some(log_id(1, last)),
        committed: None,
        truncations,
    };
    let durable_position = |last_index, term, truncations| DurablePosition { last_index, term, truncations };
    let applied = |index| Some(log_id(1, index));
    let check = |summary: LogPositions, applied: Option<LogId>, durable_position| match summary
        .check_against_state(applied, durable_position)
    {
        Ok(()) => "agree".to_owned(),
        Err(damage) => damage.to_string(),
    };
    let outcomes = [
        // A new cluster before its first vote.
        check(summary(0, None, 0, 0), None, durable_position(0, 0, 0)),
        // The state is ahead: a quorum of others had it, or a snapshot was installed.
        check(summary(1, None, 5, 0), applied(9), durable_position(5, 1, 0)),
        // A new leader's truncation was not followed by a write of the state.
        check(summary(2, None, 3, 1), applied(2), durable_position(5, 1, 0)),
        check(summary(1, None, 3, 0), applied(2), durable_position(5, 1, 0)),
        check(summary(1, None, 9, 0), applied(2), durable_position(5, 1, 1)),
        check(summary(1, None, 9, 0), applied(2), durable_position(5, 2, 0)),
        check(summary(1, Some(7), 9, 0), applied(2), durable_position(9, 1, 0)),
    ];
    expect_test::expect![[r#"
        [
            "agree",
            "agree",
            "agree",
            "the log ends with entry 3, but had reached 5",
            "the end of the log is lost",
            "the vote of term 2 is lost",
            "the log begins after entry 7, but the state ends with entry 2",
        ]
    "#]]
    .assert_debug_eq(&outcomes);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entry_that_stops_a_replica_stops_it_again_after_restart() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let newer = Command(vec![0x08, 99].into());
    let entries = [entry(0), Entry::new(log_id(1, 1), EntryPayload::Normal(newer)), entry(2)];
    for _ in 0..2 {
        let (log, _) = LogStore::open(&dir.path().join("log"), RecordCipher::default()).expect("opens");
        let (store, loaded) = StateStore::open(
            &dir.path().join("state"),
            RecordCipher::default(),
            log.durable_position(),
            QUICK,
        )
        .expect("opens");
        let published = PublishedState::new(&loaded.applied);
        let mut machine = StateMachine::new(loaded.applied, store, published, log);
        let (applied, _) = machine.applied_state().await.expect("state is readable");
        let rest = entries.iter().filter(|entry| Some(entry.log_id) > applied);
        let halted = machine.apply(stream::iter(rest.map(|entry| Ok((entry.clone(), None))))).await;
        let why = halted.expect_err("halts").to_string();
        assert!(why.contains("format 99 is newer than this binary's 1: upgrade this master"), "{why}");
        assert_eq!(machine.applied_state().await.expect("state is readable").0, Some(log_id(1, 0)));
    }
}
