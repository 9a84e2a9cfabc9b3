//! The part of the log that is kept in memory. Entries that are not on disk yet are never evicted.

use std::collections::BTreeMap;

use crate::log::positions::LogPositions;
use crate::types::{self, Entry, LogId};

/// Bytes of entries kept in memory for replication and apply.
pub(super) const CACHE_BYTES: usize = 4 << 20;

/// The log's state and its recent entries. Newer than the disk.
#[derive(Default)]
pub(super) struct LogCache {
    pub(super) entries: BTreeMap<u64, Entry>,
    pub(super) bytes: usize,
    /// The last entry that is not in `entries`.
    pub(super) last_evicted: Option<LogId>,
    pub(super) positions: LogPositions,
}

impl LogCache {
    /// The index of the first entry in memory, or of the next entry if there is none. All earlier
    /// ones are on disk.
    pub(super) fn first(&self) -> u64 {
        self.entries.keys().next().copied().unwrap_or(self.positions.indexes().end)
    }

    pub(super) fn push(&mut self, entry: Entry) {
        self.positions.last = Some(entry.log_id);
        self.bytes += types::entry_bytes(&entry);
        if let Some(old) = self.entries.insert(entry.log_id.index, entry) {
            self.bytes -= types::entry_bytes(&old);
        }
    }

    /// Evicts the oldest entries that are on disk until the cache is within its limit. A `flushed` of 0 also
    /// stands for none.
    pub(super) fn evict(&mut self, flushed: u64) {
        while self.bytes > CACHE_BYTES {
            match self.entries.first_key_value() {
                Some((index, _)) if *index <= flushed && flushed > 0 => self.remove_first(),
                _ => return,
            }
        }
    }

    pub(super) fn purge(&mut self, to: LogId) {
        while self.entries.first_key_value().is_some_and(|(index, _)| *index <= to.index) {
            self.remove_first();
        }
        self.last_evicted = self.last_evicted.max(Some(to));
        self.positions.purged = Some(to);
        if self.positions.indexes().is_empty() {
            self.positions.last = Some(to);
        }
    }

    fn remove_first(&mut self) {
        if let Some((_, entry)) = self.entries.pop_first() {
            self.bytes -= types::entry_bytes(&entry);
            self.last_evicted = Some(entry.log_id);
        }
    }

    pub(super) fn truncate(&mut self, last: Option<LogId>) {
        let from = last.map_or(0, |id| id.index + 1);
        self.positions.truncations += 1;
        if self.positions.indexes().end > from {
            self.positions.last = last.or(self.positions.purged);
        }
        for entry in self.entries.split_off(&from).into_values() {
            self.bytes -= types::entry_bytes(&entry);
        }
        if self.last_evicted.is_some_and(|last_evicted| last_evicted.index >= from) {
            self.last_evicted = last;
        }
    }

    /// Whether the log contains exactly this entry, according to the cache.
    pub(super) fn contains(&self, id: LogId) -> bool {
        let found = self.entries.get(&id.index).map(|entry| entry.log_id);
        found.or(self.last_evicted) == Some(id)
    }
}
