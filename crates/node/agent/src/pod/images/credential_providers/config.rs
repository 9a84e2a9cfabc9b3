//! Reads the kubelet's `CredentialProviderConfig`.

use std::io;
use std::time::Duration;

use serde::Deserialize;
use serde::de::IgnoredAny;
use xebec_files::text_file;

use crate::config::credential_provider::CredentialProviderPaths;
use crate::error::AgentError;

#[derive(Deserialize)]
struct ProviderFile {
    providers: Vec<ProviderSpec>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct ProviderSpec {
    pub(super) name: String,
    pub(super) api_version: String,
    pub(super) match_images: Vec<String>,
    pub(super) default_cache_duration: String,
    pub(super) args: Option<Vec<String>>,
    pub(super) env: Option<Vec<ProviderVariable>>,
    token_attributes: Option<IgnoredAny>,
}

#[derive(Deserialize)]
pub(super) struct ProviderVariable {
    pub(super) name: String,
    pub(super) value: String,
}

impl CredentialProviderPaths {
    pub(crate) fn check(&self) -> Result<(), AgentError> {
        self.load().map(drop)
    }

    pub(super) fn load(&self) -> Result<Vec<ProviderSpec>, AgentError> {
        self.read().map_err(AgentError::at(&self.config))
    }

    fn read(&self) -> io::Result<Vec<ProviderSpec>> {
        let text = text_file::decode(std::fs::read(&self.config)?).map_err(io::Error::other)?;
        let parsed = xebec_kinds::manifest::parse_value(&text, None).map_err(io::Error::other)?;
        let ProviderFile { providers } = xebec_json::from_value(&parsed.value)?;
        match providers.iter().enumerate().find_map(|(index, it)| Some((index, self.find_mistake(it)?))) {
            Some((index, mistake)) => Err(io::Error::other(format!("providers[{index}].{mistake}"))),
            None => Ok(providers),
        }
    }

    fn find_mistake(&self, provider: &ProviderSpec) -> Option<&'static str> {
        if provider.name.contains('/') || !self.bin_dir.join(&provider.name).is_file() {
            return Some("name: name a program in image_credential_provider.bin_dir");
        }
        if parse_duration(&provider.default_cache_duration).is_none() {
            return Some("defaultCacheDuration: write a duration such as 12h");
        }
        provider
            .token_attributes
            .map(|_| "tokenAttributes: providers get no tokens of ServiceAccounts: remove it")
    }
}

pub(super) fn parse_duration(text: &str) -> Option<Duration> {
    if text == "0" {
        Some(Duration::ZERO)
    } else {
        text.parse::<jiff::SignedDuration>().ok()?.try_into().ok()
    }
}
