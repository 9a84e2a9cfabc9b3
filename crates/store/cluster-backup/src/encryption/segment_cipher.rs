//! Encrypts a sequence of segments with ChaCha20-Poly1305, under a key from Argon2id.
//!
//! This is the STREAM construction (Hoang, Reyhanitabar, Rogaway and Vizár, 2015), as age uses it. The
//! nonce is the segment's number and a flag for the last one, so nobody can drop or reorder segments.
//! Every file has its own salt and thus its own key, so no nonce repeats.

use std::io;

use argon2::{Algorithm, Argon2, Params, Version};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use crate::error::BackupError;

pub(super) const SALT_BYTES: usize = 16;
/// What encryption adds to a segment.
pub(super) const TAG_BYTES: usize = 16;
const KEY_BYTES: usize = 32;
/// The second recommendation of RFC 9106, section 4. The format fixes the costs, so no file can demand more.
const MEMORY_KIB: u32 = 64 << 10;
const PASSES: u32 = 3;
const LANES: u32 = 4;

/// Seals or opens the segments of one file, in order.
#[derive(Clone)]
pub(super) struct SegmentCipher {
    key: LessSafeKey,
    next_segment: u64,
}

impl SegmentCipher {
    pub(super) fn new(passphrase: &[u8], salt: &[u8; SALT_BYTES]) -> io::Result<Self> {
        let params = Params::new(MEMORY_KIB, PASSES, LANES, Some(KEY_BYTES)).expect("the costs are valid");
        let mut key = [0; KEY_BYTES];
        Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
            .hash_password_into(passphrase, salt, &mut key)
            .map_err(|error| io::Error::other(format!("failed to derive a key: {error}")))?;
        let key = UnboundKey::new(&CHACHA20_POLY1305, &key).expect("the key has the cipher's length");
        Ok(Self { key: LessSafeKey::new(key), next_segment: 0 })
    }

    pub(super) fn seal(&mut self, segment: &mut Vec<u8>, is_last: bool) {
        let nonce = self.next_nonce(is_last);
        self.key.seal_in_place_append_tag(nonce, Aad::empty(), segment).expect("a segment is short enough");
    }

    pub(super) fn open(&mut self, mut segment: Vec<u8>, is_last: bool) -> Result<Vec<u8>, BackupError> {
        let number = self.next_segment;
        let nonce = self.next_nonce(is_last);
        let length = match self.key.open_in_place(nonce, Aad::empty(), &mut segment) {
            Ok(plaintext) => plaintext.len(),
            Err(_) if number == 0 => return Err(BackupError::WrongPassphrase),
            Err(_) => return Err(BackupError::Damaged(format!("segment {number} is not authentic"))),
        };
        segment.truncate(length);
        Ok(segment)
    }

    fn next_nonce(&mut self, is_last: bool) -> Nonce {
        let mut nonce = [0; NONCE_LEN];
        nonce[..size_of::<u64>()].copy_from_slice(&self.next_segment.to_be_bytes());
        nonce[NONCE_LEN - 1] = is_last.into();
        self.next_segment += 1;
        Nonce::assume_unique_for_key(nonce)
    }
}
