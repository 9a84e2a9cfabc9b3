//! `xebec master`: prepares the process and runs a master in it.

use std::net::SocketAddr;
use std::path::PathBuf;

use anyhow::Result;
use nix::sys::stat::{Mode, umask};
use tokio_util::sync::CancellationToken;
use xebec_master::{MasterConfig, MasterError};

use crate::config_file::ConfigFile;
use crate::{address_change, host_address};

/// The usual port of the API.
pub(crate) const CLIENT_PORT: u16 = 6443;
/// The usual port for other masters.
pub(crate) const PEER_PORT: u16 = 6444;

/// Runs the master of a configuration file until `stop`.
pub(crate) async fn run(config: PathBuf, stop: CancellationToken) -> Result<()> {
    make_files_private();
    crate::open_files::raise_limit();
    address_change::run_configured(&ConfigFile::read(&config)?, MasterConfig::parse, stop, run_when_connected)
        .await
}

async fn run_when_connected(config: MasterConfig, stop: CancellationToken) -> Result<()> {
    // A system service may start before the host's network.
    if let Ok(address) = config.client_address.parse::<SocketAddr>()
        && stop.run_until_cancelled(host_address::wait_for_network(address.ip())).await.is_none()
    {
        return Ok(());
    }
    restart_for_rebuild(xebec_master::run(config, stop).await)
}

/// Passes on how a master has ended, unless its next start cures that.
pub(crate) fn restart_for_rebuild(outcome: Result<(), MasterError>) -> Result<()> {
    let Err(MasterError::NeedsRebuild(why)) = outcome else { return Ok(outcome?) };
    tracing::error!("this master restarts and rebuilds its data from the others, because {why}");
    Err(address_change::restart_process())
}

/// The store contains Secrets, and its library creates world-readable files.
pub(crate) fn make_files_private() {
    umask(Mode::from_bits_truncate(0o077));
}
