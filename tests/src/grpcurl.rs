//! Installs grpcurl on demand.

use std::path::PathBuf;

use crate::go;

/// The package and version for `go install`.
pub const PROGRAM: &str = "github.com/fullstorydev/grpcurl/cmd/grpcurl@v1.9.4";

/// Installs grpcurl in [`go::bin_dir`] if it is missing, and returns its path.
///
/// # Panics
/// If the installation fails.
pub fn install() -> PathBuf {
    go::install(PROGRAM)
}
