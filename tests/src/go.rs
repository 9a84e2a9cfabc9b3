//! The location of programs that the tests build with Go.

use std::env;
use std::path::PathBuf;

use crate::child_process::expect_success;
use crate::sandbox::downloading_command;

const BUILD_SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/kubernetes-programs.sh");

/// Returns the path of a program that `scripts/kubernetes-programs.sh` names. The first call builds it.
///
/// # Panics
/// If it cannot be built.
#[must_use]
pub fn kubernetes_program(name: &str) -> PathBuf {
    PathBuf::from(expect_success(downloading_command(BUILD_SCRIPT).arg(name)).trim_end()).join(name)
}

/// Installs `PACKAGE@VERSION` in [`bin_dir`] if its program is missing, and returns the program's path.
///
/// # Panics
/// If the installation fails.
pub fn install(package: &str) -> PathBuf {
    let is_major_version = |part: &str| part.strip_prefix('v').is_some_and(|it| it.parse::<u32>().is_ok());
    let name = package.rsplit(['/', '@']).skip(1).find(|part| !is_major_version(part));
    let program = bin_dir().join(name.expect("the package has a version"));
    if !program.exists() {
        expect_success(downloading_command("go").args(["install", package]).env("GOBIN", bin_dir()));
    }
    program
}

/// Returns the directory for Go programs: `$GOBIN`, or `~/go/bin` by default.
///
/// # Panics
/// If neither `GOBIN` nor `HOME` is set.
#[must_use]
pub fn bin_dir() -> PathBuf {
    let default = || PathBuf::from(env::var_os("HOME").expect("HOME is set")).join("go/bin");
    env::var_os("GOBIN").map_or_else(default, PathBuf::from)
}
