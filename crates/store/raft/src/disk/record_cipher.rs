//! Encrypts the payload of records with AES-256-GCM: `[salt, ciphertext, tag]`.
//!
//! One key may encrypt only 2³² messages with random nonces, which a busy master writes within weeks. So
//! every record has its own key, derived from a random salt. No counter has to survive a crash.

use std::borrow::Cow;
use std::sync::Arc;

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Prk, Salt};
use ring::rand::{SecureRandom as _, SystemRandom};

const SALT_BYTES: usize = 24;
const FINGERPRINT_BYTES: usize = 8;

/// The cipher of a data folder. The default leaves records as they are.
#[derive(Clone, Default)]
pub struct RecordCipher(Option<Arc<Prk>>);

impl RecordCipher {
    pub(crate) fn new(secret: &[u8]) -> Self {
        Self(Some(Arc::new(Salt::new(HKDF_SHA256, b"xebec records").extract(secret))))
    }

    /// Identifies the key without revealing it. `None` without a key.
    pub(crate) fn fingerprint(&self) -> Option<String> {
        let mut digest = [0; 32];
        let derived = self.0.as_ref()?.expand(&[b"fingerprint"], HKDF_SHA256);
        derived.and_then(|derived| derived.fill(&mut digest)).expect("the length is that of SHA-256");
        Some(hex::encode(&digest[..FINGERPRINT_BYTES]))
    }

    /// The result decrypts only with the same `context`, so a record cannot take the place of another.
    pub(crate) fn encrypt<'a>(&self, context: &[u8], plaintext: &'a [u8]) -> Cow<'a, [u8]> {
        let Some(root) = &self.0 else { return plaintext.into() };
        let salt: [u8; SALT_BYTES] = random_bytes();
        let (key, nonce) = derive_key(root, &salt);
        let mut record = Vec::with_capacity(SALT_BYTES + plaintext.len() + AES_256_GCM.tag_len());
        record.extend(salt);
        record.extend(plaintext);
        let tag = key.seal_in_place_separate_tag(nonce, Aad::from(context), &mut record[SALT_BYTES..]);
        record.extend(tag.expect("a record is below 64 GiB").as_ref());
        record.into()
    }

    /// `None` if the key or the context differs, or the record was modified.
    pub(crate) fn decrypt<'a>(&self, context: &[u8], record: &'a [u8]) -> Option<Cow<'a, [u8]>> {
        let Some(root) = &self.0 else { return Some(record.into()) };
        let (salt, ciphertext) = record.split_at_checked(SALT_BYTES)?;
        let (key, nonce) = derive_key(root, salt);
        let mut buffer = ciphertext.to_vec();
        let length = key.open_in_place(nonce, Aad::from(context), &mut buffer).ok()?.len();
        buffer.truncate(length);
        Some(buffer.into())
    }
}

fn derive_key(root: &Prk, salt: &[u8]) -> (LessSafeKey, Nonce) {
    let key = root.expand(&[b"record", salt], &AES_256_GCM).expect("the key is one block of HKDF").into();
    (LessSafeKey::new(key), Nonce::assume_unique_for_key([0; NONCE_LEN]))
}

/// Asks the kernel each time: a generator in memory would repeat itself in a cloned virtual machine.
pub(crate) fn random_bytes<const LENGTH: usize>() -> [u8; LENGTH] {
    let mut bytes = [0; LENGTH];
    SystemRandom::new().fill(&mut bytes).expect("getrandom blocks instead of failing");
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decryption_needs_the_same_key_context_and_bytes() {
        let cipher = RecordCipher::new(b"one");
        let record = cipher.encrypt(b"here", b"three masts");
        assert_ne!(record[SALT_BYTES..], cipher.encrypt(b"here", b"three masts")[SALT_BYTES..]);
        assert_eq!(&*cipher.decrypt(b"here", &record).expect("decrypts"), b"three masts");
        assert_eq!(cipher.decrypt(b"there", &record), None);
        assert_eq!(RecordCipher::new(b"two").decrypt(b"here", &record), None);
        for index in 0..record.len() {
            let mut modified = record.to_vec();
            modified[index] ^= 1;
            assert_eq!(cipher.decrypt(b"here", &modified), None);
            assert_eq!(cipher.decrypt(b"here", &record[..index]), None);
        }
    }

    /// The values come from OpenSSL. Existing folders depend on them.
    #[test]
    fn format_is_stable() {
        let cipher = RecordCipher::new(b"one");
        let ciphertext = hex::decode("1b0218f432af07bb0e045b207349fdf2a034d0f854aaa36b3d5c70").expect("hex");
        let record = [vec![7; SALT_BYTES], ciphertext].concat();
        assert_eq!(&*cipher.decrypt(b"here", &record).expect("decrypts"), b"three masts");
        assert_eq!(cipher.fingerprint().as_deref(), Some("e27300143661d5ad"));
    }
}
