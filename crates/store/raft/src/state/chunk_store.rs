//! A stream of bytes in sled, which only grows: the key `p` + number has the chunk with that number.
//!
//! The caller records how many chunks count. Later ones are of an interrupted write, and the next write replaces them.

use std::io::{self, Cursor, Read, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};

use sled::Tree;

use crate::disk::database::{self, CHUNK_PAYLOAD_BYTES, DatabaseError};
use crate::disk::record_cipher::RecordCipher;
use crate::disk::sled_tree::SledTree;
use crate::disk::space;
use crate::settings::RaftSettings;

const TREE: &str = "state";
/// How many bytes sled gets at a time.
const RUN_BYTES: usize = 128 * CHUNK_PAYLOAD_BYTES;
/// The pages stay unless the disk has this much room, since opening the database writes an index.
const ROOM_TO_REOPEN_BYTES: u64 = 256 << 20;

/// An open sled database. It must not be used again after an error.
pub(super) struct ChunkStore {
    pub(super) path: PathBuf,
    pub(super) cipher: RecordCipher,
    sled: Option<SledTree>,
    /// The number of chunks that count.
    pub(super) length: u64,
    /// The bytes that were read or written since sled was opened.
    pub(super) touched_bytes: u64,
    max_touched_bytes: u64,
    unwritten: Vec<u8>,
}

impl ChunkStore {
    pub(super) fn open(
        path: &Path,
        cipher: RecordCipher,
        settings: RaftSettings,
    ) -> Result<Self, DatabaseError> {
        let sled = Some(open_sled(path)?);
        Ok(Self {
            path: path.to_owned(),
            cipher,
            sled,
            length: 0,
            touched_bytes: 0,
            max_touched_bytes: settings.max_touched_bytes,
            unwritten: Vec::new(),
        })
    }

    /// Whether all bytes that were written are on disk.
    pub(super) fn is_flushed(&self) -> bool {
        self.unwritten.is_empty()
    }

    pub(super) fn tree(&self) -> &Tree {
        self.sled.as_ref().expect("the store is not used after an error")
    }

    /// Frees sled's pages if more bytes than these were touched. Whatever its settings, it keeps thousands of
    /// pages for as long as it is open.
    pub(super) fn free_pages_beyond(&mut self, bytes: u64) -> Result<(), DatabaseError> {
        if self.touched_bytes > bytes
            && space::free_bytes(&self.path).is_ok_and(|free| free > ROOM_TO_REOPEN_BYTES)
        {
            self.sled = None;
            database::free_retired_pages();
            self.sled = Some(open_sled(&self.path)?);
            self.touched_bytes = 0;
        }
        Ok(())
    }

    /// Reads the stream from its start. An error of the reader wraps a [`DatabaseError`].
    pub(super) fn reader(&mut self) -> impl Read {
        ChunkReader { unread: 0..self.length, chunk: Cursor::default(), store: self }
    }

    fn read_chunk(&mut self, number: u64) -> Result<Vec<u8>, DatabaseError> {
        self.free_pages_beyond(self.max_touched_bytes)?;
        let key = chunk_key(number);
        let what = || format!("chunk {number} of the state");
        let record = self.tree().get(&key).map_err(|source| DatabaseError::Sled { what: what(), source })?;
        let record =
            record.ok_or_else(|| DatabaseError::Missing { what: format!("{} is missing", what()) })?;
        self.touched_bytes += record.len() as u64;
        Ok(database::unseal_chunk(&self.cipher, &key, &record, &what)?.1.into_owned())
    }
}

impl Write for ChunkStore {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.unwritten.len() == RUN_BYTES {
            self.flush()?;
            self.free_pages_beyond(self.max_touched_bytes)?;
        }
        self.unwritten.write(&bytes[..bytes.len().min(RUN_BYTES - self.unwritten.len())])
    }

    /// Makes all chunks durable.
    fn flush(&mut self) -> io::Result<()> {
        let run = std::mem::take(&mut self.unwritten);
        let chunks = (self.length..).map(chunk_key).zip(run.chunks(CHUNK_PAYLOAD_BYTES));
        // sled writes a page again whenever it splits it. With the keys first, it splits pages that are still empty.
        chunks.clone().try_for_each(|(key, _)| self.tree().insert(key, &[]).map(drop))?;
        for (key, chunk) in chunks {
            self.tree().insert(&key, database::seal_chunk(&self.cipher, &key, 1, chunk))?;
            self.length += 1;
        }
        self.touched_bytes += run.len() as u64;
        Ok(self.tree().flush().map(drop)?)
    }
}

struct ChunkReader<'a> {
    store: &'a mut ChunkStore,
    unread: Range<u64>,
    chunk: Cursor<Vec<u8>>,
}

impl Read for ChunkReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.chunk.position() == self.chunk.get_ref().len() as u64
            && let Some(number) = self.unread.next()
        {
            self.chunk = Cursor::new(self.store.read_chunk(number)?);
        }
        self.chunk.read(buffer)
    }
}

fn open_sled(path: &Path) -> Result<SledTree, DatabaseError> {
    let tree = SledTree::open(path, TREE)?;
    // The log may be purged up to this state, so it must be durable.
    database::sync(&tree, path)?;
    Ok(tree)
}

fn chunk_key(number: u64) -> Vec<u8> {
    [b"p".as_slice(), &number.to_be_bytes()].concat()
}
