//! Locates the binaries under test in Cargo's target directory.

use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;

/// The folder of the binaries under test.
///
/// # Panics
/// If the test does not run from Cargo's target directory.
#[must_use]
pub fn profile_dir() -> PathBuf {
    let test = std::env::current_exe().expect("a test has a path");
    let deps = test.parent().expect("the test binary is in deps/");
    deps.parent().expect("deps/ is in the profile's directory").to_owned()
}

/// The path of the `xebec` binary.
#[must_use]
pub fn xebec() -> PathBuf {
    profile_dir().join("xebec")
}

/// Returns a command that runs the `xebec` binary under the name `xctl`.
#[must_use]
pub fn xctl() -> Command {
    let mut command = Command::new(xebec());
    command.arg0("xctl");
    command
}
