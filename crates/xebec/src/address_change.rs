//! Runs a component at the host's address. When the address changes, the component stops cleanly and the
//! process restarts with the new one. Pods keep running.

use std::net::IpAddr;
use std::os::unix::process::CommandExt as _;

use anyhow::Result;
use tokio_util::sync::CancellationToken;

use crate::config_file::{ConfigFile, ConfigParser};
use crate::host_address;

/// Runs a component with the configuration in `file`, and follows the host's address if the file uses it.
pub(crate) async fn run_configured<T: PartialEq>(
    file: &ConfigFile,
    parser: ConfigParser<T>,
    stop: CancellationToken,
    component: impl AsyncFnOnce(T, CancellationToken) -> Result<()>,
) -> Result<()> {
    if !file.depends_on_host_address(parser)? {
        return component(file.parse(parser)?, stop).await;
    }
    follow_host_address(stop, async |address, stop| component(file.parse_at(address, parser)?, stop).await)
        .await
}

/// Waits for the host's address, and runs the component until it changes.
pub(crate) async fn follow_host_address(
    stop: CancellationToken,
    component: impl AsyncFnOnce(IpAddr, CancellationToken) -> Result<()>,
) -> Result<()> {
    let Some(address) = stop.run_until_cancelled(host_address::wait_for_address()).await else {
        return Ok(());
    };
    let restart = stop.child_token();
    let watch_address = async {
        let next = IpAddr::from(host_address::next_address(address).await);
        let address = IpAddr::from(address);
        tracing::warn!(%address, %next, "host address changed: restarting; pods keep running");
        restart.cancel();
        std::future::pending::<()>().await;
    };
    tokio::select! {
        outcome = component(address.into(), restart.clone()) => outcome?,
        () = watch_address => {}
    }
    if restart.is_cancelled() && !stop.is_cancelled() { Err(restart_process()) } else { Ok(()) }
}

/// Replaces this process with a new one of the same program. Returns only if that fails.
pub(crate) fn restart_process() -> anyhow::Error {
    // After an upgrade, the running binary's path may no longer exist.
    let program = std::env::current_exe().ok().filter(|path| path.exists());
    let mut args = std::env::args_os();
    let mut command = std::process::Command::new(program.unwrap_or_else(|| "/proc/self/exe".into()));
    command.arg0(args.next().unwrap_or_else(|| "xebec".into())).args(args);
    anyhow::Error::new(command.exec()).context("failed to restart: start xebec again")
}
