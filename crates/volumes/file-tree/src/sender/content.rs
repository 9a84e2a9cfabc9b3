//! Sends the blocks of a regular file that differ from the receiver's. A block of zeros becomes a hole.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};

use bytes::Bytes;
use rustix::fs::SeekFrom;
use rustix::io::Errno;
use xebec_node_rpc::v1::tree_change::Change;
use xebec_node_rpc::v1::{BlockHash, CloseFile, FileBlock, FileRange, OpenFile, open_file};
use xxhash_rust::xxh3::xxh3_64;

use super::batch::ChangeBatch;
use super::file_version::{FileVersion, PassStart};
use crate::attributes;
use crate::entry::TreeEntry;

/// How much is read at once. It is a multiple of every size of blocks.
const CHUNK_BYTES: u64 = 128 << 10;
static ZEROS: [u8; CHUNK_BYTES as usize] = [0; CHUNK_BYTES as usize];

/// The unit in which files are compared. A smaller block sends less of a database, and a larger one needs less memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BlockSize(u64);

impl BlockSize {
    /// For copies on the same host, where a write costs little.
    pub(super) const LOCAL: Self = Self(32 << 10);
    /// A page of PostgreSQL.
    const MIN_BYTES: u64 = 8 << 10;
    /// Their hashes take 32 MiB, and those of the file that is being sent are held twice.
    const MAX_BLOCKS: u64 = 2 << 20;

    /// For a tree that takes this much of its disk.
    pub(super) fn for_tree(total_bytes: u64) -> Self {
        Self(total_bytes.div_ceil(Self::MAX_BLOCKS).next_power_of_two().clamp(Self::MIN_BYTES, CHUNK_BYTES))
    }
}

/// What the receiver has of a file.
#[derive(Default)]
pub(super) struct SentFile {
    version: Option<FileVersion>,
    /// Those with data, in their order.
    blocks: Vec<SentBlock>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct SentBlock {
    offset: u64,
    /// It is compared only with the same block of the same tenant, so 64 bits suffice.
    hash: u64,
}

impl SentFile {
    /// Notes the next block that the receiver has from an earlier sender.
    pub(super) fn add_block(&mut self, BlockHash { offset, hash }: BlockHash) {
        self.blocks.push(SentBlock { offset, hash });
    }

    /// `block_size` must be the same in each call.
    pub(super) fn update(
        &mut self,
        entry: &TreeEntry,
        place: open_file::File,
        start: PassStart,
        block_size: BlockSize,
        batch: &mut ChangeBatch<'_>,
    ) -> io::Result<()> {
        let version = start.version(&entry.metadata);
        if version.is_some() && version == self.version {
            return batch.count_visited(entry.metadata.blocks() * 512);
        }
        let size_bytes = entry.metadata.size();
        let file = entry.open_content(File::options().read(true))?;
        batch.push(Change::OpenFile(OpenFile { file: Some(place) }))?;
        self.blocks = send_blocks(&file, size_bytes, block_size, &self.blocks, batch)?;
        self.blocks.shrink_to_fit();
        self.version = version;
        batch.push(Change::CloseFile(CloseFile { size_bytes, attributes: Some(attributes::read(entry)?) }))
    }
}

fn send_blocks(
    file: &File,
    size_bytes: u64,
    BlockSize(block_bytes): BlockSize,
    earlier: &[SentBlock],
    batch: &mut ChangeBatch<'_>,
) -> io::Result<Vec<SentBlock>> {
    let mut comparison = BlockComparison { block_bytes, earlier, blocks: Vec::with_capacity(earlier.len()) };
    read_data(file, size_bytes, |offset, chunk| {
        let data_bytes = comparison.send_chunk(offset, chunk, batch)?;
        batch.count_visited(data_bytes)?;
        Ok(data_bytes > 0)
    })?;
    // The new size cuts off the blocks beyond it.
    comparison.clear_before(size_bytes, batch)?;
    Ok(comparison.blocks)
}

/// Calls `add` for each block that has data, in their order.
pub(super) fn hash_blocks(
    entry: &TreeEntry,
    block_size: BlockSize,
    mut add: impl FnMut(BlockHash) -> io::Result<()>,
) -> io::Result<()> {
    let file = entry.open_content(File::options().read(true))?;
    read_data(&file, entry.metadata.size(), |offset, chunk| {
        let mut has_data = false;
        for (start, data) in data_blocks(chunk, block_size.0) {
            has_data = true;
            add(BlockHash { offset: offset + start as u64, hash: xxh3_64(data) })?;
        }
        Ok(has_data)
    })
}

/// Passes the chunks of a file to `take`, with their offsets. After one in which that finds no data, holes are skipped.
fn read_data(
    file: &File,
    size_bytes: u64,
    mut take: impl FnMut(u64, &[u8]) -> io::Result<bool>,
) -> io::Result<()> {
    let mut buffer = vec![0; size_bytes.min(CHUNK_BYTES) as usize];
    let mut offset = 0;
    while offset < size_bytes {
        let length = (size_bytes - offset).min(CHUNK_BYTES) as usize;
        let has_data = take(offset, read_chunk(file, offset, &mut buffer[..length])?)?;
        offset += CHUNK_BYTES;
        if !has_data {
            offset = find_data(file, offset)?.unwrap_or(size_bytes);
        }
    }
    Ok(())
}

/// The blocks of a chunk that are not all zeros, each with its start.
fn data_blocks(chunk: &[u8], block_bytes: u64) -> impl Iterator<Item = (usize, &[u8])> {
    let starts = (0..).step_by(block_bytes as usize);
    starts.zip(chunk.chunks(block_bytes as usize)).filter(|(_, data)| **data != ZEROS[..data.len()])
}

/// Compares a file with what the receiver has of it, from its start to its end.
struct BlockComparison<'a> {
    block_bytes: u64,
    /// The receiver's blocks that are still to be compared.
    earlier: &'a [SentBlock],
    /// The file's blocks so far.
    blocks: Vec<SentBlock>,
}

impl BlockComparison<'_> {
    /// Returns the size of the chunk's blocks that have data.
    fn send_chunk(&mut self, offset: u64, chunk: &[u8], batch: &mut ChangeBatch<'_>) -> io::Result<u64> {
        let mut data_bytes = 0;
        // Neighbors are sent as one.
        let mut changed: Vec<Range<usize>> = Vec::new();
        for (start, data) in data_blocks(chunk, self.block_bytes) {
            data_bytes += data.len() as u64;
            let block = SentBlock { offset: offset + start as u64, hash: xxh3_64(data) };
            self.clear_before(block.offset, batch)?;
            if self.take_earlier_if(|known| known.offset == block.offset) != Some(block) {
                match changed.last_mut() {
                    Some(range) if range.end == start => range.end += data.len(),
                    _ => changed.push(start..start + data.len()),
                }
            }
            self.blocks.push(block);
        }
        for range in changed {
            let offset = offset + range.start as u64;
            batch.push(Change::Write(FileBlock { offset, data: Bytes::copy_from_slice(&chunk[range]) }))?;
        }
        Ok(data_bytes)
    }

    /// Clears the receiver's blocks before `offset` that the file has no data for.
    fn clear_before(&mut self, offset: u64, batch: &mut ChangeBatch<'_>) -> io::Result<()> {
        while let Some(emptied) = self.take_earlier_if(|known| known.offset < offset) {
            batch.push(Change::Clear(FileRange { offset: emptied.offset, length: self.block_bytes }))?;
        }
        Ok(())
    }

    fn take_earlier_if(&mut self, condition: impl Fn(&SentBlock) -> bool) -> Option<SentBlock> {
        let (next, rest) = self.earlier.split_first().filter(|(next, _)| condition(next))?;
        self.earlier = rest;
        Some(*next)
    }
}

/// What a file has lost meanwhile reads as zeros.
fn read_chunk<'a>(file: &File, offset: u64, buffer: &'a mut [u8]) -> io::Result<&'a [u8]> {
    let mut filled = 0;
    while filled < buffer.len() {
        match file.read_at(&mut buffer[filled..], offset + filled as u64)? {
            0 => break,
            read => filled += read,
        }
    }
    buffer[filled..].fill(0);
    Ok(buffer)
}

/// The start of the first chunk at or after `offset` that is not in a hole.
fn find_data(file: &File, offset: u64) -> io::Result<Option<u64>> {
    match rustix::fs::seek(file, SeekFrom::Data(offset)) {
        Ok(found) => Ok(Some(found - found % CHUNK_BYTES)),
        Err(Errno::NXIO) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_grow_with_the_tree_and_divide_a_chunk() {
        let sizes = [0, 16 << 30, (16 << 30) + 1, 100 << 30, u64::MAX].map(BlockSize::for_tree);
        assert_eq!(sizes, [8, 8, 16, 64, 128].map(|kibibytes: u64| BlockSize(kibibytes << 10)));
    }
}
