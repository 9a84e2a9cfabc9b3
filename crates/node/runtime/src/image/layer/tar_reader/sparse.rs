//! The map of a sparse file, which says where the stored bytes belong. GNU tar has four formats for it.
//!
//! <https://www.gnu.org/software/tar/manual/html_node/Sparse-Formats.html>

use std::io::{self, BufRead};
use std::ops::Range;

use super::header_block::{BLOCK_BYTES, HeaderBlock, parse_number};
use super::pax::{PaxRecords, parse_decimal};
use super::{LayerError, MAX_HEADER_BYTES, TarReader};

pub(super) const INVALID_MAP: LayerError = LayerError::InvalidHeader("sparse map");
const MAX_MAP_BLOCKS: usize = MAX_HEADER_BYTES / BLOCK_BYTES;

pub(super) struct SparseMap {
    /// The parts of the file that are no holes, in ascending order.
    pub(super) fragments: Vec<Range<u64>>,
    pub(super) file_bytes: u64,
}

impl SparseMap {
    /// `numbers` has the offset and the length of each fragment.
    fn new(numbers: &[i64], file_bytes: i64) -> Option<SparseMap> {
        let (pairs, []) = numbers.as_chunks::<2>() else { return None };
        let file_bytes = u64::try_from(file_bytes).ok()?;
        let mut fragments: Vec<Range<u64>> = Vec::new();
        for &[offset, length] in pairs {
            let start = u64::try_from(offset).ok()?;
            let end = start + u64::try_from(length).ok()?;
            if end > file_bytes || fragments.last().is_some_and(|previous| previous.end > start) {
                return None;
            }
            fragments.push(start..end);
        }
        Some(SparseMap { fragments, file_bytes })
    }
}

impl<R: BufRead> TarReader<R> {
    /// Reads the map of the file that has just started, if it is sparse.
    pub(super) fn read_sparse_map(
        &mut self,
        header: &HeaderBlock,
        records: &PaxRecords,
    ) -> io::Result<Option<SparseMap>> {
        if header.type_flag() == b'S' {
            let (first_fields, file_bytes) = header.sparse_fields()?;
            let numbers = self.read_map_from_blocks(first_fields.to_vec())?;
            return Ok(Some(SparseMap::new(&numbers, file_bytes).ok_or(INVALID_MAP)?));
        }
        let stored_bytes = self.unread_bytes.cast_signed();
        let has_map = || records.get("GNU.sparse.map").or(records.get("GNU.sparse.offset")).is_some();
        let numbers = match (records.get("GNU.sparse.major"), records.get("GNU.sparse.minor")) {
            (Some(b"1"), Some(b"0")) => self.read_map_from_content()?,
            (Some(b"0"), Some(b"0" | b"1")) => map_from_records(records).ok_or(INVALID_MAP)?,
            (None, None) if has_map() => map_from_records(records).ok_or(INVALID_MAP)?,
            _ => return Ok(None),
        };
        let file_bytes = records.number("GNU.sparse.size")?.or(records.number("GNU.sparse.realsize")?);
        Ok(Some(SparseMap::new(&numbers, file_bytes.unwrap_or(stored_bytes)).ok_or(INVALID_MAP)?))
    }

    /// The old format: pairs of numeric fields, and then a byte that announces another block of them.
    fn read_map_from_blocks(&mut self, mut fields: Vec<u8>) -> io::Result<Vec<i64>> {
        let mut numbers = Vec::new();
        for _ in 0..MAX_MAP_BLOCKS {
            let (pairs, rest) = fields.as_chunks::<24>();
            for field in pairs.iter().take_while(|pair| pair[0] != 0).flat_map(|pair| pair.chunks(12)) {
                numbers.push(parse_number(field).ok_or(INVALID_MAP)?);
            }
            if rest.first() == Some(&0) {
                return Ok(numbers);
            }
            fields = self.read_up_to(BLOCK_BYTES as u64)?;
            if fields.len() < BLOCK_BYTES {
                return Err(LayerError::Truncated.into());
            }
        }
        Err(LayerError::HeaderTooLong.into())
    }

    /// Format 1.0: the content starts with the count of fragments and their numbers, one on each line.
    fn read_map_from_content(&mut self) -> io::Result<Vec<i64>> {
        let mut numbers = Vec::new();
        let mut unparsed = Vec::new();
        for _ in 0..MAX_MAP_BLOCKS {
            self.copy_content(BLOCK_BYTES as u64, &mut unparsed)?;
            while let Some(end) = unparsed.iter().position(|byte| *byte == b'\n') {
                numbers.push(parse_decimal(&unparsed[..end]).ok_or(INVALID_MAP)?);
                unparsed.drain(..=end);
                if numbers[0].checked_mul(2) == Some(numbers.len() as i64 - 1) {
                    numbers.remove(0);
                    return Ok(numbers);
                }
            }
            if unparsed.len() >= BLOCK_BYTES {
                return Err(INVALID_MAP.into());
            }
        }
        Err(LayerError::HeaderTooLong.into())
    }
}

/// Format 0.0 has a record for each number, and 0.1 one record for all.
fn map_from_records(records: &PaxRecords) -> Option<Vec<i64>> {
    let separate =
        records.iter().filter(|(key, _)| matches!(*key, b"GNU.sparse.offset" | b"GNU.sparse.numbytes"));
    let numbers: Vec<i64> = match records.get("GNU.sparse.map") {
        Some(joined) => joined.split(|byte| *byte == b',').map(parse_decimal).collect::<Option<_>>()?,
        None => separate.map(|(_, value)| parse_decimal(value)).collect::<Option<_>>()?,
    };
    let count = records.number("GNU.sparse.numblocks").ok()??;
    (count.checked_mul(2)? == numbers.len() as i64).then_some(numbers)
}
