//! A node's mirrors, credentials and TLS settings, in the shape of k3s' `registries.yaml`.
//! Deserialization validates them.
//!
//! <https://docs.k3s.io/installation/private-registry>

use std::collections::BTreeMap;
use std::path::PathBuf;

use regex::Regex;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use url::Url;

use super::credentials::{Credentials, deserialize_auth};

/// How a node reaches registries. In both maps, the key `*` applies to hosts without an entry.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RegistriesConfig {
    /// Mirrors, by the registry in an image's name.
    pub mirrors: BTreeMap<String, Mirror>,
    /// Settings, by the `host` or `host:port` of a registry or mirror.
    pub configs: BTreeMap<String, RegistryConfig>,
}

/// The servers to try before a registry.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Mirror {
    pub(super) endpoint: Vec<ApiRoot>,
    /// Patterns and replacements for the repository. The first match in alphabetical order applies.
    #[serde(deserialize_with = "deserialize_rewrites")]
    rewrite: BTreeMap<String, String>,
}

/// The credentials and TLS settings for one server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RegistryConfig {
    #[serde(deserialize_with = "deserialize_auth")]
    pub(super) auth: Option<Credentials>,
    pub(super) tls: TlsConfig,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct TlsConfig {
    /// Trusted in addition to the host's roots.
    pub(super) ca_file: Option<PathBuf>,
    pub(super) cert_file: Option<PathBuf>,
    pub(super) key_file: Option<PathBuf>,
    pub(super) insecure_skip_verify: bool,
}

/// The URL below which a server has its repositories. The defaults are HTTPS and the path `/v2`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct ApiRoot(pub(super) Url);

impl RegistriesConfig {
    /// Adds the entries of `fallback` for the hosts that have none yet.
    #[must_use]
    pub fn with_fallback(self, mut fallback: RegistriesConfig) -> RegistriesConfig {
        fallback.mirrors.extend(self.mirrors);
        fallback.configs.extend(self.configs);
        fallback
    }
}

impl Mirror {
    /// The name of a repository on this mirror.
    pub(super) fn rewrite(&self, repository: &str) -> String {
        let rewritten = self.rewrite.iter().find_map(|(pattern, replacement)| {
            let pattern = Regex::new(pattern).expect("deserialization validated the pattern");
            pattern.is_match(repository).then(|| pattern.replace_all(repository, replacement).into_owned())
        });
        rewritten.unwrap_or_else(|| repository.to_owned())
    }
}

fn deserialize_rewrites<'de, D: Deserializer<'de>>(table: D) -> Result<BTreeMap<String, String>, D::Error> {
    let rewrites = BTreeMap::<String, String>::deserialize(table)?;
    for pattern in rewrites.keys() {
        Regex::new(pattern).map_err(D::Error::custom)?;
    }
    Ok(rewrites)
}

impl TryFrom<String> for ApiRoot {
    type Error = String;

    fn try_from(text: String) -> Result<ApiRoot, String> {
        if text.contains('@') {
            return Err("an endpoint must not contain credentials: set them in configs.HOST.auth".into());
        }
        let default_scheme = if text.contains("://") { "" } else { "https://" };
        let mut url = Url::parse(&format!("{default_scheme}{text}"))
            .ok()
            .filter(|url| matches!(url.scheme(), "http" | "https") && !text.contains(['?', '#', '\\']))
            .ok_or_else(|| format!("endpoint {text:?} must be a URL such as https://mirror.example:5000"))?;
        let path = url.path().trim_end_matches('/').to_owned();
        url.set_path(if path.is_empty() { "/v2" } else { &path });
        Ok(ApiRoot(url))
    }
}
