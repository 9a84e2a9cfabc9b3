//! Writes and checks files that only their owner may access.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

/// Writes a file with mode 0600.
///
/// # Panics
/// If it cannot be written.
pub fn write_private(path: &Path, text: &str) {
    let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(path);
    file.and_then(|mut file| file.write_all(text.as_bytes())).expect("the file is written");
}

/// Returns the permission bits of a file or directory.
///
/// # Panics
/// If the path does not exist.
#[must_use]
pub fn permission_bits(path: &Path) -> u32 {
    fs::metadata(path).expect("the path exists").permissions().mode() & 0o777
}

/// Asserts that every file has mode 0600.
///
/// # Panics
/// With the files that have another mode.
pub fn assert_private(files: &[PathBuf]) {
    let describe = |path: &PathBuf| format!("{:o} {}", permission_bits(path), path.display());
    let exposed: Vec<String> =
        files.iter().filter(|path| permission_bits(path) != 0o600).map(describe).collect();
    assert!(exposed.is_empty(), "files are not private: {exposed:#?}");
}
