//! Sends the blocks of a regular file that differ from the receiver's. A block of zeros becomes a hole.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};

use bytes::Bytes;
use rustix::fs::SeekFrom;
use rustix::io::Errno;
use xebec_rpc::node::v1::tree_change::Change;
use xebec_rpc::node::v1::{CloseFile, FileBlock, FileRange, OpenFile, open_file};
use xxhash_rust::xxh3::xxh3_64;

use super::batch::ChangeBatch;
use super::file_version::{FileVersion, PassStart};
use crate::attributes;
use crate::entry::TreeEntry;

/// A smaller block sends less of a database's file, and a larger one needs less memory.
const BLOCK_BYTES: u64 = 32 << 10;
static ZEROS: [u8; BLOCK_BYTES as usize] = [0; BLOCK_BYTES as usize];

/// What the receiver has of a file.
#[derive(Default)]
pub(super) struct SentFile {
    version: Option<FileVersion>,
    /// Those with data, in their order.
    blocks: Box<[SentBlock]>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct SentBlock {
    offset: u64,
    /// It is compared only with the same block of the same tenant, so 64 bits suffice.
    hash: u64,
}

impl SentFile {
    pub(super) fn update(
        &mut self,
        entry: &TreeEntry,
        place: open_file::File,
        start: PassStart,
        batch: &mut ChangeBatch<'_>,
    ) -> io::Result<()> {
        let version = start.version(&entry.metadata);
        if version.is_some() && version == self.version {
            return batch.count_visited(entry.metadata.blocks() * 512);
        }
        let size_bytes = entry.metadata.size();
        let file = entry.open_content(File::options().read(true))?;
        batch.push(Change::OpenFile(OpenFile { file: Some(place) }))?;
        self.blocks = send_blocks(&file, size_bytes, &self.blocks, batch)?.into();
        self.version = version;
        batch.push(Change::CloseFile(CloseFile { size_bytes, attributes: Some(attributes::read(entry)?) }))
    }
}

fn send_blocks(
    file: &File,
    size_bytes: u64,
    earlier: &[SentBlock],
    batch: &mut ChangeBatch<'_>,
) -> io::Result<Vec<SentBlock>> {
    let clear = |block: &SentBlock| Change::Clear(FileRange { offset: block.offset, length: BLOCK_BYTES });
    let mut earlier = earlier.iter().peekable();
    let mut blocks = Vec::new();
    let mut buffer = vec![0; size_bytes.min(BLOCK_BYTES) as usize];
    let mut next = 0;
    while next < size_bytes {
        let offset = next;
        let length = (size_bytes - offset).min(BLOCK_BYTES) as usize;
        let data = read_block(file, offset, &mut buffer[..length])?;
        if data == &ZEROS[..length] {
            next = find_data(file, offset + BLOCK_BYTES)?.unwrap_or(size_bytes);
            batch.count_visited(0)?;
            continue;
        }
        next = offset + BLOCK_BYTES;
        while let Some(emptied) = earlier.next_if(|block| block.offset < offset) {
            batch.push(clear(emptied))?;
        }
        let block = SentBlock { offset, hash: xxh3_64(data) };
        if earlier.next_if(|known| known.offset == offset) != Some(&block) {
            batch.push(Change::Write(FileBlock { offset, data: Bytes::copy_from_slice(data) }))?;
        }
        blocks.push(block);
        batch.count_visited(length as u64)?;
    }
    // The new size cuts off those beyond it.
    for emptied in earlier.take_while(|block| block.offset < size_bytes) {
        batch.push(clear(emptied))?;
    }
    Ok(blocks)
}

/// What a file has lost meanwhile reads as zeros.
fn read_block<'a>(file: &File, offset: u64, buffer: &'a mut [u8]) -> io::Result<&'a [u8]> {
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

/// The start of the first block at or after `offset` that is not in a hole.
fn find_data(file: &File, offset: u64) -> io::Result<Option<u64>> {
    match rustix::fs::seek(file, SeekFrom::Data(offset)) {
        Ok(found) => Ok(Some(found - found % BLOCK_BYTES)),
        Err(Errno::NXIO) => Ok(None),
        Err(error) => Err(error.into()),
    }
}
