//! The parts of a file that are no holes, and their list in GNU's type `S`. GNU tar, bsdtar, Go and Python read that.
//!
//! <https://www.gnu.org/software/tar/manual/html_node/Old-GNU-Format.html>

use std::fs::File;
use std::io;
use std::ops::Range;

use rustix::fs::SeekFrom;
use rustix::io::Errno;
use tar::{EntryType, GnuExtSparseHeader, GnuSparseHeader, Header};

use super::BLOCK_BYTES;

/// An import reads a map of 1 MiB, as Go does. In a file with more parts, the smallest holes become zeros.
const MAX_PARTS: usize = 40_000;

pub(super) struct SparseMap {
    /// In ascending order.
    pub(super) parts: Vec<Range<u64>>,
    size_bytes: u64,
    /// Smaller holes count as data.
    min_hole_bytes: u64,
}

impl SparseMap {
    fn new(size_bytes: u64) -> Self {
        Self { parts: Vec::new(), size_bytes, min_hole_bytes: BLOCK_BYTES }
    }

    /// Of the first `size_bytes` of a file.
    pub(super) fn read(file: &File, size_bytes: u64) -> io::Result<Self> {
        let seek = |target| match rustix::fs::seek(file, target) {
            Err(Errno::NXIO) => Ok(size_bytes),
            found => found.map(|offset| offset.min(size_bytes)),
        };
        let mut map = Self::new(size_bytes);
        let mut end = 0;
        while end < size_bytes {
            let start = seek(SeekFrom::Data(end))?;
            if start == size_bytes {
                break;
            }
            // GNU tar reads each part in whole blocks.
            end = seek(SeekFrom::Hole(start))?.max(start + 1).next_multiple_of(BLOCK_BYTES).min(size_bytes);
            map.add(start - start % BLOCK_BYTES..end);
        }
        Ok(map)
    }

    fn add(&mut self, part: Range<u64>) {
        self.join_or_push(part);
        while self.parts.len() > MAX_PARTS {
            self.min_hole_bytes *= 2;
            std::mem::take(&mut self.parts).into_iter().for_each(|part| self.join_or_push(part));
        }
    }

    fn join_or_push(&mut self, part: Range<u64>) {
        match self.parts.last_mut() {
            Some(last) if part.start.saturating_sub(last.end) < self.min_hole_bytes => last.end = part.end,
            _ => self.parts.push(part),
        }
    }

    /// Sets the type and the size. Returns the blocks with the rest of the map, which follow the header.
    pub(super) fn describe_in(&self, header: &mut Header) -> Vec<u8> {
        let stored_bytes = self.parts.iter().map(|part| part.end - part.start).sum();
        header.set_size(stored_bytes);
        if stored_bytes == self.size_bytes {
            header.set_entry_type(EntryType::Regular);
            return Vec::new();
        }
        header.set_entry_type(EntryType::GNUSparse);
        // GNU tar takes the size of the file from the last part.
        let end = self.size_bytes..self.size_bytes;
        let mut parts = self.parts.iter().chain([&end]).peekable();
        // Returns whether parts are left.
        let mut fill = |fields: &mut [GnuSparseHeader]| {
            for (field, part) in fields.iter_mut().zip(&mut parts) {
                field.set_offset(part.start);
                field.set_length(part.end - part.start);
            }
            parts.peek().is_some()
        };
        let fields = header.as_gnu_mut().expect("all headers are GNU's");
        fields.set_real_size(self.size_bytes);
        let mut has_more = fill(&mut fields.sparse);
        fields.set_is_extended(has_more);
        let mut blocks = Vec::new();
        while has_more {
            let mut block = GnuExtSparseHeader::new();
            has_more = fill(block.sparse_mut());
            block.set_is_extended(has_more);
            blocks.extend(block.as_bytes());
        }
        blocks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_map_loses_only_its_smallest_holes() {
        let mut map = SparseMap::new(1 << 50);
        let starts = (0..100_000).map(|index: u64| ((index / 4) << 20) + ((index % 4) << 13));
        starts.for_each(|start| map.add(start..start + 4096));
        assert_eq!(map.parts.len(), 25_000);
        assert!(map.parts.iter().all(|part| part.end - part.start == 7 * 4096));
    }
}
