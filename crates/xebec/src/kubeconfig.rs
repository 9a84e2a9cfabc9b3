//! `xebec kubeconfig`: writes a new admin kubeconfig, for an admin whose certificate has expired (after
//! one year) or is lost.

#![allow(clippy::print_stdout, reason = "the command prints its result")]

use std::path::PathBuf;

use anyhow::Context as _;
use xebec_master::MasterConfig;

use crate::config_file::{ConfigFile, MASTER_CONFIG, UP_CONFIG};
use crate::up::{self, UpConfig};

/// The arguments of `xebec kubeconfig`.
#[derive(clap::Args)]
pub(crate) struct KubeconfigArgs {
    /// The TOML configuration file of this host's master. By default, that of the package's service.
    #[arg(long)]
    config: Option<PathBuf>,
    /// The data folder of `xebec up`, as an alternative to --config.
    #[arg(long, conflicts_with = "config")]
    data_dir: Option<PathBuf>,
    /// The file to write. Defaults to the master's admin_kubeconfig, or admin.kubeconfig in its data_dir.
    #[arg(long)]
    output: Option<PathBuf>,
}

/// Writes the kubeconfig and prints its path.
pub(crate) async fn run(args: KubeconfigArgs) -> anyhow::Result<()> {
    let config = match (&args.config, &args.data_dir) {
        (Some(path), _) => ConfigFile::read(path)?.parse(MasterConfig::parse)?,
        (None, Some(data_dir)) => {
            up::last_master_config(&UpConfig { data_dir: data_dir.clone(), ..UpConfig::default() })
        }
        (None, None) => {
            installed_master().context("specify the configuration of this host's master with --config")?
        }
    };
    let path = xebec_master::write_kubeconfig(&config, args.output.as_deref()).await?;
    println!("{}", path.display());
    Ok(())
}

/// The master that one of the package's services runs.
fn installed_master() -> anyhow::Result<MasterConfig> {
    match up::installed_config(UP_CONFIG.as_ref())? {
        Some(config) => Ok(up::last_master_config(&config)),
        None => ConfigFile::read(MASTER_CONFIG.as_ref())?.parse(MasterConfig::parse),
    }
}
