//! The log as openraft uses it: the entries, the vote, and the purged and committed positions.
//!
//! Appended entries are readable at once. Recent ones stay in memory, limited by size. Entries that are
//! not on disk yet are never evicted. The committed position reaches the disk with the next write.

use std::fmt::Debug;
use std::io;
use std::iter::Peekable;
use std::ops::{Bound, Range, RangeBounds};
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, Weak};

use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage};
use openraft::{LogState, OptionalSend};
use tokio::sync::oneshot;

use crate::disk::database::DatabaseError;
use crate::disk::record_cipher::RecordCipher;
use crate::log::cache::LogCache;
use crate::log::durable_position::SharedDurablePosition;
use crate::log::positions::LogPositions;
use crate::log::wal::{BATCH_BYTES, WalReader, WriteAheadLog};
use crate::log::writer::{FlushListener, LogWrite, LogWriter, WriterStatus};
use crate::state::store::StateObserver;
use crate::types::{self, Entry, LogId, TypeConfig, Vote};

/// The log. Clones read the same log.
#[derive(Clone)]
pub(crate) struct LogStore(Arc<SharedLog>);

/// Reads the log's state without keeping the log open.
#[derive(Clone)]
pub(crate) struct LogObserver {
    log: Weak<SharedLog>,
    pub(crate) status: Arc<WriterStatus>,
}

struct SharedLog {
    // Dropped first: its thread flushes the queued writes.
    writer: LogWriter,
    reader: WalReader,
    cache: Mutex<LogCache>,
    /// The state that this log continues. Only tests of the log alone have none.
    state: OnceLock<StateObserver>,
    // Dropped last: signals that the folder can be opened again.
    _closed: oneshot::Sender<()>,
}

impl LogStore {
    /// Opens the log. The receiver completes once the last clone is dropped and the folder can be
    /// opened again.
    ///
    /// # Errors
    /// [`DatabaseError`] if the log cannot be used.
    pub(crate) fn open(
        path: &Path,
        cipher: RecordCipher,
    ) -> Result<(Self, oneshot::Receiver<()>), DatabaseError> {
        let wal = WriteAheadLog::open(path, cipher)?;
        let positions = wal.positions();
        let reader = wal.reader();
        let cache = Mutex::new(LogCache { positions, last_evicted: positions.last, ..LogCache::default() });
        let writer = LogWriter::start(wal)
            .map_err(|source| DatabaseError::Io { what: "start the log writer".into(), source })?;
        let (closed, when_closed) = oneshot::channel();
        Ok((
            Self(Arc::new(SharedLog { writer, reader, cache, state: OnceLock::new(), _closed: closed })),
            when_closed,
        ))
    }

    /// From now on, the log asserts that it and this state together hold every entry.
    pub(crate) fn continue_state(&self, state: StateObserver) {
        self.0.state.get_or_init(|| state);
    }

    /// Whether the log has neither a vote nor an entry.
    pub(crate) fn is_empty(&self) -> bool {
        let positions = self.positions();
        positions.vote.is_none() && positions.last.is_none()
    }

    /// The positions in memory, which may be ahead of the disk.
    pub(crate) fn positions(&self) -> LogPositions {
        self.cache().positions
    }

    /// How much of the log is on disk.
    pub(crate) fn durable_position(&self) -> SharedDurablePosition {
        self.0.writer.status.durable_position.clone()
    }

    pub(crate) fn observer(&self) -> LogObserver {
        LogObserver { log: Arc::downgrade(&self.0), status: self.0.writer.status.clone() }
    }

    /// The first entries of a range, up to about [`BATCH_BYTES`].
    pub(crate) fn read(&self, indexes: Range<u64>) -> Result<Vec<Entry>, DatabaseError> {
        loop {
            let cache = self.cache();
            let before = cache.positions;
            let first_cached = cache.first();
            // Purged entries may still be on disk.
            let from = indexes.start.max(before.indexes().start);
            if from >= indexes.end {
                return Ok(Vec::new());
            }
            let cached = cache.entries.range(from..indexes.end).map(|(_, entry)| entry.clone());
            if from >= first_cached || cache.last_evicted.is_none() {
                return Ok(take_batch(&mut cached.peekable()));
            }
            drop(cache);
            let read = self.0.reader.read(from..indexes.end.min(first_cached));
            // A purge may have given their segment to later entries meanwhile.
            if self.positions().purged == before.purged {
                if matches!(read, Err(DatabaseError::Checksum { .. })) {
                    self.0.writer.status.has_read_damage.store(true, Ordering::Relaxed);
                }
                return read;
            }
        }
    }

    fn cache(&self) -> MutexGuard<'_, LogCache> {
        self.0.cache.lock().expect("lock is not poisoned")
    }

    /// Changes the cache, and returns the positions after that.
    fn update(&self, change: impl FnOnce(&mut LogCache)) -> LogPositions {
        let mut cache = self.cache();
        change(&mut cache);
        cache.positions
    }
}

impl LogObserver {
    /// Whether the vote on disk is for this leader, and the log contains the entry `matched`. A
    /// leader that still searches for the last common entry takes the answer as a match.
    pub(crate) fn is_following(&self, leader: &Vote, matched: Option<LogId>) -> bool {
        let Some(log) = self.log.upgrade() else { return false };
        let cache = log.cache.lock().expect("lock is not poisoned");
        // Memory is ahead of the disk.
        let durable_position = self.status.durable_position.get();
        cache.positions.vote.is_some_and(|vote| vote.leader_id == leader.leader_id)
            && durable_position.term == leader.leader_id.term
            && matched
                .is_none_or(|matched| cache.contains(matched) && matched.index <= durable_position.last_index)
    }

    /// Whether a read has found an entry that fails its checksum.
    pub(crate) fn has_read_damage(&self) -> bool {
        self.status.has_read_damage.load(Ordering::Relaxed)
    }

    /// The last entry of the segments that lie wholly before the newest `kept_bytes`.
    pub(crate) fn last_before(&self, kept_bytes: u64) -> Option<u64> {
        self.log.upgrade()?.reader.last_before(kept_bytes)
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
            let batch = self.limited_get_log_entries(next, to).await?;
            let Some(last) = batch.last() else { break };
            next = last.log_id.index + 1;
            entries.extend(batch);
        }
        Ok(entries)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        if start >= self.cache().first() {
            return Ok(self.read(start..end)?);
        }
        // Reading the disk must not delay the heartbeats.
        let log = self.clone();
        Ok(crate::worker::run_blocking(move || log.read(start..end)).await??)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.positions().vote)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let positions = self.positions();
        Ok(LogState { last_purged_log_id: positions.purged, last_log_id: positions.last })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let saved_term = self.positions().durable_position().term;
        assert!(vote.leader_id.term >= saved_term, "the vote {vote} goes back from term {saved_term}");
        tracing::debug!(%vote, "saving a vote");
        self.0.writer.write_durably(self.update(|cache| cache.positions.vote = Some(*vote))).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        self.cache().positions.committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.positions().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut rest = entries.into_iter().peekable();
        loop {
            let entries = take_batch(&mut rest);
            let positions = self.update(|cache| {
                for entry in &entries {
                    if self.0.state.get().is_some() {
                        assert_eq!(entry.log_id.index, cache.positions.indexes().end, "the log has no holes");
                    }
                    cache.push(entry.clone());
                }
                cache.evict(self.0.writer.status.durable_position.get().last_index);
            });
            if rest.peek().is_none() {
                return self.0.writer.write(LogWrite {
                    entries,
                    positions,
                    listener: FlushListener::Raft(callback),
                });
            }
            self.0.writer.write(LogWrite { entries, positions, listener: FlushListener::Nobody })?;
        }
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        let before = self.positions();
        let from = last_log_id.map_or(0, |id| id.index + 1);
        let entries = before.indexes().end.saturating_sub(from);
        tracing::info!(from, entries, committed = before.committed.map(|id| id.index), "truncating the log");
        self.0.writer.write_durably(self.update(|cache| cache.truncate(last_log_id))).await
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        if let Some(state) = self.0.state.get() {
            assert!(!state.is_behind(log_id.index), "purging up to {log_id}, which the state on disk lacks");
        }
        let before = self.positions().indexes();
        let kept = before.end.saturating_sub(log_id.index + 1);
        tracing::debug!(from = before.start, to = log_id.index, kept, "purging the log");
        // Raft's task does not wait for the disk: if this write is lost, the log only begins earlier.
        let positions = self.update(|cache| cache.purge(log_id));
        self.0.writer.write(LogWrite { entries: Vec::new(), positions, listener: FlushListener::Nobody })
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

/// The first entries that fit into [`BATCH_BYTES`], and at least one.
fn take_batch(entries: &mut Peekable<impl Iterator<Item = Entry>>) -> Vec<Entry> {
    let mut bytes = 0;
    let mut fits = |entry: &Entry| {
        let is_first = bytes == 0;
        bytes += types::entry_bytes(entry);
        is_first || bytes <= BATCH_BYTES
    };
    std::iter::from_fn(|| entries.next_if(&mut fits)).collect()
}

#[cfg(test)]
mod tests;
