//! Encrypts and compresses as restic does. What is damaged reads as `None`.

use std::io::Read as _;

use aes256ctr_poly1305aes::aead::AeadInPlace as _;
use aes256ctr_poly1305aes::{Aes256CtrPoly1305Aes, Key, Nonce, Tag};
use anyhow::{Result, anyhow};
use ring::rand::{SecureRandom as _, SystemRandom};
use rustic_core::Id;
use rustic_core::repofile::MasterKey;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{PackedBlob, hash};

const NONCE_BYTES: usize = 16;
const TAG_BYTES: usize = 16;
/// What encryption adds.
pub(super) const SEAL_BYTES: usize = NONCE_BYTES + TAG_BYTES;
/// The first byte of a file whose JSON is compressed.
const COMPRESSED: u8 = 2;
const MAX_JSON_BYTES: u64 = 256 << 20;

pub(crate) struct RepositoryCipher(Aes256CtrPoly1305Aes);

impl RepositoryCipher {
    pub(crate) fn new(key: &MasterKey) -> Result<Self> {
        let bytes = [&key.encrypt[..], &key.mac.k[..], &key.mac.r[..]].concat();
        let bytes = <[u8; 64]>::try_from(bytes)
            .map_err(|_| anyhow!("the key of the repository is damaged: enable backups again"))?;
        Ok(Self(Aes256CtrPoly1305Aes::new(&Key::from(bytes))))
    }

    pub(crate) fn seal(&self, plain: &[u8]) -> Result<Vec<u8>> {
        let mut nonce = [0; NONCE_BYTES];
        SystemRandom::new().fill(&mut nonce).map_err(|_| anyhow!("the kernel gives no random bytes"))?;
        let mut sealed = [&nonce[..], plain].concat();
        let tag = self.0.encrypt_in_place_detached(&Nonce::from(nonce), &[], &mut sealed[NONCE_BYTES..]);
        sealed.extend(tag.map_err(|_| anyhow!("a file is too large to be encrypted"))?);
        Ok(sealed)
    }

    pub(crate) fn unseal(&self, sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, rest) = sealed.split_first_chunk::<NONCE_BYTES>()?;
        let (encrypted, tag) = rest.split_last_chunk::<TAG_BYTES>()?;
        let mut plain = encrypted.to_vec();
        self.0.decrypt_in_place_detached(&Nonce::from(*nonce), &[], &mut plain, &Tag::from(*tag)).ok()?;
        Some(plain)
    }

    pub(crate) fn seal_file(&self, file: &impl Serialize, is_compressed: bool) -> Result<Vec<u8>> {
        let json = serde_json::to_vec(file)?;
        if !is_compressed {
            return self.seal(&json);
        }
        let mut compressed = vec![COMPRESSED];
        zstd::stream::copy_encode(&json[..], &mut compressed, zstd::DEFAULT_COMPRESSION_LEVEL)?;
        self.seal(&compressed)
    }

    /// Reads an index or a snapshot.
    pub(crate) fn unseal_file<T: DeserializeOwned>(&self, id: &Id, sealed: &[u8]) -> Option<T> {
        if hash(sealed) != *id {
            return None;
        }
        let plain = self.unseal(sealed)?;
        let Some((&COMPRESSED, compressed)) = plain.split_first() else {
            return serde_json::from_slice(&plain).ok();
        };
        let mut json = Vec::new();
        zstd::Decoder::with_buffer(compressed).ok()?.take(MAX_JSON_BYTES).read_to_end(&mut json).ok()?;
        serde_json::from_slice(&json).ok()
    }

    /// The content has the hash that names the blob.
    pub(crate) fn unseal_blob(&self, blob: &PackedBlob, sealed: &[u8]) -> Option<Vec<u8>> {
        blob.expand(&self.unseal(sealed)?)
    }
}
