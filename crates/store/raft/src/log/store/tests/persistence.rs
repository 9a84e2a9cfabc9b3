//! The content of the log in memory, on disk, and after a restart.

use std::path::Path;

use openraft::EntryPayload;
use openraft::entry::RaftEntry;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};

use crate::disk::record_cipher::RecordCipher;
use crate::log::durable_position::DurablePosition;
use crate::log::store::LogStore;
use crate::types::{Command, Entry, Vote, log_id, vote_from_wire};

fn entry(term: u64, index: u64, bytes: usize) -> Entry {
    Entry::new(log_id(term, index), EntryPayload::Normal(Command(vec![index as u8; bytes].into())))
}

fn vote(term: u64) -> Vote {
    let wire = crate::proto::v1::Vote { term, node_id: 4, committed: false };
    vote_from_wire(Some(&wire)).expect("valid")
}

fn open(dir: &Path) -> LogStore {
    LogStore::open(dir, RecordCipher::default()).expect("opens").0
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_beyond_the_cache_come_from_the_disk() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut log = open(dir.path());
    // Several times the size of the cache.
    for index in 0..240 {
        log.blocking_append([entry(1, index, 100_000)]).await.expect("appended");
    }
    let all = log.try_get_log_entries(..).await.expect("read");
    let indices: Vec<u64> = all.iter().map(|entry| entry.log_id.index).collect();
    assert_eq!(indices, (0..240).collect::<Vec<_>>());
    assert_eq!(all[7], entry(1, 7, 100_000));
    // One read for replication is bounded by bytes, both from disk and from memory.
    for from in [0, 230] {
        let part = log.limited_get_log_entries(from, 240).await.expect("read");
        let bytes: usize = part.len() * 100_000;
        assert!(part[0].log_id.index == from && bytes <= 3 << 20, "{} entries from {from}", part.len());
    }
    assert_eq!(log.limited_get_log_entries(240, 250).await.expect("read"), []);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entry_larger_than_every_bound_is_still_read() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let large = entry(1, 0, 10 << 20);
    for _ in 0..2 {
        let mut log = open(dir.path());
        if log.is_empty() {
            log.save_vote(&vote(1)).await.expect("saved");
            log.blocking_append([large.clone(), entry(1, 1, 10)]).await.expect("appended");
        }
        assert_eq!(log.limited_get_log_entries(0, 2).await.expect("read")[0], large);
        assert_eq!(log.try_get_log_entries(0..2).await.expect("read").len(), 2);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restart_restores_the_vote_and_all_positions() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut log = open(dir.path());
    log.save_vote(&vote(2)).await.expect("saved");
    log.blocking_append((0..20).map(|index| entry(1, index, 60_000))).await.expect("appended");
    log.save_committed(Some(log_id(1, 9))).await.expect("queued");
    log.purge(log_id(1, 4)).await.expect("purged");
    log.truncate_after(Some(log_id(1, 14))).await.expect("truncated");
    log.blocking_append([entry(2, 15, 70_000)]).await.expect("appended");
    let durable_position = log.durable_position().get();
    assert_eq!(durable_position, DurablePosition { last_index: 15, term: 2, truncations: 1 });
    drop(log);
    let mut log = open(dir.path());
    assert_eq!(log.durable_position().get(), durable_position);
    assert_eq!(log.read_vote().await.expect("read"), Some(vote(2)));
    assert_eq!(log.read_committed().await.expect("read"), Some(log_id(1, 9)));
    let state = log.get_log_state().await.expect("state is readable");
    assert_eq!((state.last_purged_log_id, state.last_log_id), (Some(log_id(1, 4)), Some(log_id(2, 15))));
    let entries = log.try_get_log_entries(..).await.expect("read");
    let expected = (5..15).map(|index| entry(1, index, 60_000)).chain([entry(2, 15, 70_000)]);
    assert_eq!(entries, expected.collect::<Vec<_>>());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn purged_entries_are_hidden_at_once_and_after_a_restart() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut log = open(dir.path());
    log.save_vote(&vote(1)).await.expect("saved");
    for first in (0..1_000).step_by(100) {
        log.blocking_append((first..first + 100).map(|index| entry(1, index, 10))).await.expect("appended");
    }
    log.purge(log_id(1, 899)).await.expect("purged");
    let left = log.try_get_log_entries(..).await.expect("read");
    assert_eq!(left.first().map(|entry| entry.log_id.index), Some(900));
    assert_eq!(log.try_get_log_entries(10..20).await.expect("read"), []);
    for index in 1_000..1_020 {
        log.blocking_append([entry(1, index, 10)]).await.expect("appended");
    }
    drop(log);
    assert_eq!(open(dir.path()).try_get_log_entries(..).await.expect("read").len(), 120);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn log_continues_after_a_snapshot_beyond_its_end() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut log = open(dir.path());
    log.save_vote(&vote(3)).await.expect("saved");
    log.blocking_append((0..10).map(|index| entry(1, index, 10))).await.expect("appended");
    log.purge(log_id(3, 5_000)).await.expect("purged");
    log.blocking_append([entry(3, 5_001, 10)]).await.expect("appended");
    drop(log);
    let mut log = open(dir.path());
    let state = log.get_log_state().await.expect("state is readable");
    assert_eq!(
        (state.last_purged_log_id, state.last_log_id),
        (Some(log_id(3, 5_000)), Some(log_id(3, 5_001)))
    );
    assert_eq!(log.try_get_log_entries(..).await.expect("read"), [entry(3, 5_001, 10)]);
}
