//! `cluster restore` puts a backup into the data folder of a stopped master, which founds a cluster with it
//! at its next start. It needs no kubeconfig, and writes nothing before it has verified the whole backup.

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use jiff::Timestamp;
use xebec_cluster_backup::staging;

use super::backup::verify::{self, VerifiedBackup};
use super::passphrase::PassphraseArgs;
use crate::output::{self, Output};

#[derive(Args)]
pub(crate) struct RestoreArgs {
    /// A file from `cluster backup`, or a folder (DIR/ or s3://BUCKET/DIR/) for its newest one
    file: PathBuf,
    /// The master's data_dir, missing or empty. For `xebec up --data-dir DIR` it is DIR/master
    #[arg(long, value_name = "DIR", default_value = "/var/lib/xebec/master")]
    data_dir: PathBuf,
    #[command(flatten)]
    passphrase: PassphraseArgs,
}

pub(crate) async fn run(args: &RestoreArgs, out: &mut Output) -> Result<()> {
    ensure!(
        cfg!(target_os = "linux"),
        "a restore writes a master's data folder: run it on the master's host"
    );
    let folder_name = || format!("--data-dir {}", args.data_dir.display());
    staging::check_unused(&args.data_dir).with_context(folder_name)?;
    let mut backup = verify::read(&args.file, &args.passphrase, out).await?;
    backup.stage(&args.data_dir).with_context(folder_name)?;
    let VerifiedBackup { taken_at, objects, .. } = backup;
    if taken_at > Timestamp::now() {
        output::warning("this host's clock is behind the backup: set it before you start the master");
    }
    out.line(format!("restored {objects} objects of {taken_at:.0} into {}", args.data_dir.display()))?;
    out.line("if the keys were rotated since then, nodes need a new token: see `xctl token create`")?;
    Ok(out
        .line("stop all old masters, then start this one; further masters join it with empty data folders")?)
}
