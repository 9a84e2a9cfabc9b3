//! Selects the master of this host that a command works on.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use xebec_master::MasterConfig;

use crate::config_file::{ConfigFile, MASTER_CONFIG, UP_CONFIG};
use crate::up::{self, UpConfig};

/// The flags that select a master.
#[derive(clap::Args)]
pub(crate) struct MasterArgs {
    /// The TOML configuration file of this host's master. By default, that of the package's service.
    #[arg(long)]
    config: Option<PathBuf>,
    /// The data folder of `xebec up`, as an alternative to --config.
    #[arg(long, conflicts_with = "config")]
    data_dir: Option<PathBuf>,
}

impl MasterArgs {
    pub(crate) fn load_config(&self) -> Result<MasterConfig> {
        match (&self.config, &self.data_dir) {
            (Some(path), _) => ConfigFile::read(path)?.parse(MasterConfig::parse),
            (None, Some(data_dir)) => {
                Ok(up::last_master_config(&UpConfig { data_dir: data_dir.clone(), ..UpConfig::default() }))
            }
            (None, None) => {
                installed_master().context("specify the configuration of this host's master with --config")
            }
        }
    }
}

/// The master that one of the package's services runs.
fn installed_master() -> Result<MasterConfig> {
    match up::installed_config(UP_CONFIG.as_ref())? {
        Some(config) => Ok(up::last_master_config(&config)),
        None => ConfigFile::read(MASTER_CONFIG.as_ref())?.parse(MasterConfig::parse),
    }
}
