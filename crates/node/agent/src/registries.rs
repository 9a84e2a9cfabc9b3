//! Combines the `[registries]` of a node's configuration with files in the format of k3s' `registries.yaml`.

use std::path::Path;

use xebec_runtime::image::{K3S_REGISTRIES_FILE, RegistriesConfig};

use crate::error::AgentError;

const DEFAULT_REGISTRIES_FILE: &str = "/etc/xebec/registries.yaml";

/// Adds the settings of `file` to `inline`, or else those of Xebec's and k3s' default files. For each registry,
/// the first source wins.
///
/// # Errors
/// `file` is missing or invalid, or Xebec's default file is invalid.
pub fn load_registries(
    inline: RegistriesConfig,
    file: Option<&Path>,
) -> Result<RegistriesConfig, AgentError> {
    let from_files = match file {
        Some(path) => {
            std::fs::metadata(path).map_err(AgentError::at(path))?;
            RegistriesConfig::load(path)?
        }
        None => load_default_files(Path::new(DEFAULT_REGISTRIES_FILE), Path::new(K3S_REGISTRIES_FILE))?,
    };
    Ok(inline.with_fallback(from_files))
}

fn load_default_files(own_file: &Path, k3s_file: &Path) -> Result<RegistriesConfig, AgentError> {
    // A file that another program left behind must not stop the node.
    let k3s = RegistriesConfig::load(k3s_file).unwrap_or_else(|error| {
        tracing::warn!(%error, "ignoring the registries file of k3s");
        RegistriesConfig::default()
    });
    Ok(RegistriesConfig::load(own_file)?.with_fallback(k3s))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::fs;

    use super::*;

    const YAML: &str = "mirrors:\n  docker.io:\n    endpoint: [https://own.example]\n";

    fn expected() -> RegistriesConfig {
        toml::from_str("mirrors.'docker.io'.endpoint = ['https://own.example']").expect("valid")
    }

    #[test]
    fn own_file_wins_and_only_its_errors_are_fatal() {
        let dir = tempfile::tempdir().expect("a folder");
        let own = dir.path().join("own");
        let k3s = dir.path().join("k3s");
        let load = |own_text: &str, k3s_text: &str| {
            fs::write(&own, own_text).and_then(|()| fs::write(&k3s, k3s_text)).expect("written");
            load_default_files(&own, &k3s).ok()
        };
        assert_eq!(load("", YAML), Some(expected()));
        assert_eq!(load(YAML, &YAML.replace("own", "k3s")), Some(expected()));
        assert_eq!(load(YAML, "mirrors: ["), Some(expected()));
        assert_eq!(load("mirrors: [", YAML), None);
    }

    #[test]
    fn named_file_must_exist_and_may_come_from_windows() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("registries.yaml");
        let load = || load_registries(RegistriesConfig::default(), Some(&path));
        assert_matches!(load(), Err(AgentError::Io { .. }));
        let windows = format!("\u{feff}{}", YAML.replace('\n', "\r\n"));
        for bytes in [windows.encode_utf16().flat_map(u16::to_le_bytes).collect(), windows.into_bytes()] {
            fs::write(&path, bytes).expect("written");
            assert_eq!(load().expect("valid"), expected());
        }
    }
}
