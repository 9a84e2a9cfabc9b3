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

/// The node of one of the package's services. The file of an unused service may be incomplete.
fn installed_node() -> Option<AgentConfig> {
    let read = |path: &str| ConfigFile::read(path.as_ref()).ok();
    match read(UP_CONFIG)?.parse(UpConfig::parse).ok().filter(up::has_run) {
        Some(config) => config.node_at(crate::host_address::current_address()).ok(),
        None => read(NODE_CONFIG)?.parse(AgentConfig::parse).ok(),
    }
}
