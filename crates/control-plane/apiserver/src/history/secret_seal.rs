//! Encrypts a deleted Secret with AES-256-GCM, under the key that the masters share: `[salt, ciphertext, tag]`.
//!
//! The master that takes the deletion seals it, and the log carries the result. So all masters record the same bytes.
//! Each Secret has a key of its own, derived from the random salt, so no nonce can repeat.

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Prk, Salt};
use ring::rand::{SecureRandom as _, SystemRandom};
use xebec_state::Key;

const SALT_BYTES: usize = 24;

/// The key of the deleted Secrets in the history.
pub struct SecretSeal(Prk);

impl SecretSeal {
    /// Derives it from the masters' sealing key.
    #[must_use]
    pub fn new(sealing_key: &[u8]) -> Self {
        Self(Salt::new(HKDF_SHA256, b"xebec deleted secrets").extract(sealing_key))
    }

    /// The result opens only for the same Secret. `None` if the system has no randomness.
    pub(crate) fn seal(&self, secret: &Key, json: &[u8]) -> Option<Vec<u8>> {
        let mut salt = [0; SALT_BYTES];
        SystemRandom::new().fill(&mut salt).ok()?;
        let mut sealed = [&salt, json].concat();
        let key = self.derive_key(&salt)?;
        let tag = key.seal_in_place_separate_tag(nonce(), context(secret), &mut sealed[SALT_BYTES..]).ok()?;
        sealed.extend(tag.as_ref());
        Some(sealed)
    }

    /// `None` if the key or the Secret differs, or the bytes were modified.
    pub(crate) fn open(&self, secret: &Key, sealed: &[u8]) -> Option<Vec<u8>> {
        let (salt, ciphertext) = sealed.split_at_checked(SALT_BYTES)?;
        let mut json = ciphertext.to_vec();
        let length = self.derive_key(salt)?.open_in_place(nonce(), context(secret), &mut json).ok()?.len();
        json.truncate(length);
        Some(json)
    }

    fn derive_key(&self, salt: &[u8]) -> Option<LessSafeKey> {
        Some(LessSafeKey::new(self.0.expand(&[salt], &AES_256_GCM).ok()?.into()))
    }
}

fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}

fn context(secret: &Key) -> Aad<String> {
    Aad::from(format!("{}/{}", secret.namespace, secret.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn opening_needs_the_same_key_secret_and_bytes() {
        let seal = SecretSeal::new(b"one");
        let secret = Key::new("secrets", "shop", "db");
        let sealed = seal.seal(&secret, b"hunter").expect("sealed");
        assert_ne!(Some(&sealed), seal.seal(&secret, b"hunter").as_ref());
        assert_eq!(seal.open(&secret, &sealed).as_deref(), Some(b"hunter".as_slice()));
        assert_eq!(seal.open(&Key::new("secrets", "bank", "db"), &sealed), None);
        assert_eq!(SecretSeal::new(b"two").open(&secret, &sealed), None);
        for index in 0..sealed.len() {
            let mut modified = sealed.clone();
            modified[index] ^= 1;
            assert_eq!(seal.open(&secret, &modified), None);
            assert_eq!(seal.open(&secret, &sealed[..index]), None);
        }
    }
}
