//! `xebec kubeconfig`: writes a new admin kubeconfig, for an admin whose certificate has expired (after
//! one year) or is lost.

#![allow(clippy::print_stdout, reason = "what the user asked for")]

use std::path::PathBuf;

use xebec_master::Config;

/// Of which master, and where to.
#[derive(clap::Args)]
pub(crate) struct KubeconfigArgs {
    /// The configuration of this host's master, TOML.
    #[arg(long)]
    config: Option<PathBuf>,
    /// Instead of it: where `xebec up` keeps everything.
    #[arg(long, conflicts_with = "config")]
    data_dir: Option<PathBuf>,
    /// The file; by default the configuration's admin_kubeconfig, else admin.kubeconfig in its data_dir.
    #[arg(long)]
    output: Option<PathBuf>,
}

/// Writes the kubeconfig and prints its path.
pub(crate) async fn run(args: KubeconfigArgs) -> anyhow::Result<()> {
    let config = match (&args.config, &args.data_dir) {
        (Some(path), _) => Config::load(path)?,
        (None, Some(data_dir)) => crate::up::master_config(data_dir),
        (None, None) => anyhow::bail!("name the configuration of this host's master by --config"),
    };
    let path = xebec_master::write_kubeconfig(&config, args.output.as_deref()).await?;
    println!("{}", path.display());
    Ok(())
}
