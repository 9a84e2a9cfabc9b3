//! Selects the node of this host that a command works on.

use std::path::{Path, PathBuf};

use anyhow::Result;
use xebec_agent::AgentConfig;

use crate::config_file::{ConfigFile, NODE_CONFIG, UP_CONFIG};
use crate::up::{self, NODE_FOLDER, UpConfig};

/// The flags that select a node.
#[derive(clap::Args)]
pub(crate) struct NodeArgs {
    /// The data folder of the node, or of `xebec up`. By default, that of the package's service, or /var/lib/xebec.
    #[arg(long)]
    data_dir: Option<PathBuf>,
    /// The node's TOML configuration file, for its data folder and its registries.
    #[arg(long, conflicts_with = "data_dir")]
    config: Option<PathBuf>,
}

impl NodeArgs {
    #[allow(clippy::print_stderr, reason = "not every command has a log")]
    pub(crate) fn load_config(&self) -> Result<Option<AgentConfig>> {
        match (&self.config, &self.data_dir) {
            (Some(path), _) => ConfigFile::read(path)?.parse(AgentConfig::parse).map(Some),
            (None, Some(_)) => Ok(None),
            (None, None) => {
                let report = |error: &anyhow::Error| eprintln!("warning: ignoring {error:#}");
                Ok(installed_node(
                    UP_CONFIG.as_ref(),
                    NODE_CONFIG.as_ref(),
                    &UpConfig::default().data_dir,
                    report,
                ))
            }
        }
    }

    pub(crate) fn node_dir(&self) -> Result<PathBuf> {
        if let Some(config) = self.load_config()? {
            return Ok(config.data_dir);
        }
        let data_dir = self.data_dir.clone().unwrap_or(UpConfig::default().data_dir);
        let up_node_dir = data_dir.join(NODE_FOLDER);
        Ok(if is_node_dir(&up_node_dir) && !is_node_dir(&data_dir) { up_node_dir } else { data_dir })
    }
}

/// Whether a node has started in this folder.
pub(crate) fn is_node_dir(path: &Path) -> bool {
    path.join("pki").is_dir()
}

/// The node of one of the package's services. An invalid file is only reported, so that the node can still be
/// drained and taken down.
fn installed_node(
    up_file: &Path,
    node_file: &Path,
    data_dir: &Path,
    mut report: impl FnMut(&anyhow::Error),
) -> Option<AgentConfig> {
    if !up_file.exists() {
        return None;
    }
    let up_config = up::installed_config(up_file).inspect_err(&mut report);
    if let Ok(Some(config)) = &up_config {
        return config.node_at(crate::host_address::current_address()).ok();
    }
    let config = ConfigFile::read(node_file).and_then(|file| file.parse(AgentConfig::parse));
    // The package's file is incomplete until the host joins a cluster.
    let has_joined = up_config.is_ok() && is_node_dir(&data_dir.join(NODE_FOLDER));
    if has_joined { config.inspect_err(report).ok() } else { config.ok() }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn an_invalid_file_is_reported_if_a_service_reads_it() {
        let dir = tempfile::tempdir().expect("a folder");
        let up_file = dir.path().join("xebec.toml");
        let node_file = dir.path().join("node.toml");
        let reported_file = || {
            let mut reports = Vec::new();
            let node =
                installed_node(&up_file, &node_file, dir.path(), |error| reports.push(format!("{error:#}")));
            assert!(node.is_none() && reports.len() < 2, "{reports:?}");
            ["xebec.toml", "node.toml"].into_iter().find(|name| reports.concat().contains(name))
        };
        fs::write(&node_file, "masters = 7").expect("written");
        assert_eq!(reported_file(), None, "the package is not installed");
        fs::write(&up_file, format!("data_dir = {:?}", dir.path())).expect("written");
        assert_eq!(reported_file(), None, "the host has not joined");
        fs::create_dir_all(dir.path().join("node/pki")).expect("created");
        assert_eq!(reported_file(), Some("node.toml"));
        fs::write(&up_file, "data_dir = 7").expect("written");
        assert_eq!(reported_file(), Some("xebec.toml"));
    }
}
