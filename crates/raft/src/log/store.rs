//! The Raft log in the database `log/`: the entries, the vote, and the purged and committed positions.
//!
//! Records reach the disk in the order in which they are written, and a power loss leaves a prefix of
//! them. Three rules make every prefix valid: a purge records its position before it deletes entries, a
//! truncation deletes from the end, and only the last entry can be incomplete, which was not
//! acknowledged. Opening the log completes interrupted purges and truncations. Anything else that is
//! missing is damage.
//!
//! Appended entries are readable at once. Recent ones stay in memory, limited by size. Entries that are
//! not on disk yet are never evicted.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, Weak};

use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage};
use openraft::{LogState, OptionalSend};
use prost::Message;
use sled::Tree;
use tokio::sync::oneshot;
use xebec_rpc::raft::v1;

use crate::disk::database::{self, DatabaseError};
use crate::disk::record_cipher::RecordCipher;
use crate::log::cache::LogCache;
use crate::log::durable_position::{DurableProgress, SharedDurablePosition};
use crate::log::integrity::{self, LogSummary};
use crate::log::layout::{COMMITTED, PURGED, READ_BYTES, TRUNCATIONS, VOTE};
use crate::log::layout::{entry_key, entry_range_end, read, read_entries, sled_error};
use crate::log::writer::{FlushListener, LogChanges, LogRecord, LogWrite, LogWriter};
use crate::types::{self, Entry, LogId, TypeConfig, Vote};

/// The log. Clones read the same log.
#[derive(Clone)]
pub(crate) struct LogStore(Arc<SharedLog>);

/// Reads the log's state without keeping the log open.
#[derive(Clone)]
pub(crate) struct LogObserver(Weak<SharedLog>);

struct SharedLog {
    // Dropped first: its thread flushes the queued writes.
    writer: LogWriter,
    tree: Tree,
    cipher: RecordCipher,
    cache: Mutex<LogCache>,
    // sled closes the database only after every tree is dropped.
    _db: sled::Db,
    // Dropped last: signals that the folder can be opened again.
    _closed: oneshot::Sender<()>,
}

impl LogStore {
    /// Opens the log. The receiver completes once the last clone is dropped and the folder can be
    /// opened again.
    ///
    /// # Errors
    /// [`DatabaseError`] if the database cannot be used.
    pub(crate) fn open(
        path: &Path,
        cipher: RecordCipher,
    ) -> Result<(Self, oneshot::Receiver<()>), DatabaseError> {
        let db = database::open(path)?;
        let sled_error = |what: &str| {
            let what = format!("{what} {}", path.display());
            move |source| DatabaseError::Sled { what, source }
        };
        let tree = db.open_tree("log").map_err(sled_error("read"))?;
        let mut cache = LogCache {
            vote: read::<v1::Vote>(&tree, VOTE)?.and_then(|vote| types::vote_from_wire(Some(&vote)).ok()),
            committed: read::<v1::LogId>(&tree, COMMITTED)?.map(|id| types::log_id_from_wire(&id)),
            purged: read::<v1::LogId>(&tree, PURGED)?.map(|id| types::log_id_from_wire(&id)),
            truncations: read::<v1::LogId>(&tree, TRUNCATIONS)?.map_or(0, |count| count.index),
            ..LogCache::default()
        };
        integrity::remove_interrupted_writes(&tree, &cipher, cache.purged)?;
        cache.last = integrity::verify(&tree, &cipher, cache.purged)?;
        cache.last_evicted = cache.last;
        // Data that an earlier process wrote but did not sync counts as durable from now on.
        database::sync(&db, path)?;
        let durable_position = SharedDurablePosition::default();
        durable_position.set(cache.summary().durable_position());
        let writer = LogWriter::start(tree.clone(), cipher.clone(), durable_position).map_err(|error| {
            DatabaseError::Sled { what: "start the log writer".into(), source: error.into() }
        })?;
        let (closed, when_closed) = oneshot::channel();
        let shared = SharedLog { writer, tree, cipher, cache: Mutex::new(cache), _db: db, _closed: closed };
        Ok((Self(Arc::new(shared)), when_closed))
    }

    /// Whether the log has neither a vote nor an entry.
    pub(crate) fn is_empty(&self) -> bool {
        let cache = self.cache();
        cache.vote.is_none() && cache.last.is_none()
    }

    /// A summary of the log's content.
    pub(crate) fn summary(&self) -> LogSummary {
        self.cache().summary()
    }

    /// How much of the log is on disk.
    pub(crate) fn durable_position(&self) -> SharedDurablePosition {
        self.0.writer.durable_position.clone()
    }

    pub(crate) fn observer(&self) -> LogObserver {
        LogObserver(Arc::downgrade(&self.0))
    }

    /// The records that delete all entries from an index on, both written and queued ones.
    fn removal_records(&self, cache: &LogCache, from: u64) -> Result<Vec<LogRecord>, DatabaseError> {
        let mut keys = BTreeSet::new();
        for key in self.0.tree.range(entry_key(from)..entry_range_end(u64::MAX)).keys() {
            keys.insert(key.map_err(sled_error)?.to_vec());
        }
        for (index, entry) in cache.entries.range(from..) {
            let chunks = database::chunk_count(types::entry_to_wire(entry).encoded_len());
            keys.extend((0..chunks).map(|number| database::chunk_key(&entry_key(*index), number)));
        }
        Ok(keys.into_iter().map(|key| (key, None)).collect())
    }

    fn cache(&self) -> MutexGuard<'_, LogCache> {
        self.0.cache.lock().expect("lock is not poisoned")
    }

    fn entries(&self, from: u64, to: u64) -> Result<Vec<Entry>, DatabaseError> {
        let mut start = from;
        loop {
            let (from, on_disk, purged) = {
                let cache = self.cache();
                // Purged entries may still be on disk.
                let from = start.max(cache.purged.map_or(0, |purged| purged.index + 1));
                if from >= to {
                    return Ok(Vec::new());
                }
                let first = cache.first();
                if from >= first {
                    return Ok(take_within_budget(
                        cache.entries.range(from..to).map(|(_, entry)| entry.clone()),
                    ));
                }
                (from, to.min(first), cache.purged)
            };
            // Read from disk only up to the entries in memory. Later ones may be partly written,
            // and come from memory with the next read.
            let read = read_entries(&self.0.tree, &self.0.cipher, from, on_disk);
            // A concurrent purge may have deleted the entries being read.
            if self.cache().purged != purged {
                continue;
            }
            // If the log does not begin at 0, as in openraft's own tests, all entries are in
            // memory.
            match read {
                Ok(entries) if entries.is_empty() && from == 0 && on_disk < to => start = on_disk,
                read => return read,
            }
        }
    }
}

impl LogObserver {
    /// Whether the vote on disk is for this leader, and the log contains the entry `matched`. A
    /// leader that still searches for the last common entry takes the answer as a match.
    pub(crate) fn is_following(&self, leader: &Vote, matched: Option<LogId>) -> bool {
        let Some(log) = self.0.upgrade() else { return false };
        let cache = log.cache.lock().expect("lock is not poisoned");
        // Memory is ahead of the disk.
        let durable_position = log.writer.durable_position.get();
        cache.vote.is_some_and(|vote| vote.leader_id == leader.leader_id)
            && durable_position.term == leader.leader_id.term
            && matched
                .is_none_or(|matched| cache.contains(matched) && matched.index <= durable_position.last_index)
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        let (from, to) = half_open_bounds(&range);
        let mut entries = Vec::new();
        let mut next = from;
        // The caller needs the whole range, whatever its size.
        while next < to {
            let batch = self.entries(next, to)?;
            let Some(last) = batch.last() else { break };
            next = last.log_id.index + 1;
            entries.extend(batch);
        }
        Ok(entries)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        Ok(self.entries(start, end)?)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.cache().vote)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let cache = self.cache();
        Ok(LogState { last_purged_log_id: cache.purged, last_log_id: cache.last })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let record = database::seal(&types::vote_to_wire(vote).encode_to_vec());
        self.cache().vote = Some(*vote);
        let progress = DurableProgress { term: Some(vote.leader_id.term), ..DurableProgress::default() };
        self.0.writer.write_durably(vec![(VOTE.to_vec(), Some(record))], progress).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        let record = committed.map(|id| database::seal(&types::log_id_to_wire(&id).encode_to_vec()));
        self.cache().committed = committed;
        let changes = LogChanges::Records(vec![(COMMITTED.to_vec(), record)]);
        self.0
            .writer
            .write(LogWrite {
                changes,
                listener: FlushListener::Nobody,
                progress: DurableProgress::default(),
            })
            .await
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.cache().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        {
            let mut cache = self.cache();
            entries.iter().for_each(|entry| cache.push(entry.clone()));
            cache.evict(self.0.writer.durable_position.get().last_index);
        }
        let progress = DurableProgress {
            last_index: entries.last().map(|entry| entry.log_id.index),
            ..DurableProgress::default()
        };
        self.0
            .writer
            .write(LogWrite {
                changes: LogChanges::Append(entries),
                listener: FlushListener::Raft(callback),
                progress,
            })
            .await
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        let from = last_log_id.map_or(0, |id| id.index + 1);
        let (records, progress) = {
            let mut cache = self.cache();
            cache.truncations += 1;
            let count = v1::LogId { index: cache.truncations, ..Default::default() };
            let mut records = vec![(TRUNCATIONS.to_vec(), Some(database::seal(&count.encode_to_vec())))];
            records.extend(self.removal_records(&cache, from)?.into_iter().rev());
            cache.truncate(from, last_log_id);
            if cache.last.is_some_and(|last| last.index >= from) {
                cache.last = last_log_id.or(cache.purged);
            }
            let last_index = cache.last.map_or(0, |last| last.index);
            (
                records,
                DurableProgress {
                    last_index: Some(last_index),
                    truncations: Some(cache.truncations),
                    ..DurableProgress::default()
                },
            )
        };
        self.0.writer.write_durably(records, progress).await
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        let record = database::seal(&types::log_id_to_wire(&log_id).encode_to_vec());
        let last_index = {
            let mut cache = self.cache();
            cache.purge(log_id);
            cache.purged = Some(log_id);
            if cache.last.is_none_or(|last| last.index < log_id.index) {
                cache.last = Some(log_id);
            }
            cache.last.map(|last| last.index)
        };
        // The writer deletes the entries step by step. Raft's task does not wait for the disk: if
        // this record is lost, the log only begins earlier.
        let progress =
            DurableProgress { last_index, purged_end: Some(log_id.index + 1), ..DurableProgress::default() };
        let changes = LogChanges::Records(vec![(PURGED.to_vec(), Some(record))]);
        self.0.writer.write(LogWrite { changes, listener: FlushListener::Nobody, progress }).await
    }
}

fn half_open_bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let from = match range.start_bound() {
        Bound::Included(from) => *from,
        Bound::Excluded(before) => before + 1,
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(last) => last + 1,
        Bound::Excluded(to) => *to,
        Bound::Unbounded => u64::MAX,
    };
    (from, to)
}

fn take_within_budget(entries: impl Iterator<Item = Entry>) -> Vec<Entry> {
    let mut bytes = 0;
    let fits = |entry: &Entry| {
        let first = bytes == 0;
        bytes += types::entry_bytes(entry);
        first || bytes <= READ_BYTES
    };
    entries.take_while(fits).collect()
}

#[cfg(test)]
mod tests;
