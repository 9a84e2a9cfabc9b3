//! Atomic and durable file replacement: after a power failure, a file has either its old or its new
//! content.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// Replaces a file, readable only by root. Returns when the new content is on disk.
pub fn write_durably(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut partial = PathBuf::from(path).into_os_string();
    partial.push(".partial");
    replace_durably(path, Path::new(&partial), bytes)
}

/// Like [`write_durably`], with the given temporary file on the same file system. For directories
/// with several writers, or in which no other files may appear.
pub(crate) fn replace_durably(path: &Path, partial: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(partial)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    rename_durably(partial, path)
}

/// Renames a file whose content is already synced. Returns when the rename is on disk.
pub(crate) fn rename_durably(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    File::open(to.parent().unwrap_or(Path::new("/")))?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_replaced_atomically() {
        let dir = tempfile::tempdir().expect("tempdir succeeds");
        let path = dir.path().join("file");
        // A leftover from an interrupted write.
        fs::write(dir.path().join("file.partial"), "a longer part").expect("written");
        for text in ["one", "another"] {
            write_durably(&path, text.as_bytes()).expect("written");
            assert_eq!(fs::read_to_string(&path).expect("reads"), text);
        }
        assert_eq!(fs::read_dir(dir.path()).expect("reads").count(), 1);
    }
}
