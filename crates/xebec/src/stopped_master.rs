//! `xebec backup` and `xebec recover`: work on the folder of a stopped master.

#![allow(clippy::print_stdout, reason = "the commands print their result")]

use anyhow::Result;
use xebec_master::{DataSource, MasterConfig};

use crate::master::make_files_private;
use crate::master_args::MasterArgs;

/// The flags that select a master's data.
#[derive(clap::Args)]
pub(crate) struct StoppedMasterArgs {
    #[command(flatten)]
    master: MasterArgs,
    /// Leave out a damaged or lost log, and with it the writes of the last five seconds.
    #[arg(long)]
    without_log: bool,
}

/// The arguments of `xebec backup`.
#[derive(clap::Args)]
pub(crate) struct FolderBackupArgs {
    #[command(flatten)]
    target: xebec_ctl::BackupArgs,
    #[command(flatten)]
    data: StoppedMasterArgs,
}

impl StoppedMasterArgs {
    fn load(&self) -> Result<(MasterConfig, DataSource)> {
        make_files_private();
        Ok((
            self.master.load_config()?,
            if self.without_log { DataSource::StateOnly } else { DataSource::StateAndLog },
        ))
    }
}

pub(crate) async fn backup(args: FolderBackupArgs) -> Result<()> {
    let (config, source) = args.data.load()?;
    xebec_ctl::save_backup(&args.target, xebec_master::read_stopped_master(&config, source).await?).await
}

pub(crate) async fn recover(args: StoppedMasterArgs) -> Result<()> {
    let (config, source) = args.load()?;
    let objects = xebec_master::recover(&config, source).await?;
    println!(
        "master {} keeps {objects} objects, and founds a cluster of one at its next start\n\
         never start the old masters again; new ones join with empty data folders",
        config.name
    );
    Ok(())
}
