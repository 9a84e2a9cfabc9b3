//! Reads of the log while its writer is active, step by step.

mod persistence;

use openraft::EntryPayload;
use openraft::entry::RaftEntry;
use openraft::storage::RaftLogStorageExt;

use super::*;
use crate::log::cache::CACHE_BYTES;
use crate::types::{Command, log_id};

fn entry(index: u64, bytes: usize) -> Entry {
    Entry::new(log_id(1, index), EntryPayload::Normal(Command(vec![index as u8; bytes].into())))
}

/// A log with entries on disk and an empty cache.
async fn reopened_log(dir: &Path, entries: u64) -> LogStore {
    let (mut log, closed) = LogStore::open(dir, RecordCipher::default()).expect("opens");
    log.blocking_append((0..entries).map(|index| entry(index, 10))).await.expect("appended");
    drop(log);
    closed.await.expect_err("the sender is dropped");
    LogStore::open(dir, RecordCipher::default()).expect("opens again").0
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entry_that_is_being_written_is_read_from_memory() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut log = reopened_log(dir.path(), 3).await;
    let large = entry(3, 70_000);
    log.cache().push(large.clone());

    let before: Vec<Entry> = (0..3).map(|index| entry(index, 10)).collect();
    assert_eq!(log.limited_get_log_entries(0, 4).await.expect("read"), before);
    assert_eq!(log.limited_get_log_entries(3, 4).await.expect("read"), std::slice::from_ref(&large));
    let all = log.try_get_log_entries(0..4).await.expect("read");
    assert_eq!(all, before.into_iter().chain([large]).collect::<Vec<_>>());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn heartbeat_requires_the_durable_vote_and_matching_entries() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut log = reopened_log(dir.path(), 3).await;
    let observer = log.observer();
    let vote = |term| {
        let wire = crate::proto::v1::Vote { term, node_id: 4, committed: true };
        types::vote_from_wire(Some(&wire)).expect("valid")
    };
    assert!(!observer.is_following(&vote(2), None), "no vote yet");
    log.save_vote(&vote(2)).await.expect("saved");
    let follows = |matched| observer.is_following(&vote(2), matched);
    assert!(follows(None) && follows(Some(log_id(1, 2))));
    assert!(!observer.is_following(&vote(1), None) && !observer.is_following(&vote(3), None));
    // An entry of another term, and a missing entry.
    assert!(!follows(Some(log_id(2, 2))) && !follows(Some(log_id(1, 3))));
    // A large entry evicts the earlier ones from the cache.
    for entry in [entry(3, 10), entry(4, CACHE_BYTES + 1)] {
        log.blocking_append([entry]).await.expect("appended");
    }
    assert!(follows(Some(log_id(1, 3))) && follows(Some(log_id(1, 4))) && !follows(Some(log_id(2, 3))));
    log.truncate_after(Some(log_id(1, 1))).await.expect("truncated");
    assert!(follows(Some(log_id(1, 1))) && !follows(Some(log_id(1, 3))) && !follows(Some(log_id(1, 4))));
    drop(log);
    assert!(!observer.is_following(&vote(2), None), "the log is closed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn log_is_read_exactly_to_its_end() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut log = reopened_log(dir.path(), 3).await;
    assert_eq!(log.try_get_log_entries(..).await.expect("read").len(), 3);
    assert_eq!(log.limited_get_log_entries(2, 9).await.expect("read"), [entry(2, 10)]);
    assert_eq!(log.limited_get_log_entries(3, 9).await.expect("read"), []);
}
