//! The sandbox of `scripts/sandbox.sh`, in which a test program has its own network, processes and cgroups.
//! Clusters in different sandboxes can have the same host names and addresses.

use std::env;
use std::ffi::OsStr;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use crate::programs;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/sandbox.sh");

/// Whether this program runs in a sandbox.
pub(crate) fn is_inside() -> bool {
    env::var_os("XEBEC_SANDBOX").is_some()
}

/// Starts this program over in a sandbox. Returns only if it is in one already, or is not root.
pub(crate) fn enter() {
    if is_inside() || !nix::unistd::geteuid().is_root() {
        return;
    }
    let error = Command::new(SCRIPT)
        .arg(env::current_exe().expect("a test has a path"))
        .args(env::args_os().skip(1))
        .env(programs::BINARY_VARIABLE, programs::xebec())
        .exec();
    panic!("cannot run {SCRIPT}: {error}");
}

/// Returns a command that may download packages. Unlike all others, it runs in the machine's network.
#[must_use]
pub fn downloading_command(program: impl AsRef<OsStr>) -> Command {
    let Ok(network) = env::var("XEBEC_OUTER_NETWORK") else {
        return Command::new(program);
    };
    let mut command = Command::new("nsenter");
    command.arg(format!("--net={network}")).arg(program);
    command
}
