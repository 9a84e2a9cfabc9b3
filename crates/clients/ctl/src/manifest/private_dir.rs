//! Temporary directories for copies of objects. Only the user may enter them: an object may be a Secret.

#[cfg(unix)]
use std::os::unix::fs::PermissionsExt as _;

use anyhow::{Context as _, Result};
use tempfile::{Builder, TempDir};

/// Creates a directory whose name starts with `prefix`. Dropping the value deletes it.
pub(crate) fn create(prefix: &str) -> Result<TempDir> {
    let mut builder = Builder::new();
    // On Windows, each user has a private folder for temporary files.
    #[cfg(unix)]
    builder.permissions(std::fs::Permissions::from_mode(0o700));
    builder.prefix(prefix).tempdir().context("cannot create a temporary directory")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_users_have_no_access() {
        let directory = create("xctl-test-").expect("directory is created");
        let mode = directory.path().metadata().expect("directory exists").permissions().mode();
        assert_eq!(mode & 0o077, 0);
    }
}
