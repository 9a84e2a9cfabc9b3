//! Reads the segments when the log opens, and tells an interrupted write from damage.
//!
//! A batch is written only after the one before it is on disk. So only the last batch can be incomplete, and
//! nobody was told that it was written. A corrupt sector in it, or a later batch behind it, is damage.

use std::io::{self, BufReader, Read as _};
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use crate::disk::database::DatabaseError;
use crate::log::batch;
use crate::log::index::{BatchLocation, EntryIndex};
use crate::log::positions::LogPositions;
use crate::log::sector::{SECTOR_BYTES, Sector};
use crate::log::segments::Segment;

const READ_BUFFER_BYTES: usize = 128 << 10;

/// The content of a log, and where it continues.
#[derive(Default)]
pub(super) struct RecoveredLog {
    pub(super) positions: LogPositions,
    pub(super) index: EntryIndex,
    pub(super) next_batch: u64,
    /// In the last segment.
    pub(super) offset: u64,
}

/// Reads and verifies all segments, erases an interrupted write, and makes the rest durable.
pub(super) fn recover(segments: &[Arc<Segment>]) -> Result<RecoveredLog, DatabaseError> {
    let next_batch = segments.first().map_or(0, |first| first.first_batch);
    let mut log = RecoveredLog { next_batch, ..RecoveredLog::default() };
    for (number, segment) in segments.iter().enumerate() {
        if segment.first_batch != log.next_batch {
            return Err(log.damage("a part is lost"));
        }
        let mut sectors = SectorReader::new(segment);
        log.offset = 0;
        while let Some(content) = log.read_batch(&mut sectors)? {
            let (positions, entries) =
                batch::decode(&content).ok_or_else(|| log.damage("a batch is invalid"))?;
            let number = log.next_batch;
            let offset = log.offset;
            let log_offset = log.index.end_offset();
            let location = BatchLocation { segment: segment.clone(), number, offset, log_offset };
            log.index.apply(&location, sectors.offset - offset, &positions, entries);
            log.positions = positions;
            log.next_batch = number + 1;
            log.offset = sectors.offset;
        }
        if number + 1 == segments.len() {
            log.erase_interrupted_write(segment, sectors)?;
        }
    }
    let expected = log.positions.indexes();
    let found = log.index.indexes();
    if !expected.is_empty() && expected != found {
        return Err(DatabaseError::Missing {
            what: format!("entry {} of the log is missing", expected.start),
        });
    }
    Ok(log)
}

impl RecoveredLog {
    /// The next batch, if it is complete.
    fn read_batch(&self, sectors: &mut SectorReader<'_>) -> Result<Option<Vec<u8>>, DatabaseError> {
        let mut content = Vec::new();
        let mut length = None;
        while length != Some(content.len()) {
            match sectors.next()? {
                Some(Sector::Written { batch, bytes_left, data }) if batch >= self.next_batch => {
                    let total = content.len() + bytes_left;
                    if batch > self.next_batch || *length.get_or_insert(total) != total {
                        return Err(self.damage("a part is lost"));
                    }
                    content.extend_from_slice(data);
                }
                Some(Sector::Corrupt) => return Err(self.damage("a sector fails its checksum")),
                Some(Sector::Written { .. } | Sector::Blank) | None => return Ok(None),
            }
        }
        Ok(Some(content))
    }

    /// The next batch gets the number of the interrupted one, so no sector of that may stay.
    fn erase_interrupted_write(
        &self,
        segment: &Segment,
        mut sectors: SectorReader<'_>,
    ) -> Result<(), DatabaseError> {
        let mut end = sectors.offset.saturating_sub(SECTOR_BYTES as u64).max(self.offset);
        while let Some(sector) = sectors.next()? {
            match sector {
                Sector::Written { batch, .. } if batch > self.next_batch => {
                    return Err(self.damage("a part is lost"));
                }
                Sector::Written { batch, .. } if batch == self.next_batch => end = sectors.offset,
                _ => {}
            }
        }
        if end > self.offset {
            tracing::info!(
                batch = self.next_batch,
                bytes = end - self.offset,
                "erasing an interrupted write"
            );
        }
        let erased = segment.file.write_all_at(&vec![0; (end - self.offset) as usize], self.offset);
        // What an earlier process wrote but did not sync counts as durable from now on.
        erased.and_then(|()| segment.file.sync_data()).map_err(io_error)
    }

    fn damage(&self, what: &str) -> DatabaseError {
        let place = self
            .positions
            .last
            .map_or("at its start".to_owned(), |last| format!("after entry {}", last.index));
        DatabaseError::Missing { what: format!("the log has lost acknowledged writes {place}: {what}") }
    }
}

/// Reads a segment from its start.
struct SectorReader<'a> {
    file: BufReader<&'a std::fs::File>,
    sector: [u8; SECTOR_BYTES],
    /// Of the next sector.
    offset: u64,
}

impl<'a> SectorReader<'a> {
    fn new(segment: &'a Segment) -> Self {
        Self {
            file: BufReader::with_capacity(READ_BUFFER_BYTES, &segment.file),
            sector: [0; SECTOR_BYTES],
            offset: 0,
        }
    }

    /// The end of the file counts as a sector for the offset.
    fn next(&mut self) -> Result<Option<Sector<'_>>, DatabaseError> {
        self.offset += SECTOR_BYTES as u64;
        match self.file.read_exact(&mut self.sector) {
            Ok(()) => Ok(Some(Sector::parse(&self.sector))),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
            Err(error) => Err(io_error(error)),
        }
    }
}

fn io_error(source: io::Error) -> DatabaseError {
    DatabaseError::Io { what: "open the log".to_owned(), source }
}
