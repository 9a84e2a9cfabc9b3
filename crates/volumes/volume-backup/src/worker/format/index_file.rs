//! An index file says which blobs each of its packs has.

use std::num::NonZeroU32;

use rustic_core::Id;
use rustic_core::jiff::Timestamp;
use rustic_core::repofile::BlobType;
use serde::{Deserialize, Serialize};

use super::cipher::SEAL_BYTES;
use super::hash;

/// A new file is begun once one has so many.
pub(crate) const BLOBS_PER_INDEX_FILE: usize = 50_000;

#[derive(Default, Deserialize, Serialize)]
pub(crate) struct IndexFile {
    pub(crate) packs: Vec<IndexedPack>,
    /// rustic's addition, which restic passes over.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) packs_to_delete: Vec<IndexedPack>,
}

#[derive(Deserialize, Serialize)]
pub(crate) struct IndexedPack {
    pub(crate) id: Id,
    pub(crate) blobs: Vec<PackedBlob>,
    /// When it was marked for removal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) time: Option<Timestamp>,
}

/// A chunk of a file or the list of a folder, and its place in a pack.
#[derive(Clone, Copy, Deserialize, PartialEq, Eq, Serialize)]
pub(crate) struct PackedBlob {
    pub(crate) id: Id,
    #[serde(rename = "type")]
    pub(crate) kind: BlobType,
    pub(crate) offset: u32,
    pub(crate) length: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) uncompressed_length: Option<NonZeroU32>,
}

impl PackedBlob {
    pub(crate) fn end(&self) -> u64 {
        u64::from(self.offset) + u64::from(self.length)
    }

    /// Before compression and encryption.
    pub(crate) fn content_bytes(&self) -> usize {
        match self.uncompressed_length {
            Some(length) => length.get() as usize,
            None => (self.length as usize).saturating_sub(SEAL_BYTES),
        }
    }

    /// The content of a blob that has been decrypted. `None` unless it has the hash that names the blob.
    pub(crate) fn expand(&self, decrypted: &[u8]) -> Option<Vec<u8>> {
        let content = match self.uncompressed_length {
            Some(_) => zstd::bulk::decompress(decrypted, self.content_bytes()).ok()?,
            None => decrypted.to_vec(),
        };
        (hash(&content) == self.id).then_some(content)
    }

    /// `None` if the pack ends too early.
    pub(crate) fn cut_from<'a>(&self, pack: &'a [u8]) -> Option<&'a [u8]> {
        pack.get(self.offset as usize..)?.get(..self.length as usize)
    }
}
