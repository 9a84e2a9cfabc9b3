//! Reads `registries.yaml` as leniently as k3s does: it may have unknown keys, empty values, strings
//! without quotes that look like numbers, and the booleans of YAML 1.1.

use std::path::Path;
use std::{fmt, fs, io};

use serde::de::{Deserialize as _, DeserializeSeed, Deserializer, MapAccess, Visitor};
use serde_yaml_ng::{Mapping, Value};
use xebec_files::text_file;

use super::RegistriesConfig;
use crate::RuntimeError;

/// Where k3s keeps its registry settings.
pub const K3S_REGISTRIES_FILE: &str = "/etc/rancher/k3s/registries.yaml";

/// Why a `registries.yaml` is invalid.
#[derive(Debug, thiserror::Error)]
pub(in crate::image) enum RegistriesFileError {
    #[error(transparent)]
    Syntax(#[from] serde_yaml_ng::Error),
    #[error("{error}: {hint}")]
    ExplainedSyntax { error: serde_yaml_ng::Error, hint: String },
    /// The line is not quoted, since it may have a password.
    #[error("line {line}: {hint}")]
    StrayCharacter { line: usize, hint: String },
    #[error(transparent)]
    Field(#[from] serde_path_to_error::Error<serde_yaml_ng::Error>),
}

impl RegistriesConfig {
    /// Reads a `registries.yaml`. A missing file configures nothing.
    pub fn load(path: &Path) -> Result<RegistriesConfig, RuntimeError> {
        match fs::read(path).and_then(text_file::decode) {
            Ok(text) => RegistriesConfig::from_yaml(&text)
                .map_err(|error| RuntimeError::Invalid(format!("{}: {error}", path.display()))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(RegistriesConfig::default()),
            Err(error) => Err(RuntimeError::io(format!("reading {}", path.display()), error)),
        }
    }

    pub(in crate::image) fn from_yaml(text: &str) -> Result<RegistriesConfig, RegistriesFileError> {
        let typed: Value = serde_yaml_ng::from_str(text).map_err(|error| explain_syntax(text, error))?;
        let mut document =
            VerbatimScalars(&typed).deserialize(serde_yaml_ng::Deserializer::from_str(text))?;
        document.apply_merge()?;
        refuse_stray_characters(&document, &[], text)?;
        normalize(&mut document, &[]);
        Ok(serde_path_to_error::deserialize(document)?)
    }
}

fn explain_syntax(text: &str, error: serde_yaml_ng::Error) -> RegistriesFileError {
    match error.location().and_then(|location| text_file::explain_yaml_error(text, location.line())) {
        Some(hint) => RegistriesFileError::ExplainedSyntax { error, hint },
        None => error.into(),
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
        Value::Sequence(items) => items.iter().try_for_each(|item| refuse_stray_characters(item, path, text)),
        Value::Mapping(table) => table.iter().try_for_each(|(key, value)| {
            let key = key.as_str().unwrap_or_default();
            check(key)?;
            if known_keys(path).is_some_and(|known| !known.contains(&key)) {
                return Ok(());
            }
            refuse_stray_characters(value, &[path, &[key]].concat(), text)
        }),
        _ => Ok(()),
    }
}

/// Reads a document again, and keeps as text what the first reading took for a number or a boolean. The
/// password `1.50` must not become `1.5`.
struct VerbatimScalars<'a>(&'a Value);

impl<'de> DeserializeSeed<'de> for VerbatimScalars<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, document: D) -> Result<Value, D::Error> {
        match self.0 {
            Value::Number(_) | Value::Bool(_) => String::deserialize(document).map(Value::String),
            Value::Mapping(_) => document.deserialize_map(self),
            _ => Value::deserialize(document),
        }
    }
}

impl<'de> Visitor<'de> for VerbatimScalars<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a table")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut table = Mapping::new();
        while let Some(key) = entries.next_key::<Value>()? {
            let value = entries.next_value_seed(VerbatimScalars(&self.0[&key]))?;
            table.insert(key, value);
        }
        Ok(table.into())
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
        Value::Mapping(table) => table.retain(|key, value| {
            let key = key.as_str().unwrap_or_default();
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
