//! The location of programs that the tests build with Go.

use std::env;
use std::path::PathBuf;

/// Returns the directory for Go programs: `$GOBIN`, or `~/go/bin` by default.
///
/// # Panics
/// If neither `GOBIN` nor `HOME` is set.
#[must_use]
pub fn bin_dir() -> PathBuf {
    let default = || PathBuf::from(env::var_os("HOME").expect("HOME is set")).join("go/bin");
    env::var_os("GOBIN").map_or_else(default, PathBuf::from)
}
