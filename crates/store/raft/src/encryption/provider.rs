//! Wraps a data key with a key from the configuration, or through a KMS plugin.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::EncryptionError;
use super::kms::KmsPlugin;
use crate::RecordCipher;

const WRAP_CONTEXT: &[u8] = b"data key";

/// One key of an `aesgcm` provider, or a `kms` provider.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum KeyProvider {
    AesGcm { name: String, secret: Vec<u8> },
    Kms(KmsPlugin),
}

/// How a data folder refers to its provider.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum ProviderName {
    AesGcm(String),
    Kms(String),
}

/// A wrapped key, and what its provider needs to unwrap it. On the wire it is KMS v2's `EncryptResponse`.
#[derive(Clone, prost::Message, Serialize, Deserialize)]
pub(super) struct KeyEnvelope {
    #[prost(bytes, tag = "1")]
    pub(super) ciphertext: Vec<u8>,
    #[prost(string, tag = "2")]
    pub(super) key_id: String,
    #[prost(btree_map = "string, bytes", tag = "3")]
    pub(super) annotations: BTreeMap<String, Vec<u8>>,
}

impl KeyProvider {
    pub(super) fn name(&self) -> ProviderName {
        match self {
            Self::AesGcm { name, .. } => ProviderName::AesGcm(name.clone()),
            Self::Kms(plugin) => ProviderName::Kms(plugin.name.clone()),
        }
    }

    /// The key with which this provider wraps at present.
    pub(super) async fn key_id(&self) -> Result<String, EncryptionError> {
        match self {
            Self::AesGcm { name, .. } => Ok(name.clone()),
            Self::Kms(plugin) => plugin.key_id().await,
        }
    }

    pub(super) async fn wrap_key(&self, key: &[u8]) -> Result<KeyEnvelope, EncryptionError> {
        match self {
            Self::AesGcm { name, secret } => {
                let ciphertext = RecordCipher::new(secret).encrypt(WRAP_CONTEXT, key).into_owned();
                Ok(KeyEnvelope { ciphertext, key_id: name.clone(), annotations: BTreeMap::new() })
            }
            Self::Kms(plugin) => plugin.encrypt(key).await,
        }
    }

    pub(super) async fn unwrap_key(&self, envelope: &KeyEnvelope) -> Result<Vec<u8>, EncryptionError> {
        match self {
            Self::AesGcm { secret, .. } => {
                let key = RecordCipher::new(secret).decrypt(WRAP_CONTEXT, &envelope.ciphertext);
                key.map(Vec::from).ok_or_else(|| EncryptionError::WrongKey(self.name().to_string()))
            }
            Self::Kms(plugin) => plugin.decrypt(envelope.clone()).await,
        }
    }
}

impl fmt::Display for ProviderName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AesGcm(name) => write!(f, "aesgcm key {name:?}"),
            Self::Kms(name) => write!(f, "kms provider {name:?}"),
        }
    }
}
