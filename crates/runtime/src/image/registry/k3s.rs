//! Reads `registries.yaml` as leniently as k3s does: it may have unknown keys, empty values, and
//! numbers in place of strings.

use std::path::Path;
use std::{fs, io};

use serde_yaml_ng::Value;
use xebec_api::text_file;

use super::RegistriesConfig;
use crate::RuntimeError;

/// Where k3s keeps its registry settings.
pub const K3S_REGISTRIES_FILE: &str = "/etc/rancher/k3s/registries.yaml";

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

    pub(in crate::image) fn from_yaml(text: &str) -> Result<RegistriesConfig, Box<dyn std::error::Error>> {
        let mut document: Value = serde_yaml_ng::from_str(text)?;
        document.apply_merge()?;
        normalize(&mut document, &[]);
        Ok(serde_path_to_error::deserialize(document)?)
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
        Value::Number(number) => *value = Value::String(number.to_string()),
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
