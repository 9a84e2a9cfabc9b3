//! Selects the node of this host that a command works on.

use std::path::{Path, PathBuf};

use anyhow::Result;
use xebec_agent::AgentConfig;

use crate::config_file::{ConfigFile, NODE_CONFIG, UP_CONFIG};
use crate::up::{self, UpConfig};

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
    pub(crate) fn load_config(&self) -> Result<Option<AgentConfig>> {
        match (&self.config, &self.data_dir) {
            (Some(path), _) => ConfigFile::read(path)?.parse(AgentConfig::parse).map(Some),
            (None, Some(_)) => Ok(None),
            (None, None) => Ok(installed_node()),
        }
    }

    pub(crate) fn node_dir(&self) -> Result<PathBuf> {
        if let Some(config) = self.load_config()? {
            return Ok(config.data_dir);
        }
        let data_dir = self.data_dir.clone().unwrap_or(UpConfig::default().data_dir);
        // `xebec up` keeps its node in a subfolder.
        let is_up_folder = is_node_dir(&data_dir.join("node")) && !is_node_dir(&data_dir);
        Ok(if is_up_folder { data_dir.join("node") } else { data_dir })
    }
}

/// Whether a node has started in this folder.
pub(crate) fn is_node_dir(path: &Path) -> bool {
    path.join("pki").is_dir()
}

/// The node of one of the package's services. An invalid file is only reported, so that the node can still be
/// drained and taken down.
#[allow(clippy::print_stderr, reason = "not every command has a log")]
fn installed_node() -> Option<AgentConfig> {
    if !Path::new(UP_CONFIG).exists() {
        return None;
    }
    let report = |error: &anyhow::Error| eprintln!("warning: ignoring {error:#}");
    let up_config = up::installed_config().inspect_err(report);
    if let Ok(Some(config)) = &up_config {
        return config.node_at(crate::host_address::current_address()).ok();
    }
    let config = ConfigFile::read(NODE_CONFIG.as_ref()).and_then(|file| file.parse(AgentConfig::parse));
    // The package's file is incomplete until the host joins a cluster.
    let has_joined = up_config.is_ok() && is_node_dir(&UpConfig::default().data_dir.join("node"));
    if has_joined { config.inspect_err(report).ok() } else { config.ok() }
}
