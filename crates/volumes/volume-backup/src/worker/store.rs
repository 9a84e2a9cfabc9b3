//! Reads the files and blobs of an open repository. Restores, checks and prunings all read through it.
//!
//! What the target has lost or altered reads as `None`. An error means that the target cannot be read.

use std::panic::resume_unwind;
use std::sync::Arc;
use std::thread;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use rustic_core::{FileType, Id};
use serde::Deserialize;

use super::backend::{MasterBackend, file_name};
use super::format::{self, PackedBlob, RepositoryCipher, TRAILER_BYTES, hash};
use crate::worker_channel::MAX_OPEN_CALLS;

pub(super) const WRONG_RANGES: &str = "the target gives the wrong bytes for a part of a file, so no backup could be \
    restored: use a server that answers the header Range as S3 does";
/// A larger file is read in several calls.
const PIECE_BYTES: u32 = 64 << 20;
/// One read finds the header of a pack with up to 400 blobs.
const GUESSED_HEADER_BYTES: u32 = 16 << 10;

pub(super) struct RepositoryStore {
    pub(super) backend: Arc<MasterBackend>,
    pub(super) cipher: RepositoryCipher,
    /// The first version of the format has no compression.
    pub(super) may_compress: bool,
}

/// A pack, and the size with which the target lists it.
#[derive(Clone, Copy)]
pub(super) struct PackFile {
    pub(super) id: Id,
    pub(super) size_bytes: u32,
}

#[derive(Deserialize)]
struct SnapshotRoot {
    tree: Id,
}

impl RepositoryStore {
    /// Fails unless a read from the middle of a file gives the right bytes.
    pub(super) fn prove_ranges(&self) -> Result<()> {
        let read = |offset, length| self.backend.read(FileType::Config, &Id::default(), offset, length);
        let whole = read(0, u32::MAX)?.context("the repository's file config has just vanished")?;
        let third = whole.len() / 3;
        let middle = read(third.try_into()?, third.try_into()?)?;
        ensure!(middle == Some(whole.slice(third..2 * third)), WRONG_RANGES);
        Ok(())
    }

    /// Reads all of a file that the target has listed. `None` if it has been removed since.
    pub(super) fn read_listed(&self, kind: FileType, id: &Id, size_bytes: u32) -> Result<Option<Bytes>> {
        let mut content = Vec::new();
        for offset in (0..size_bytes).step_by(PIECE_BYTES as usize) {
            let length = PIECE_BYTES.min(size_bytes - offset);
            let Some(piece) = self.backend.read(kind, id, offset, length)? else { return Ok(None) };
            ensure!(piece.len() == length as usize, unsteady(kind, id));
            content.extend(&piece[..]);
        }
        Ok(Some(content.into()))
    }

    /// For a file that may be given up as damaged. A fault on the way must not look like that, so bytes with a wrong
    /// hash count only if a second read gives the same.
    pub(super) fn read_surely(&self, kind: FileType, id: &Id, size_bytes: u32) -> Result<Bytes> {
        let read = || self.read_listed(kind, id, size_bytes)?.with_context(|| unsteady(kind, id));
        let content = read()?;
        ensure!(hash(&content) == *id || read()? == content, unsteady(kind, id));
        Ok(content)
    }

    /// The tree of the snapshot with this file.
    pub(super) fn find_root(&self, id: &Id, snapshot: &[u8]) -> Option<Id> {
        self.cipher.unseal_file(id, snapshot).map(|root: SnapshotRoot| root.tree)
    }

    /// The bytes of a blob, as the pack has them.
    pub(super) fn read_sealed(&self, pack: PackFile, blob: &PackedBlob) -> Result<Option<Bytes>> {
        // A bucket refuses a range that is empty or lies beyond the end.
        if blob.length == 0 || blob.end() > u64::from(pack.size_bytes) {
            return Ok(None);
        }
        self.backend.read_in_pack(&pack.id, blob.offset, blob.length)
    }

    pub(super) fn read_blob(&self, pack: PackFile, blob: &PackedBlob) -> Result<Option<Bytes>> {
        let sealed = self.read_sealed(pack, blob)?;
        Ok(sealed.and_then(|sealed| self.cipher.unseal_blob(blob, &sealed)).map(Bytes::from))
    }

    /// The blobs that a pack itself lists.
    pub(super) fn read_header(&self, pack: PackFile) -> Result<Option<Vec<PackedBlob>>> {
        if pack.size_bytes < TRAILER_BYTES {
            return Ok(None);
        }
        let read_end = |length: u32| {
            let length = length.min(pack.size_bytes);
            self.backend.read(FileType::Pack, &pack.id, pack.size_bytes - length, length)
        };
        let mut end = read_end(GUESSED_HEADER_BYTES)?.unwrap_or_default();
        if let Some(length) = format::header_bytes(&end).filter(|length| *length as usize > end.len()) {
            end = read_end(length)?.unwrap_or_default();
        }
        Ok(format::read_header(&self.cipher, &end, pack.size_bytes))
    }

    /// Returns the name of the new file.
    pub(super) fn write(&self, kind: FileType, content: Vec<u8>) -> Result<Id> {
        let id = hash(&content);
        self.backend.try_write(kind, &id, content.into())?;
        Ok(id)
    }

    /// Like [`Self::write`], but the master keeps the error, and so can tell a target that is full.
    pub(super) fn write_or_end_job(&self, kind: FileType, content: Vec<u8>) -> Result<Id> {
        let id = hash(&content);
        self.backend.write(kind, &id, content.into())?;
        Ok(id)
    }
}

pub(super) fn unsteady(kind: FileType, id: &Id) -> String {
    format!(
        "the target lists {}, but does not give the same file each time: check it, and that nothing else writes there",
        file_name(kind, id)
    )
}

/// Makes several calls at once, since each may wait for a distant target.
pub(super) fn map_at_once<T: Sync, R: Send>(
    items: &[T],
    call: impl Fn(&T) -> Result<R> + Sync,
) -> Result<Vec<R>> {
    if items.len() < 2 {
        return items.iter().map(call).collect();
    }
    let call = &call;
    thread::scope(|scope| {
        let shares = items.chunks(items.len().div_ceil(MAX_OPEN_CALLS));
        let threads = Vec::from_iter(
            shares.map(|share| scope.spawn(move || share.iter().map(call).collect::<Result<Vec<R>>>())),
        );
        let mut results = Vec::new();
        for thread in threads {
            results.extend(thread.join().unwrap_or_else(|panic| resume_unwind(panic))?);
        }
        Ok(results)
    })
}
