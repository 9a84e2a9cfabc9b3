//! Where each entry of the log is on disk. The writer adds to the index, and any thread reads through it.

use std::collections::VecDeque;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use crate::disk::database::DatabaseError;
use crate::disk::record_cipher::RecordCipher;
use crate::log::batch::{self, EntryRange};
use crate::log::positions::LogPositions;
use crate::log::sector::{self, DATA_BYTES, SECTOR_BYTES};
use crate::log::segments::Segment;
use crate::types::Entry;

/// Where a batch is.
#[derive(Clone, Debug)]
pub(super) struct BatchLocation {
    pub(super) segment: Arc<Segment>,
    pub(super) number: u64,
    pub(super) offset: u64,
    /// The bytes of all batches before this one, since the log was opened.
    pub(super) log_offset: u64,
}

/// Where an entry is.
#[derive(Clone, Debug)]
pub(super) struct EntryLocation {
    batch: BatchLocation,
    /// Within the batch's content.
    range: Range<u32>,
}

/// The locations of consecutive entries.
#[derive(Debug, Default)]
pub(super) struct EntryIndex {
    first: u64,
    locations: VecDeque<EntryLocation>,
    /// The [`BatchLocation::log_offset`] of the next batch.
    end_offset: u64,
}

impl EntryIndex {
    /// Follows one batch of `bytes`: adds its entries, and drops those that it purges or truncates.
    pub(super) fn apply(
        &mut self,
        batch: &BatchLocation,
        bytes: u64,
        positions: &LogPositions,
        entries: Vec<EntryRange>,
    ) {
        for EntryRange { index, range } in entries {
            self.truncate(index);
            if index != self.indexes().end {
                // The entries before this one were purged. If they were lost, the recovery reports it.
                tracing::debug!(index, before = ?self.indexes(), "the log's index begins anew");
                self.first = index;
                self.locations = VecDeque::new();
            }
            self.locations.push_back(EntryLocation {
                batch: batch.clone(),
                range: range.start as u32..range.end as u32,
            });
        }
        let kept = positions.indexes();
        self.truncate(kept.end);
        while self.first < kept.start && self.locations.pop_front().is_some() {
            self.first += 1;
        }
        self.end_offset = batch.log_offset + bytes;
    }

    fn truncate(&mut self, end: u64) {
        self.locations.truncate(end.saturating_sub(self.first) as usize);
    }

    pub(super) fn indexes(&self) -> Range<u64> {
        self.first..self.first + self.locations.len() as u64
    }

    pub(super) fn end_offset(&self) -> u64 {
        self.end_offset
    }

    /// The first batch of the oldest segment that has an entry.
    pub(super) fn oldest_segment(&self) -> Option<u64> {
        self.locations.front().map(|location| location.batch.segment.first_batch)
    }

    /// The last entry of the segments that lie wholly before the newest `kept_bytes`. Purging up to it frees them.
    pub(super) fn last_before(&self, kept_bytes: u64) -> Option<u64> {
        let is_old = |location: &EntryLocation| location.batch.log_offset + kept_bytes < self.end_offset;
        let first_kept =
            self.locations.get(self.locations.partition_point(is_old)).or(self.locations.back())?;
        let segment = first_kept.batch.segment.first_batch;
        let old_entries = self.locations.partition_point(|location| location.batch.number < segment);
        (old_entries > 0).then(|| self.first + old_entries as u64 - 1)
    }

    /// The first entries of a range that have about `max_bytes`, and at least one.
    pub(super) fn locate(&self, indexes: Range<u64>, max_bytes: usize) -> Vec<(u64, EntryLocation)> {
        let known = self.indexes();
        let mut bytes = 0;
        let found = (indexes.start.max(known.start)..indexes.end.min(known.end))
            .map(|index| (index, self.locations[(index - self.first) as usize].clone()));
        let fits = |(_, location): &(u64, EntryLocation)| {
            let before = bytes;
            bytes += location.range.len();
            before <= max_bytes
        };
        found.take_while(fits).collect()
    }
}

impl EntryLocation {
    /// Reads and verifies the entry. Fails too if a later segment has overwritten it.
    pub(super) fn read(&self, cipher: &RecordCipher, index: u64) -> Result<Entry, DatabaseError> {
        let what = || format!("entry {index} of the log");
        let start = self.range.start as usize;
        let end = self.range.end as usize;
        let first_sector = start / DATA_BYTES;
        let mut sectors = vec![0; (end.div_ceil(DATA_BYTES) - first_sector) * SECTOR_BYTES];
        let offset = self.batch.offset + (first_sector * SECTOR_BYTES) as u64;
        let read = self.batch.segment.file.read_exact_at(&mut sectors, offset);
        read.map_err(|source| DatabaseError::Io { what: what(), source })?;
        let decode = |content: Vec<u8>| {
            batch::decode_entry(cipher, index, content.get(start % DATA_BYTES..)?.get(..end - start)?)
        };
        sector::unseal(self.batch.number, &sectors)
            .and_then(decode)
            .ok_or_else(|| DatabaseError::Checksum { what: what() })
    }
}
