//! `xebec kubeconfig`: writes a new admin kubeconfig, for an admin whose certificate has expired (after
//! one year) or is lost.

#![allow(clippy::print_stdout, reason = "the command prints its result")]

use std::path::PathBuf;

use xebec_master::MasterConfig;

/// The arguments of `xebec kubeconfig`.
#[derive(clap::Args)]
pub(crate) struct KubeconfigArgs {
    /// The TOML configuration file of this host's master.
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
        (Some(path), _) => MasterConfig::load(path)?,
        (None, Some(data_dir)) => crate::up::master_config(data_dir),
        (None, None) => anyhow::bail!("specify the configuration of this host's master with --config"),
    };
    let path = xebec_master::write_kubeconfig(&config, args.output.as_deref()).await?;
    println!("{}", path.display());
    Ok(())
}
