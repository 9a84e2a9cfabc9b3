//! `xebec rotate-keys`: replaces the cluster's CA and the key that signs tokens. It needs a master's files and no
//! kubeconfig, so a leaked one cannot lock the owners out, and the command does not end its own access.

#![allow(clippy::print_stdout, reason = "the command prints its progress")]

use std::time::Duration;

use anyhow::{Context as _, Result};
use tokio_util::sync::CancellationToken;

use crate::master_args::MasterArgs;

/// The arguments of `xebec rotate-keys`.
#[derive(clap::Args)]
pub(crate) struct RotateKeysArgs {
    #[command(flatten)]
    master: MasterArgs,
    /// How long old certificates and tokens stay valid after pods have got new ones.
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = xebec_ctl::parse_duration)]
    overlap: Duration,
    /// After a rotation, let the masters present certificates of the new CA.
    #[arg(long, conflicts_with = "overlap")]
    retire_old_ca: bool,
    /// Retire the old CA although some nodes or pods may lose their access.
    #[arg(long)]
    force: bool,
}

pub(crate) async fn run(args: RotateKeysArgs, stop: CancellationToken) -> Result<()> {
    let config = args.master.load_config()?;
    if args.retire_old_ca {
        xebec_master::retire_old_ca(&config, args.force).await?;
        println!("The masters present certificates of the new CA. Join tokens have ended: create new ones.");
        return Ok(());
    }
    let rotation = xebec_master::rotate_keys(&config, args.overlap, |progress| println!("{progress}"));
    let outcome = stop.run_until_cancelled(rotation).await;
    let advice = outcome.context("interrupted: the masters go on with a rotation that has begun")??;
    println!("The cluster has a new CA and a new key for tokens.\n{}", advice.join("\n"));
    Ok(())
}
