//! Changes to folders. A name is on disk only once the folder that contains it is synced.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::Path;

#[cfg(unix)]
const PRIVATE_MODE: u32 = 0o700;

/// Returns when the names in a folder are on disk.
///
/// # Errors
/// If the folder is missing or the disk fails.
pub fn sync_folder(path: &Path) -> io::Result<()> {
    // Windows does not open a folder as a file.
    if cfg!(windows) {
        return Ok(());
    }
    match File::open(path)?.sync_all() {
        // Some network file systems cannot sync a folder.
        Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(()),
        synced => synced,
    }
}

/// Renames a file or folder whose content is on disk. Returns when the new name is on disk too.
///
/// # Errors
/// Those of [`fs::rename`] and [`sync_folder`].
pub fn rename_durably(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_folder(parent_folder(to))
}

/// Creates a folder and its missing parents, private to their owner. Returns when they are on disk. An
/// existing folder keeps its mode.
///
/// # Errors
/// If a folder cannot be created.
pub fn create_folder(path: &Path) -> io::Result<()> {
    let is_missing = |folder: &&Path| !folder.as_os_str().is_empty() && !folder.exists();
    let missing: Vec<&Path> = path.ancestors().take_while(is_missing).collect();
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    builder.mode(PRIVATE_MODE);
    builder.recursive(true).create(path)?;
    missing.into_iter().try_for_each(|folder| sync_folder(parent_folder(folder)))
}

/// Like [`create_folder`], but also makes an existing folder private.
///
/// # Errors
/// If a folder cannot be created or changed.
pub fn create_private_folder(path: &Path) -> io::Result<()> {
    create_folder(path)?;
    #[cfg(unix)]
    fs::set_permissions(path, fs::Permissions::from_mode(PRIVATE_MODE))?;
    Ok(())
}

/// The outcome of an operation on a path, or `None` if the path does not exist.
///
/// # Errors
/// Every other error of the operation.
pub fn if_found<T>(outcome: io::Result<T>) -> io::Result<Option<T>> {
    match outcome {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        outcome => outcome.map(Some),
    }
}

pub(crate) fn parent_folder(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn existing_folder_becomes_private_only_on_request() {
        let dir = tempfile::tempdir().expect("a folder");
        let folder = dir.path().join("new/pki");
        let mode = || fs::metadata(&folder).expect("exists").permissions().mode() & 0o777;
        create_folder(&folder).expect("created");
        assert_eq!(mode(), PRIVATE_MODE);

        fs::set_permissions(&folder, fs::Permissions::from_mode(0o755)).expect("changed");
        create_folder(&folder).expect("exists");
        assert_eq!(mode(), 0o755);
        create_private_folder(&folder).expect("changed");
        assert_eq!(mode(), PRIVATE_MODE);
    }

    #[test]
    fn bare_name_is_in_the_working_folder() {
        assert_eq!(parent_folder(Path::new("kubeconfig")), Path::new("."));
        assert_eq!(parent_folder(Path::new("/kubeconfig")), Path::new("/"));
    }
}
