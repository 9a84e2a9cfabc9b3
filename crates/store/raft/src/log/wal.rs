//! Appends batches to the segments, with one write and one `fdatasync` each, and retires purged segments.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};

use crate::disk::database::{self, DatabaseError};
use crate::disk::record_cipher::RecordCipher;
use crate::disk::space;
use crate::log::index::{BatchLocation, EntryIndex};
use crate::log::positions::LogPositions;
use crate::log::recovery::{self, RecoveredLog};
use crate::log::segments::{SEGMENT_BYTES, Segment, SegmentFolder};
use crate::log::{batch, sector};
use crate::types::Entry;

/// The limit for the entries of one read or one batch, in bytes, unless a single entry is larger.
pub(crate) const BATCH_BYTES: usize = 2 << 20;
/// A write ends at the end of a page. Otherwise the kernel would first read the page's old content.
const PAGE_BYTES: u64 = 4096;

/// Why a batch was not written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WriteError {
    /// The disk has no room for a segment. Nothing was written, so the batch can be tried again.
    #[error(transparent)]
    NoRoom(io::Error),
    /// It is unknown what is on disk. The log must not be written again.
    #[error(transparent)]
    Failed(#[from] io::Error),
}

impl From<WriteError> for io::Error {
    fn from((WriteError::NoRoom(error) | WriteError::Failed(error)): WriteError) -> Self {
        error
    }
}

/// The writing side of an open log.
pub(crate) struct WriteAheadLog {
    folder: SegmentFolder,
    /// Oldest first. Batches go to the last one.
    segments: VecDeque<Arc<Segment>>,
    /// Where the next batch goes in the last segment.
    offset: u64,
    next_batch: u64,
    positions: LogPositions,
    reader: WalReader,
    /// A batch was begun and is not known to be on disk.
    has_unsynced_batch: bool,
    _lock: File,
}

/// The reading side. Clones share it.
#[derive(Clone)]
pub(crate) struct WalReader {
    index: Arc<Mutex<EntryIndex>>,
    cipher: RecordCipher,
}

impl WriteAheadLog {
    /// Opens and verifies a log, or creates it. An existing one needs no free space.
    pub(crate) fn open(path: &Path, cipher: RecordCipher) -> Result<Self, DatabaseError> {
        let io_error = |source| DatabaseError::Io { what: format!("open {}", path.display()), source };
        xebec_files::create_folder(path).map_err(io_error)?;
        let lock = database::lock_folder(path).map_err(io_error)?;
        let (folder, segments) = SegmentFolder::open(path).map_err(io_error)?;
        let segments: Vec<_> = segments.into_iter().map(Arc::new).collect();
        let RecoveredLog { positions, index, next_batch, offset } = recovery::recover(&segments)?;
        segments.last().inspect(|last| last.drop_cached_pages());
        xebec_files::sync_folder(path).map_err(io_error)?;
        let reader = WalReader { index: Arc::new(Mutex::new(index)), cipher };
        Ok(Self {
            folder,
            segments: segments.into(),
            offset,
            next_batch,
            positions,
            reader,
            has_unsynced_batch: false,
            _lock: lock,
        })
    }

    /// The positions on disk.
    pub(crate) fn positions(&self) -> LogPositions {
        self.positions
    }

    pub(crate) fn reader(&self) -> WalReader {
        self.reader.clone()
    }

    /// How many bytes fit into the space that the log owns.
    pub(super) fn room_bytes(&self) -> u64 {
        let in_last = if self.segments.is_empty() { 0 } else { SEGMENT_BYTES.saturating_sub(self.offset) };
        in_last + self.folder.spare_bytes()
    }

    /// Takes the space for later segments. Returns whether the log has all that it wants.
    pub(super) fn reserve_room(&mut self) -> bool {
        self.folder.add_spares(self.segments.len()).is_ok()
    }

    /// Writes one batch. Returns when it is on disk.
    pub(crate) fn write<'a>(
        &mut self,
        positions: LogPositions,
        entries: impl IntoIterator<Item = &'a Entry>,
    ) -> Result<(), WriteError> {
        assert!(!self.has_unsynced_batch, "a batch is written only after the one before it is on disk");
        let (content, ranges) = batch::encode(&self.reader.cipher, &positions, entries);
        let mut sectors = sector::seal(self.next_batch, &content);
        let bytes = sectors.len() as u64;
        let is_full = |error| if space::is_full(&error) { WriteError::NoRoom(error) } else { error.into() };
        let segment = self.segment_with_room(bytes).map_err(is_full)?;
        sectors.resize(((self.offset + bytes).next_multiple_of(PAGE_BYTES) - self.offset) as usize, 0);
        self.has_unsynced_batch = true;
        segment.file.write_all_at(&sectors, self.offset)?;
        segment.file.sync_data()?;
        self.has_unsynced_batch = false;
        let mut index = self.reader.index();
        let location = BatchLocation {
            segment,
            number: self.next_batch,
            offset: self.offset,
            log_offset: index.end_offset(),
        };
        index.apply(&location, bytes, &positions, ranges);
        let oldest_needed = index.oldest_segment().unwrap_or(location.segment.first_batch);
        drop(index);
        self.positions = positions;
        self.next_batch += 1;
        self.offset += bytes;
        while let Some(oldest) = self.segments.pop_front_if(|oldest| oldest.first_batch < oldest_needed) {
            tracing::debug!(
                first_batch = oldest.first_batch,
                kept = self.segments.len(),
                "retiring a segment"
            );
            self.folder.retire(&oldest, self.segments.len())?;
        }
        Ok(())
    }

    /// Fills a new log with the entries that `read` returns for a range, a batch at a time.
    pub(crate) fn import(
        &mut self,
        positions: LogPositions,
        read: impl Fn(Range<u64>) -> Result<Vec<Entry>, DatabaseError>,
    ) -> io::Result<()> {
        let mut rest = positions.indexes();
        while !rest.is_empty() {
            let entries = read(rest.clone())?;
            let last = entries
                .last()
                .ok_or_else(|| io::Error::other(format!("entry {} is missing", rest.start)))?
                .log_id;
            self.write(LogPositions { last: Some(last), ..positions }, &entries)?;
            rest.start = last.index + 1;
        }
        Ok(self.write(positions, [])?)
    }

    fn segment_with_room(&mut self, bytes: u64) -> io::Result<Arc<Segment>> {
        if self.segments.is_empty() || (self.offset > 0 && self.offset + bytes > SEGMENT_BYTES) {
            self.segments.push_back(Arc::new(self.folder.begin_segment(self.next_batch)?));
            self.offset = 0;
        }
        let segment = self.segments.back().expect("one was begun");
        if bytes > SEGMENT_BYTES {
            space::allocate(&segment.file, bytes.next_multiple_of(PAGE_BYTES))?;
        }
        Ok(segment.clone())
    }
}

impl WalReader {
    /// The first entries of a range that are on disk, up to about [`BATCH_BYTES`].
    pub(crate) fn read(&self, indexes: Range<u64>) -> Result<Vec<Entry>, DatabaseError> {
        let locations = self.index().locate(indexes, BATCH_BYTES);
        locations.iter().map(|(index, location)| location.read(&self.cipher, *index)).collect()
    }

    /// The last entry of the segments that lie wholly before the newest `kept_bytes`.
    pub(crate) fn last_before(&self, kept_bytes: u64) -> Option<u64> {
        self.index().last_before(kept_bytes)
    }

    fn index(&self) -> MutexGuard<'_, EntryIndex> {
        self.index.lock().expect("lock is not poisoned")
    }
}

#[cfg(test)]
mod tests;
