//! The programs under test. Cargo does not know that the tests need them, so each test process has them
//! built before it runs the first one: no test runs a stale binary.

use std::env;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use crate::child_process::expect_success;

/// The environment variable that names a `xebec` to test instead, with `guestbook` beside it.
pub const BINARY_VARIABLE: &str = "XEBEC_TEST_BINARY";

static XEBEC: LazyLock<PathBuf> =
    LazyLock::new(|| env::var_os(BINARY_VARIABLE).map_or_else(build_programs, PathBuf::from));

/// The folder of the profile that the running test was built with.
///
/// # Panics
/// If the test does not run from Cargo's target directory.
#[must_use]
pub fn profile_dir() -> PathBuf {
    let test = env::current_exe().expect("a test has a path");
    // Cargo puts a test into PROFILE/deps/ or below PROFILE/build/, depending on its version.
    let folder = test.ancestors().find(|folder| folder.ends_with("deps") || folder.ends_with("build"));
    folder.and_then(Path::parent).expect("the test is below the profile's directory").to_owned()
}

/// The path of the `xebec` binary.
///
/// # Panics
/// If it cannot be built.
#[must_use]
pub fn xebec() -> PathBuf {
    XEBEC.clone()
}

/// Returns a command that runs the `xebec` binary under the name `xctl`.
#[must_use]
pub fn xctl() -> Command {
    let mut command = Command::new(xebec());
    command.arg0("xctl");
    command
}

/// Builds the programs into the folder of the running test, and returns the path of `xebec`.
fn build_programs() -> PathBuf {
    let dir = profile_dir();
    let profile = dir.file_name().filter(|name| *name != "debug").unwrap_or("dev".as_ref());
    let target_dir = dir.ancestors().nth(2).expect("a profile's directory is TARGET/TRIPLE/PROFILE");
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
    cargo.args(["build-test-programs", "--quiet"]);
    cargo.arg("--profile").arg(profile).arg("--target-dir").arg(target_dir);
    // Cargo describes the test's package in the environment. Build scripts would take that for a change.
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(describes_package) {
            cargo.env_remove(name);
        }
    }
    expect_success(&mut cargo);
    dir.join("xebec")
}

fn describes_package(variable: &str) -> bool {
    variable.starts_with("CARGO_PKG_") || variable.starts_with("CARGO_MANIFEST_")
}
