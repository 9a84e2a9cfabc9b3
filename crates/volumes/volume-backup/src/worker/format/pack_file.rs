//! A pack has its blobs, then an encrypted header that lists them, and then the length of that header.

use std::num::NonZeroU32;

use anyhow::Result;
use rustic_core::Id;
use rustic_core::repofile::BlobType;

use super::cipher::SEAL_BYTES;
use super::{PackedBlob, RepositoryCipher};

/// The length of the header.
pub(crate) const TRAILER_BYTES: u32 = 4;
/// An entry of the header has these bits, the blob's length, its length before compression if any, and its ID.
const TREE_BIT: u8 = 1;
const COMPRESSED_BIT: u8 = 2;

/// The size of a pack with these blobs.
pub(crate) fn pack_bytes(blobs: &[PackedBlob]) -> u64 {
    let entry_bytes = |blob: &PackedBlob| if blob.uncompressed_length.is_some() { 41 } else { 37 };
    let blob_bytes: u64 = blobs.iter().map(|blob| u64::from(blob.length) + entry_bytes(blob)).sum();
    blob_bytes + SEAL_BYTES as u64 + u64::from(TRAILER_BYTES)
}

/// How much of the end of a pack its header takes, with the trailer.
pub(crate) fn header_bytes(pack_end: &[u8]) -> Option<u32> {
    u32::from_le_bytes(*pack_end.last_chunk()?).checked_add(TRAILER_BYTES)
}

/// `pack_end` has at least the header and the trailer of a pack of `size_bytes`.
pub(crate) fn read_header(
    cipher: &RepositoryCipher,
    pack_end: &[u8],
    size_bytes: u32,
) -> Option<Vec<PackedBlob>> {
    let start = pack_end.len().checked_sub(header_bytes(pack_end)? as usize)?;
    let header = cipher.unseal(&pack_end[start..pack_end.len() - TRAILER_BYTES as usize])?;
    let mut unread = &header[..];
    let mut blobs = Vec::new();
    let mut offset = 0_u32;
    while let Some([bits]) = take(&mut unread) {
        let length = u32::from_le_bytes(take(&mut unread)?);
        let mut uncompressed_length = None;
        if bits & COMPRESSED_BIT != 0 {
            uncompressed_length = NonZeroU32::new(u32::from_le_bytes(take(&mut unread)?));
        }
        let kind = if bits & TREE_BIT == 0 { BlobType::Data } else { BlobType::Tree };
        blobs.push(PackedBlob { id: Id::new(take(&mut unread)?), kind, offset, length, uncompressed_length });
        offset = offset.checked_add(length)?;
    }
    (pack_bytes(&blobs) == u64::from(size_bytes)).then_some(blobs)
}

fn take<const N: usize>(unread: &mut &[u8]) -> Option<[u8; N]> {
    let (taken, rest) = unread.split_first_chunk()?;
    *unread = rest;
    Some(*taken)
}

/// Collects blobs that are encrypted already.
#[derive(Default)]
pub(crate) struct NewPack {
    content: Vec<u8>,
    blobs: Vec<PackedBlob>,
}

impl NewPack {
    pub(crate) fn size_bytes(&self) -> usize {
        self.content.len()
    }

    pub(crate) fn add(&mut self, blob: &PackedBlob, sealed: &[u8]) -> Result<()> {
        self.blobs.push(PackedBlob { offset: self.content.len().try_into()?, ..*blob });
        self.content.extend(sealed);
        Ok(())
    }

    /// Returns the file, and what it has.
    pub(crate) fn finish(mut self, cipher: &RepositoryCipher) -> Result<(Vec<u8>, Vec<PackedBlob>)> {
        let mut header = Vec::new();
        for blob in &self.blobs {
            let tree_bit = if blob.kind == BlobType::Tree { TREE_BIT } else { 0 };
            header.push(tree_bit | blob.uncompressed_length.map_or(0, |_| COMPRESSED_BIT));
            header.extend(blob.length.to_le_bytes());
            header.extend(blob.uncompressed_length.into_iter().flat_map(|length| length.get().to_le_bytes()));
            header.extend(hex::decode(blob.id.to_hex().as_str())?);
        }
        let header = cipher.seal(&header)?;
        self.content.extend(&header);
        self.content.extend(u32::try_from(header.len())?.to_le_bytes());
        Ok((self.content, self.blobs))
    }
}
