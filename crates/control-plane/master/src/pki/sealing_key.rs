//! Encrypts the secrets in the store (the CA's key and the ServiceAccount key) with a key that every
//! master receives when it joins.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::rand::{SecureRandom, SystemRandom};

use crate::error::MasterError;

/// The length of a sealing key, in bytes.
pub(crate) const KEY_BYTES: usize = 32;

/// The key that encrypts the cluster's secrets.
pub(crate) struct SealingKey(LessSafeKey);

impl SealingKey {
    /// Generates a random key.
    ///
    /// # Errors
    /// If the system provides no randomness.
    pub(crate) fn generate() -> Result<[u8; KEY_BYTES], MasterError> {
        let mut key = [0; KEY_BYTES];
        SystemRandom::new().fill(&mut key).map_err(|_| key_error("failed to generate random bytes"))?;
        Ok(key)
    }

    /// A sealing key from its bytes.
    ///
    /// # Errors
    /// If the length is wrong.
    pub(crate) fn new(key: &[u8]) -> Result<Self, MasterError> {
        let key = UnboundKey::new(&CHACHA20_POLY1305, key)
            .map_err(|_| key_error("a sealing key must be 32 bytes long"))?;
        Ok(Self(LessSafeKey::new(key)))
    }

    /// Encrypts a text. The name is authenticated: the text decrypts only under the same name.
    ///
    /// # Errors
    /// If the system provides no randomness.
    pub(crate) fn encrypt(&self, name: &str, text: &str) -> Result<String, MasterError> {
        let mut nonce = [0; NONCE_LEN];
        SystemRandom::new().fill(&mut nonce).map_err(|_| key_error("failed to generate random bytes"))?;
        let mut sealed = text.as_bytes().to_vec();
        let aad = Aad::from(name.as_bytes());
        let outcome = self.0.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), aad, &mut sealed);
        outcome.map_err(|_| key_error("encryption failed"))?;
        Ok(STANDARD.encode([nonce.as_slice(), &sealed].concat()))
    }

    /// Decrypts the result of [`SealingKey::encrypt`].
    ///
    /// # Errors
    /// If the key or the name differs, or the text was modified.
    pub(crate) fn decrypt(&self, name: &str, sealed: &str) -> Result<String, MasterError> {
        let undecryptable = || key_error(&format!("cannot decrypt {name} with this master's sealing key"));
        let bytes = STANDARD.decode(sealed).map_err(|_| undecryptable())?;
        let (nonce, rest) = bytes.split_at_checked(NONCE_LEN).ok_or_else(undecryptable)?;
        let nonce = Nonce::try_assume_unique_for_key(nonce).map_err(|_| undecryptable())?;
        let mut rest = rest.to_vec();
        let plaintext = self
            .0
            .open_in_place(nonce, Aad::from(name.as_bytes()), &mut rest)
            .map_err(|_| undecryptable())?;
        String::from_utf8(plaintext.to_vec()).map_err(|_| undecryptable())
    }
}

fn key_error(why: &str) -> MasterError {
    MasterError::Certificate(why.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decryption_requires_the_same_key_and_name() {
        let cipher = SealingKey::new(&SealingKey::generate().expect("a key")).expect("valid key");
        let encrypted = cipher.encrypt("ca", "three masts").expect("encrypted");
        assert_eq!(cipher.decrypt("ca", &encrypted).expect("decrypted"), "three masts");
        assert!(cipher.decrypt("sa", &encrypted).is_err());
        let other = SealingKey::new(&SealingKey::generate().expect("a key")).expect("valid key");
        assert!(other.decrypt("ca", &encrypted).is_err());
    }
}
