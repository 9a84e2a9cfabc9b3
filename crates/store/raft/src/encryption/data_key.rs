//! The random key of a data folder. It reaches the disk only wrapped by a provider.

use std::fmt;
use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};
use xebec_files::{if_found, sync_folder};

use super::EncryptionError;
use super::provider::{KeyEnvelope, KeyProvider, ProviderName};
use crate::DataDirError;
use crate::disk::record_cipher::{RecordCipher, random_bytes};
use crate::disk::{generation, private_file};

/// The file in an encrypted data folder that holds its wrapped key.
pub const DATA_KEY_FILE: &str = "encryption.json";
const KEY_BYTES: usize = 32;

/// The content of [`DATA_KEY_FILE`].
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct WrappedKey {
    pub(super) provider: ProviderName,
    fingerprint: String,
    envelope: KeyEnvelope,
}

/// A usable key. The default stands for no encryption.
#[derive(Clone, Default)]
pub(super) struct DataKey {
    pub(super) cipher: RecordCipher,
    pub(super) wrapped: Option<WrappedKey>,
}

impl WrappedKey {
    /// `None` if the folder is not encrypted.
    pub(super) fn load(dir: &Path) -> Result<Option<Self>, EncryptionError> {
        let path = dir.join(DATA_KEY_FILE);
        let parsed = match if_found(fs::read(&path)) {
            Ok(Some(text)) => serde_json::from_slice(&text).map_err(|error| error.to_string()),
            Ok(None) if generation::needs_key(dir) => Err("not found".to_owned()),
            Ok(None) => return Ok(None),
            Err(source) => return Err(DataDirError::Io { path, source }.into()),
        };
        parsed.map(Some).map_err(|why| EncryptionError::KeyFile { path, why })
    }
}

impl DataKey {
    pub(super) async fn generate(provider: &KeyProvider) -> Result<Self, EncryptionError> {
        let secret: [u8; KEY_BYTES] = random_bytes();
        let fingerprint = RecordCipher::new(&secret).fingerprint().expect("the cipher has a key");
        let wrapped = WrappedKey {
            provider: provider.name(),
            fingerprint,
            envelope: provider.wrap_key(&secret).await?,
        };
        // A plugin that may encrypt but not decrypt would lose the data at the next start.
        Self::from_wrapped(wrapped, provider).await
    }

    pub(super) async fn from_wrapped(
        wrapped: WrappedKey,
        provider: &KeyProvider,
    ) -> Result<Self, EncryptionError> {
        let cipher = RecordCipher::new(&provider.unwrap_key(&wrapped.envelope).await?);
        if cipher.fingerprint().as_ref() != Some(&wrapped.fingerprint) {
            return Err(EncryptionError::WrongKey(wrapped.provider.to_string()));
        }
        Ok(Self { cipher, wrapped: Some(wrapped) })
    }

    /// Whether the present key of `provider` wraps this one.
    pub(super) async fn is_up_to_date(&self, provider: &KeyProvider) -> Result<bool, EncryptionError> {
        let key_id = provider.key_id().await?;
        Ok(self
            .wrapped
            .as_ref()
            .is_some_and(|key| key.provider == provider.name() && key.envelope.key_id == key_id))
    }

    /// Makes this the key of a folder, atomically and durably.
    pub(super) fn store(&self, dir: &Path) -> Result<(), DataDirError> {
        let path = dir.join(DATA_KEY_FILE);
        let stored = match &self.wrapped {
            // The data folder itself may be new.
            Some(wrapped) => private_file::write_json(dir, DATA_KEY_FILE, wrapped)
                .and_then(|()| sync_folder(&dir.join(".."))),
            None => if_found(fs::remove_file(&path)).and_then(|_| sync_folder(dir)),
        };
        stored.map_err(|source| DataDirError::Io { path, source })
    }
}

impl fmt::Display for DataKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.wrapped {
            Some(wrapped) => wrapped.provider.fmt(f),
            None => f.write_str("identity"),
        }
    }
}
