//! Reads `registries.yaml` as leniently as k3s does: it may have unknown keys, empty values, strings
//! without quotes that look like numbers, and the booleans of YAML 1.1.

use std::fs;
use std::path::Path;

use xebec_files::text_file;
use xebec_json::Value;
use xebec_schema::text_format::yaml::{self, PlainScalars, YamlError};

use super::RegistriesConfig;
use crate::RuntimeError;
use crate::error::if_found;

/// Where k3s keeps its registry settings.
pub const K3S_REGISTRIES_FILE: &str = "/etc/rancher/k3s/registries.yaml";

/// Why a `registries.yaml` is invalid.
#[derive(Debug, thiserror::Error)]
pub(in crate::image) enum RegistriesFileError {
    #[error(transparent)]
    Syntax(#[from] YamlError),
    /// The line is not quoted, since it may have a password.
    #[error("line {line}: {hint}")]
    StrayCharacter { line: usize, hint: String },
    #[error(transparent)]
    Field(#[from] serde_path_to_error::Error<serde_json::Error>),
}

impl RegistriesConfig {
    /// Reads a `registries.yaml`. A missing file configures nothing.
    pub fn load(path: &Path) -> Result<RegistriesConfig, RuntimeError> {
        let Some(text) = if_found("reading", path, fs::read(path).and_then(text_file::decode))? else {
            return Ok(RegistriesConfig::default());
        };
        RegistriesConfig::from_yaml(&text)
            .map_err(|error| RuntimeError::Invalid(format!("{}: {error}", path.display())))
    }

    pub(in crate::image) fn from_yaml(text: &str) -> Result<RegistriesConfig, RegistriesFileError> {
        // The password `1.50` must not become `1.5`.
        let document: Option<Value> = yaml::deserialize_with(text, PlainScalars::Verbatim)?;
        let mut document = document.unwrap_or_else(|| xebec_json::Map::new().into());
        refuse_stray_characters(&document, &[], text)?;
        normalize(&mut document, &[]);
        Ok(serde_path_to_error::deserialize(&document)?)
    }
}

/// A typographic space or quote is valid YAML, but turns a setting into an unknown key or a plain string. Only
/// credentials, file names, replacements and the values of unknown keys may have one.
fn refuse_stray_characters(value: &Value, path: &[&str], text: &str) -> Result<(), RegistriesFileError> {
    let check = |word: &str| {
        let Some(hint) = text_file::explain_stray_character(word) else { return Ok(()) };
        // A plain string may span lines, which YAML joins with spaces.
        let part = word.split(' ').find(|part| text_file::explain_stray_character(part).is_some());
        let index = text.lines().position(|line| line.contains(part.unwrap_or(word)));
        Err(RegistriesFileError::StrayCharacter { line: index.unwrap_or(0) + 1, hint })
    };
    match value {
        Value::String(word) if path.len() < 4 || path.ends_with(&["insecure_skip_verify"]) => check(word),
        Value::Array(items) => items.iter().try_for_each(|item| refuse_stray_characters(item, path, text)),
        Value::Object(table) => table.iter().try_for_each(|(key, value)| {
            let key = key.as_str();
            check(key)?;
            if known_keys(path).is_some_and(|known| !known.contains(&key)) {
                return Ok(());
            }
            refuse_stray_characters(value, &[path, &[key]].concat(), text)
        }),
        _ => Ok(()),
    }
}

/// The keys of the table at `path`. `None` if users choose them.
fn known_keys(path: &[&str]) -> Option<&'static [&'static str]> {
    Some(match path {
        [] => &["mirrors", "configs"],
        ["mirrors", _] => &["endpoint", "rewrite"],
        ["configs", _] => &["auth", "tls"],
        ["configs", _, "auth"] => &["username", "password", "auth", "identity_token"],
        ["configs", _, "tls"] => &["ca_file", "cert_file", "key_file", "insecure_skip_verify"],
        _ => return None,
    })
}

fn normalize(value: &mut Value, path: &[&str]) {
    match value {
        Value::String(word) if matches!(path, ["configs", _, "tls", "insecure_skip_verify"]) => {
            match word.to_lowercase().as_str() {
                "true" | "yes" | "y" | "on" => *value = true.into(),
                "false" | "no" | "n" | "off" => *value = false.into(),
                _ => {}
            }
        }
        // A host without settings.
        Value::Null if path.len() == 2 => *value = xebec_json::Map::new().into(),
        Value::Object(table) => table.retain(|key, value| {
            let key = key.as_str();
            normalize(value, &[path, &[key]].concat());
            let Some(known) = known_keys(path) else { return true };
            if !known.contains(&key) {
                // The key is not logged: after a missing space, it contains the value.
                tracing::warn!(table = path.join("."), ?known, "ignoring an unknown key in registries.yaml");
                return false;
            }
            !value.is_null() && value.as_str() != Some("")
        }),
        _ => {}
    }
}
