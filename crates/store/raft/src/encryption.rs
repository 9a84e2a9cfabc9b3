//! Encryption at rest. It ends at the disk: memory, the state's hash and messages to peers do not change.
//!
//! ```text
//! EncryptionConfiguration ─► provider ─wraps─► data key (encryption.json) ─encrypts─► log/, state/
//! ```
//!
//! A folder has one data key or none. When the configuration asks for another, the master copies its
//! databases before it starts Raft. The key file decides which copy counts, so a crash leaves one whole.

mod configuration;
pub(crate) mod data_key;
mod kms;
mod provider;
mod rewrite;

use std::path::{Path, PathBuf};

use futures::future::BoxFuture;

use self::configuration::KeyProviders;
use self::data_key::{DataKey, WrappedKey};
use crate::disk::identity::{Identity, IdentityError};
use crate::{DataDirError, RecordCipher, StartError};

/// Why a data folder cannot get the configured encryption.
#[derive(Debug, thiserror::Error)]
pub enum EncryptionError {
    /// The configuration is invalid.
    #[error("encryption_provider_config = {path:?}: {why}")]
    Configuration {
        /// The file.
        path: PathBuf,
        /// The field and its defect.
        why: String,
    },
    /// The configuration lacks the folder's key.
    #[error(
        "the data folder is encrypted with {0}, which encryption_provider_config does not list: add it, and \
         keep it until this master has started with another key listed first"
    )]
    MissingKey(String),
    /// The configuration has another key under the same name.
    #[error("{0} does not decrypt the data folder: restore its secret, and give a new secret a new name")]
    WrongKey(String),
    /// A KMS plugin failed.
    #[error("KMS plugin {name:?} at {endpoint}: {why}: check the plugin and restart")]
    Plugin {
        /// The provider's name.
        name: String,
        /// Its socket.
        endpoint: String,
        /// The call and its failure.
        why: String,
    },
    /// The wrapped data key is lost or damaged.
    #[error(
        "{path}: {why}: the data folder cannot be decrypted without this file: put it back, or replace this master"
    )]
    KeyFile {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        why: String,
    },
    /// The new databases could not be written.
    #[error(
        "cannot copy the databases to change their encryption: {0}; the data is intact: check that the disk has room for a second copy"
    )]
    Copy(String),
    /// A file cannot be read or written.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    /// The folder's identity cannot be read.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The existing databases cannot be used.
    #[error(transparent)]
    Store(#[from] StartError),
}

/// The key that a data folder has, and the one that it must get.
#[derive(Clone)]
pub struct EncryptionPlan {
    dir: PathBuf,
    /// `None` for a folder that belongs to no cluster yet.
    source: Option<RecordCipher>,
    target: DataKey,
}

impl EncryptionPlan {
    /// Reads the `EncryptionConfiguration`, if there is one, and obtains both keys. Writes nothing.
    ///
    /// # Errors
    /// The configuration is invalid, or a key is not available.
    pub fn new<'a>(
        dir: &'a Path,
        config_file: Option<&'a Path>,
    ) -> BoxFuture<'a, Result<Self, EncryptionError>> {
        Box::pin(async move {
            let providers = config_file.map(KeyProviders::load).transpose()?.unwrap_or_default();
            let is_member = Identity::exists(dir)?;
            let current = if is_member { load_data_key(dir, &providers).await? } else { DataKey::default() };
            let source = is_member.then(|| current.cipher.clone());
            let target = match &providers.writer {
                Some(writer) if current.is_up_to_date(writer).await? => current,
                Some(writer) => DataKey::generate(writer).await?,
                None => DataKey::default(),
            };
            Ok(Self { dir: dir.to_owned(), source, target })
        })
    }

    /// The cipher of the folder after [`EncryptionPlan::apply`].
    #[must_use]
    pub fn cipher(&self) -> RecordCipher {
        self.target.cipher.clone()
    }

    /// The cipher that the folder has now. `None` for a folder that belongs to no cluster yet.
    #[must_use]
    pub fn present_cipher(&self) -> Option<&RecordCipher> {
        self.source.as_ref()
    }

    /// Gives the folder of master `name` its key. Blocks; the next start of Raft deletes the old databases.
    ///
    /// # Errors
    /// The folder cannot be read or written. It still opens with the same configuration.
    pub fn apply(&self, name: &str) -> Result<(), EncryptionError> {
        let Some(source) = &self.source else { return Ok(self.target.store(&self.dir)?) };
        if source.fingerprint() != self.target.cipher.fingerprint() {
            let _locks = rewrite::copy_databases(&self.dir, name, source, &self.target.cipher)?;
            self.target.store(&self.dir)?;
            tracing::info!(provider = %self.target, "changed the encryption of the data folder");
        }
        Ok(())
    }
}

/// The cipher that a folder has, whether or not it has an identity.
pub(crate) async fn load_cipher(
    dir: &Path,
    config_file: Option<&Path>,
) -> Result<RecordCipher, EncryptionError> {
    let providers = config_file.map(KeyProviders::load).transpose()?.unwrap_or_default();
    Ok(load_data_key(dir, &providers).await?.cipher)
}

async fn load_data_key(dir: &Path, providers: &KeyProviders) -> Result<DataKey, EncryptionError> {
    let Some(wrapped) = WrappedKey::load(dir)? else { return Ok(DataKey::default()) };
    let reader = providers.readers.get(&wrapped.provider);
    let reader = reader.ok_or_else(|| EncryptionError::MissingKey(wrapped.provider.to_string()))?;
    DataKey::from_wrapped(wrapped, reader).await
}

#[cfg(test)]
mod tests;
