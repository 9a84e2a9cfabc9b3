//! Selects the kubeconfig files: `--kubeconfig`, or else all of `$KUBECONFIG`, or else a default path.

use std::env;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};

use super::GlobalArgs;

/// The path where a master writes the administrator's kubeconfig.
const SYSTEM_KUBECONFIG: &str = "/etc/xebec/admin.kubeconfig";

/// Where the kubeconfig is.
pub(crate) enum KubeconfigPaths {
    /// The file of `--kubeconfig`.
    Named(PathBuf),
    /// The files of `$KUBECONFIG`. Those that exist are merged.
    Listed(Vec<PathBuf>),
    /// The default paths. Only the first that exists is read.
    Defaults(Vec<PathBuf>),
}

impl KubeconfigPaths {
    pub(crate) fn select(global: &GlobalArgs) -> Self {
        Self::new(global.kubeconfig.as_deref(), &env::var_os("KUBECONFIG").unwrap_or_default())
    }

    /// `list` is the value of `$KUBECONFIG`.
    pub(crate) fn new(option: Option<&Path>, list: &OsStr) -> Self {
        if let Some(path) = option {
            return Self::Named(path.to_owned());
        }
        if list.is_empty() {
            return Self::Defaults(default_paths());
        }
        let mut paths = Vec::new();
        for path in env::split_paths(list) {
            if !path.as_os_str().is_empty() && !paths.contains(&path) {
                paths.push(path);
            }
        }
        Self::Listed(paths)
    }

    /// The files to merge, in the order of their precedence. There is at least one.
    pub(crate) fn to_read(&self) -> Result<Vec<PathBuf>> {
        let found: Vec<PathBuf> = match self {
            Self::Named(path) => vec![path.clone()],
            // A file in a forbidden folder stays, so that reading it fails. Skipping it could select another cluster.
            Self::Listed(paths) => {
                paths.iter().filter(|path| path.try_exists().unwrap_or(true)).cloned().collect()
            }
            Self::Defaults(paths) => paths.iter().filter(|path| path.exists()).take(1).cloned().collect(),
        };
        if found.is_empty() {
            let searched: Vec<_> = self.candidates().iter().map(|path| path.to_string_lossy()).collect();
            let place =
                if searched.is_empty() { String::new() } else { format!(" at {}", searched.join(" or ")) };
            bail!("no kubeconfig found{place}: specify one with --kubeconfig FILE or KUBECONFIG");
        }
        Ok(found)
    }

    /// The file to create if none exists. As in kubectl, it is the last one.
    pub(crate) fn to_create(&self) -> Option<&PathBuf> {
        if self.candidates().iter().any(|path| path.exists()) { None } else { self.candidates().last() }
    }

    fn candidates(&self) -> &[PathBuf] {
        match self {
            Self::Named(path) => std::slice::from_ref(path),
            Self::Listed(paths) | Self::Defaults(paths) => paths,
        }
    }
}

fn default_paths() -> Vec<PathBuf> {
    let mut paths = Vec::new();
    if cfg!(target_os = "linux") {
        paths.push(SYSTEM_KUBECONFIG.into());
    }
    let variables: &[&str] = if cfg!(windows) { &["HOME", "USERPROFILE"] } else { &["HOME"] };
    let homes = variables.iter().filter_map(env::var_os);
    paths.extend(homes.map(|home| Path::new(&home).join(".kube").join("config")));
    paths
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(option: Option<&Path>, list: &str) -> Result<Vec<PathBuf>> {
        KubeconfigPaths::new(option, list.as_ref()).to_read()
    }

    #[test]
    fn kubeconfig_option_precedes_environment_and_default_paths() {
        let directory = tempfile::tempdir().expect("directory is accessible");
        let file = directory.path().join("config");
        std::fs::write(&file, "").expect("file is written");
        let option = Path::new("/given");
        assert_eq!(find(Some(option), "").expect("option is used"), [option]);
        let list = format!("/nowhere:{0}::{0}", file.display());
        assert_eq!(find(Some(option), &list).expect("option is used"), [option]);
        assert_eq!(find(None, &list).expect("second path exists"), [file]);
        let error = find(None, "/nowhere").expect_err("file is missing");
        let expected = "no kubeconfig found at /nowhere: specify one with --kubeconfig FILE or KUBECONFIG";
        assert_eq!(error.to_string(), expected);
        assert!(find(None, ":").is_err(), "a list without files does not mean the default paths");
    }
}
