//! `xebec kubeconfig`: writes a new admin kubeconfig, for an admin whose certificate has expired (after
//! one year) or is lost.

#![allow(clippy::print_stdout, reason = "the command prints its result")]

use std::path::PathBuf;

use crate::master_args::MasterArgs;

/// The arguments of `xebec kubeconfig`.
#[derive(clap::Args)]
pub(crate) struct KubeconfigArgs {
    #[command(flatten)]
    master: MasterArgs,
    /// The file to write. Defaults to the master's admin_kubeconfig, or admin.kubeconfig in its data_dir.
    #[arg(long)]
    output: Option<PathBuf>,
}

/// Writes the kubeconfig and prints its path.
pub(crate) async fn run(args: KubeconfigArgs) -> anyhow::Result<()> {
    let config = args.master.load_config()?;
    let path = xebec_master::write_kubeconfig(&config, args.output.as_deref()).await?;
    println!("{}", path.display());
    Ok(())
}
