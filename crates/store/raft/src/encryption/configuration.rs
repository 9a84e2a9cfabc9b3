//! Reads Kubernetes' `EncryptionConfiguration`. Errors name the field, and never quote a secret.
//!
//! One entry of the log can hold objects of several resources. So if the file encrypts any resource, its
//! provider encrypts them all.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::SignedDuration;
use serde::Deserialize;
use serde::de::IgnoredAny;
use xebec_schema::text_format::yaml;

use super::EncryptionError;
use super::kms::KmsPlugin;
use super::provider::{KeyProvider, ProviderName};

const API_VERSION: &str = "apiserver.config.k8s.io/v1";
const KIND: &str = "EncryptionConfiguration";
const DEFAULT_KMS_TIMEOUT: &str = "3s";

/// The providers of a valid configuration.
#[derive(Default)]
pub(super) struct KeyProviders {
    /// The provider that the folder must use. `None` is `identity`.
    pub(super) writer: Option<KeyProvider>,
    /// All providers that it may have used so far.
    pub(super) readers: BTreeMap<ProviderName, KeyProvider>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct EncryptionConfiguration {
    api_version: String,
    kind: String,
    resources: Vec<ResourceConfiguration>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ResourceConfiguration {
    resources: Vec<String>,
    providers: Vec<ProviderConfiguration>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ProviderConfiguration {
    identity: Option<IgnoredAny>,
    aesgcm: Option<AesConfiguration>,
    kms: Option<KmsConfiguration>,
    aescbc: Option<IgnoredAny>,
    secretbox: Option<IgnoredAny>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AesConfiguration {
    keys: Vec<NamedKey>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a name and a secret")]
struct NamedKey {
    name: String,
    secret: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct KmsConfiguration {
    api_version: Option<String>,
    name: String,
    endpoint: String,
    timeout: Option<String>,
    cachesize: Option<IgnoredAny>,
}

impl KeyProviders {
    pub(super) fn load(path: &Path) -> Result<Self, EncryptionError> {
        let text = std::fs::read(path).and_then(xebec_files::text_file::decode);
        let providers = text.map_err(|error| error.to_string()).and_then(|text| Self::parse(&text));
        providers.map_err(|why| EncryptionError::Configuration { path: path.to_owned(), why })
    }

    fn parse(text: &str) -> Result<Self, String> {
        let file: EncryptionConfiguration =
            yaml::deserialize(text).map_err(|error| redact(&error.to_string()))?;
        require(file.api_version == API_VERSION, &format!("apiVersion: must be {API_VERSION}"))?;
        require(file.kind == KIND, &format!("kind: must be {KIND}"))?;
        require(!file.resources.is_empty(), "resources: at least one entry is required")?;
        let mut providers = Self::default();
        for (index, entry) in file.resources.into_iter().enumerate() {
            providers.add_entry(entry).map_err(|why| format!("resources[{index}].{why}"))?;
        }
        Ok(providers)
    }

    fn add_entry(&mut self, entry: ResourceConfiguration) -> Result<(), String> {
        require(!entry.resources.is_empty(), "resources: at least one resource is required")?;
        require(!entry.providers.is_empty(), "providers: at least one provider is required")?;
        for (index, provider) in entry.providers.into_iter().enumerate() {
            let added = provider.into_keys().and_then(|keys| self.add_keys(&keys, index == 0));
            added.map_err(|why| format!("providers[{index}]: {why}"))?;
        }
        Ok(())
    }

    fn add_keys(&mut self, keys: &[KeyProvider], is_first: bool) -> Result<(), String> {
        for key in keys {
            if self.readers.insert(key.name(), key.clone()).is_some_and(|other| other != *key) {
                return Err(format!("{} has two different definitions: rename the new one", key.name()));
            }
        }
        if is_first && let Some(key) = keys.first() {
            let writer = self.writer.get_or_insert_with(|| key.clone());
            if writer != key {
                return Err(format!("one key encrypts all resources: put {} first here too", writer.name()));
            }
        }
        Ok(())
    }
}

impl ProviderConfiguration {
    fn into_keys(self) -> Result<Vec<KeyProvider>, String> {
        require(self.aescbc.is_none(), "aescbc is not supported: use aesgcm, which takes the same keys")?;
        require(
            self.secretbox.is_none(),
            "secretbox is not supported: use aesgcm, which takes the same keys",
        )?;
        match (self.identity, self.aesgcm, self.kms) {
            (Some(_), None, None) => Ok(Vec::new()),
            (None, Some(AesConfiguration { keys }), None) => {
                require(!keys.is_empty(), "aesgcm.keys: at least one key is required")?;
                let keys = keys.into_iter().map(NamedKey::into_provider).enumerate();
                keys.map(|(index, key)| key.map_err(|why| format!("aesgcm.keys[{index}].{why}"))).collect()
            }
            (None, None, Some(kms)) => Ok(vec![kms.into_provider()?]),
            _ => Err("set exactly one of `aesgcm`, `kms` and `identity: {}`".to_owned()),
        }
    }
}

impl NamedKey {
    fn into_provider(self) -> Result<KeyProvider, String> {
        require(!self.name.is_empty(), "name: must not be empty")?;
        let secret =
            STANDARD.decode(self.secret.trim()).ok().filter(|secret| matches!(secret.len(), 16 | 24 | 32));
        let secret =
            secret.ok_or("secret: must be 16, 24 or 32 bytes in base64: try `openssl rand -base64 32`")?;
        Ok(KeyProvider::AesGcm { name: self.name, secret })
    }
}

impl KmsConfiguration {
    fn into_provider(self) -> Result<KeyProvider, String> {
        require(
            self.api_version.as_deref() == Some("v2"),
            "kms.apiVersion: must be v2; v1 is not supported",
        )?;
        require(self.cachesize.is_none(), "kms.cachesize: not supported in v2: remove it")?;
        require(!self.name.is_empty(), "kms.name: must not be empty")?;
        require(self.endpoint.starts_with("unix:///"), "kms.endpoint: must be like unix:///run/kms.sock")?;
        let timeout = self.timeout.as_deref().unwrap_or(DEFAULT_KMS_TIMEOUT).parse().ok();
        let timeout: Duration = timeout
            .filter(SignedDuration::is_positive)
            .ok_or("kms.timeout: must be a positive duration, such as 3s")?
            .unsigned_abs();
        Ok(KeyProvider::Kms(KmsPlugin { name: self.name, endpoint: self.endpoint, timeout }))
    }
}

fn require(condition: bool, message: &str) -> Result<(), String> {
    if condition { Ok(()) } else { Err(message.to_owned()) }
}

/// The parser quotes what it does not expect, which may be a misplaced secret.
fn redact(message: &str) -> String {
    let redacted = ["invalid type", "unknown field"].into_iter().find_map(|defect| {
        let (field, rest) = message.split_once(defect)?;
        Some(format!("{field}{defect}, expected {}", rest.rsplit_once(", expected ")?.1))
    });
    redacted.unwrap_or_else(|| message.to_owned())
}

#[cfg(test)]
mod tests;
