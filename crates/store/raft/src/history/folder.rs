//! The open history: its files, their index, and the revisions that they cover. Every method may block.

use std::io;
use std::ops::Range;
use std::path::Path;

use rangemap::RangeSet;
use xebec_history::{
    EvictionPlan, HistoryIndex, HistoryPage, HistoryQuery, HistoryRecord, IndexEntry, PlannedGap,
};

use super::compaction;
use super::segments::{FrameAge, FrameLocation, SegmentFiles};
use crate::disk::record_cipher::RecordCipher;
use crate::settings::RaftSettings;

pub(crate) struct HistoryFolder {
    files: SegmentFiles,
    batch_bytes: usize,
    index: HistoryIndex<FrameLocation>,
    /// The revisions that are accounted for: each has a record, is covered by a gap, or was no change to record.
    pub(super) seen: RangeSet<u64>,
}

impl HistoryFolder {
    pub(super) fn open(path: &Path, cipher: &RecordCipher, settings: RaftSettings) -> io::Result<Self> {
        let mut index = HistoryIndex::default();
        let mut entries = Vec::new();
        let (files, mut seen) =
            SegmentFiles::open(path, cipher, settings.history_segment_bytes, |record, bytes, location| {
                entries.push(index.entry(record, bytes, location))
            })?;
        index.extend(entries);
        // No change has revision 0.
        seen.insert(0..1);
        Ok(Self { files, batch_bytes: settings.history_batch_bytes, index, seen })
    }

    /// Adds the records that are new.
    pub(super) fn add(&mut self, records: impl IntoIterator<Item = HistoryRecord>) -> io::Result<()> {
        self.write(FrameAge::Recent, records)
    }

    fn write(&mut self, age: FrameAge, records: impl IntoIterator<Item = HistoryRecord>) -> io::Result<()> {
        let mut records = records.into_iter().peekable();
        let mut frames = Vec::new();
        while records.peek().is_some() {
            let mut location = self.files.end(age);
            let mut entries = Vec::new();
            while frames.len() < self.batch_bytes
                && let Some(record) = records.find(|it| !self.index.contains(it))
            {
                let bytes = self.files.encode(&record, &mut frames);
                entries.push(self.index.entry(&record, bytes, location));
                location.offset += bytes;
            }
            self.files.append(age, &frames, entries.iter().map(|entry| entry.revision).max().unwrap_or(0))?;
            self.index.extend(entries);
            frames.clear();
        }
        Ok(())
    }

    pub(super) fn read(&self, query: &HistoryQuery) -> io::Result<HistoryPage> {
        let (entries, next) = self.index.select(query);
        let records = entries.into_iter().map(|entry| self.read_record(entry)).collect::<io::Result<_>>()?;
        Ok(HistoryPage { records, next, is_incomplete: self.seen.gaps(&query.revisions).next().is_some() })
    }

    /// The cluster-wide gap that covers missing revisions. Their times are unknown, so it gets that of the next
    /// record.
    pub(super) fn gap_for(&self, missing: &Range<u64>) -> HistoryRecord {
        let (later, _) = self.index.select(&HistoryQuery::copy(missing.end..u64::MAX));
        let time = later
            .first()
            .and_then(|next| self.read_record(next).ok())
            .map_or_else(jiff::Timestamp::now, |next| next.time());
        HistoryRecord::cluster_gap(missing.end - 1, time.as_millisecond())
    }

    fn read_record(&self, entry: &IndexEntry<FrameLocation>) -> io::Result<HistoryRecord> {
        self.files.read_record(entry.location, entry.bytes)
    }

    pub(super) fn sync(&mut self) -> io::Result<()> {
        self.files.commit(&self.seen)
    }

    pub(super) fn complete_after(&self) -> u64 {
        self.index.complete_after()
    }

    pub(super) fn charged_bytes(&self) -> u64 {
        self.index.charged_bytes()
    }

    /// Keeps about `bytes`, and nothing from before `oldest_ms`. [`Self::compact`] then frees the space.
    pub(super) fn forget(&mut self, bytes: u64, oldest_ms: i64) -> io::Result<()> {
        let plan = EvictionPlan::new(&self.index, bytes, oldest_ms);
        let gap = |it: &PlannedGap<_>| Ok(self.read_record(&it.last)?.into_gap(it.scope, it.time_ms));
        self.write(FrameAge::Old, plan.gaps.iter().map(gap).collect::<io::Result<Vec<_>>>()?)?;
        self.index.retain(|entry| !plan.forgets(entry));
        Ok(())
    }

    /// Writes the records from before `oldest_ms` anew, without their sealed Secrets. [`Self::compact`] then removes
    /// the earlier frames.
    pub(super) fn forget_secrets(&mut self, oldest_ms: i64) -> io::Result<()> {
        for entry in Vec::from_iter(self.index.sealed_before(oldest_ms).copied()) {
            let mut record = self.read_record(&entry)?;
            record.author.sealed_secret.clear();
            let location = self.files.end(FrameAge::Old);
            let mut frame = Vec::new();
            let bytes = self.files.encode(&record, &mut frame);
            self.files.append(FrameAge::Old, &frame, record.revision)?;
            self.index.replace(self.index.entry(&record, bytes, location));
        }
        Ok(())
    }

    /// Frees a part of the space of forgotten records. Returns whether more is left.
    pub(super) fn compact(&mut self) -> io::Result<bool> {
        let outcome = compaction::step(&mut self.files, &mut self.index);
        // Sync even after a failed step: that deletes the emptied segments, which a full disk needs most.
        self.sync()?;
        outcome
    }
}
