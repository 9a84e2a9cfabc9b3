//! Replaces a file in one step. Nobody sees a part of the new content under the file's name.

use std::fs::{self, File};
use std::io::{self, Write};
#[cfg(unix)]
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use crate::folder::{parent_folder, sync_folder};

/// The mode of a file that only its owner can read.
pub const PRIVATE_MODE: u32 = 0o600;

/// Replaces a file by one that only its owner can read. Returns when the new content is on disk.
///
/// # Errors
/// If the folder is missing or cannot be written.
pub fn write_durably(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = AtomicFile::create(path)?;
    file.write_all(bytes)?;
    file.commit()
}

/// Like [`write_durably`], for a file that several processes or threads may replace at once, such as a kubeconfig.
/// The last writer wins. A symbolic link stays one.
///
/// # Errors
/// If the folder is missing or cannot be written.
pub fn write_shared_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let mut file = AtomicFile::create_hidden(&target, PRIVATE_MODE)?;
    file.write_all(bytes)?;
    file.commit()
}

/// Like [`write_durably`], but does not wait for the disk. For state that ends with the host's boot.
///
/// # Errors
/// If the folder is missing or cannot be written.
pub fn write_without_sync(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = AtomicFile::create(path)?;
    file.write_all(bytes)?;
    file.rename()
}

/// The new content of a file, under a temporary name. Dropping it before [`AtomicFile::commit`] removes it.
#[derive(Debug)]
pub struct AtomicFile {
    file: File,
    path: PathBuf,
    temporary: PathBuf,
    is_renamed: bool,
}

impl AtomicFile {
    /// Begins a private file as `PATH.part`. Only one writer may replace `path` at a time.
    ///
    /// # Errors
    /// If the folder is missing or cannot be written.
    pub fn create(path: &Path) -> io::Result<Self> {
        Self::create_at(path, path.with_added_extension("part"), PRIVATE_MODE)
    }

    /// Begins a file in a folder of the user's, under a hidden name that no other writer uses.
    ///
    /// # Errors
    /// If the folder is missing or cannot be written.
    pub fn create_hidden(path: &Path, mode: u32) -> io::Result<Self> {
        static NEXT_SERIAL: AtomicU64 = AtomicU64::new(0);
        let serial = NEXT_SERIAL.fetch_add(1, Ordering::Relaxed);
        let mut name = std::ffi::OsString::from(format!(".xebec-{}-{serial}-", std::process::id()));
        name.extend(path.file_name());
        Self::create_at(path, parent_folder(path).join(name).with_added_extension("part"), mode)
    }

    /// Begins a file as `temporary`, which must be on the same file system. The umask applies to `mode`.
    ///
    /// # Errors
    /// If the folder of `temporary` is missing or cannot be written.
    #[cfg_attr(windows, expect(unused_variables, reason = "Windows has no modes"))]
    pub fn create_at(path: &Path, temporary: PathBuf, mode: u32) -> io::Result<Self> {
        let mut options = File::options();
        options.write(true).create_new(true);
        #[cfg(unix)]
        options.mode(mode);
        let create = || options.open(&temporary);
        let file = match create() {
            // A leftover may be a link, have another mode, or be open in a reader.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                fs::remove_file(&temporary)?;
                create()
            }
            created => created,
        }?;
        Ok(Self { file, path: path.to_owned(), temporary, is_renamed: false })
    }

    /// Gives the file its name. Returns when the content and the name are on disk.
    ///
    /// # Errors
    /// If the disk fails or is full.
    pub fn commit(mut self) -> io::Result<()> {
        self.file.sync_all()?;
        self.rename()?;
        sync_folder(parent_folder(&self.path))
    }

    fn rename(&mut self) -> io::Result<()> {
        fs::rename(&self.temporary, &self.path)?;
        self.is_renamed = true;
        Ok(())
    }
}

impl Write for AtomicFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for AtomicFile {
    fn drop(&mut self) {
        if !self.is_renamed {
            // A leftover costs only room, and the caller has an error of its own to report.
            let _ = fs::remove_file(&self.temporary);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use super::*;

    fn file_names(dir: &Path) -> Vec<String> {
        let entries = fs::read_dir(dir).expect("reads").flatten();
        let mut names: Vec<String> = entries.map(|it| it.file_name().display().to_string()).collect();
        names.sort();
        names
    }

    #[test]
    fn leftover_does_not_redirect_or_expose_the_content() {
        let dir = tempfile::tempdir().expect("a folder");
        let key = dir.path().join("node.key");
        let public = dir.path().join("public");
        fs::write(&public, "a longer text").expect("written");
        symlink(&public, dir.path().join("node.key.part")).expect("linked");

        write_durably(&key, b"secret").expect("written");
        assert_eq!(fs::read_to_string(&key).expect("reads"), "secret");
        assert_eq!(fs::metadata(&key).expect("exists").permissions().mode() & 0o777, PRIVATE_MODE);
        assert_eq!(fs::read_to_string(&public).expect("reads"), "a longer text");
        assert_eq!(file_names(dir.path()), ["node.key", "public"]);
    }

    #[test]
    fn two_writers_of_one_process_do_not_share_a_hidden_file() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("file");
        let mut slow = AtomicFile::create_hidden(&path, PRIVATE_MODE).expect("created");
        slow.write_all(b"slow").expect("written");

        write_shared_file(&path, b"fast").expect("written");
        slow.commit().expect("its temporary file is still there");

        assert_eq!(fs::read_to_string(&path).expect("reads"), "slow");
        assert_eq!(file_names(dir.path()), ["file"]);
    }

    #[test]
    fn abandoned_file_changes_nothing() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("file");
        write_without_sync(&path, b"old").expect("written");

        let mut file = AtomicFile::create_hidden(&path, PRIVATE_MODE).expect("created");
        file.write_all(b"new").expect("written");
        assert_eq!(fs::read_to_string(&path).expect("reads"), "old");
        drop(file);
        assert_eq!(fs::read_to_string(&path).expect("reads"), "old");
        assert_eq!(file_names(dir.path()), ["file"]);
    }
}
