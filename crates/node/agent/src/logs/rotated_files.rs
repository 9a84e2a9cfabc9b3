//! The files of one log: `0.log`, then the rotated `0.log.1`, `0.log.2` and so on, each older than the one
//! before it. A shim may rotate them at any time.

use std::collections::VecDeque;
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The most files that a log may have.
pub(super) const MAX_LOG_FILES: u32 = 100;

/// All names that the files of a log can have, the newest first.
fn file_names(log: &Path) -> impl Iterator<Item = PathBuf> {
    let rotated = (1..MAX_LOG_FILES).map(|number| log.with_extension(format!("log.{number}")));
    std::iter::once(log.to_owned()).chain(rotated)
}

/// Opens the files of a log that are newer than `current`, or all of them. The oldest comes first.
///
/// A rotation moves files in the direction of this search, so it may meet a file twice but misses none.
pub(super) fn open_after(log: &Path, current: Option<&File>) -> io::Result<VecDeque<File>> {
    let current = current.map(File::metadata).transpose()?;
    let mut files = VecDeque::new();
    let mut inodes = Vec::new();
    for name in file_names(log) {
        let file = match File::open(name) {
            // A rotation leaves a gap for a moment.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            opened => opened?,
        };
        let found = file.metadata()?;
        let inode = found.ino();
        if current.as_ref().is_some_and(|current| was_read(&found, current)) {
            break;
        }
        if !inodes.contains(&inode) {
            inodes.push(inode);
            files.push_front(file);
        }
    }
    Ok(files)
}

/// The search never meets a current file that was deleted, so then it ends at the first older one.
fn was_read(found: &Metadata, current: &Metadata) -> bool {
    found.ino() == current.ino() || current.nlink() == 0 && found.modified().ok() < current.modified().ok()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn files_are_found_once_during_a_rotation() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = |name: &str| dir.path().join(name);
        for (name, text) in [("0.log", "c"), ("0.log.3", "b"), ("0.log.4", "a"), ("1.log", "other")] {
            fs::write(path(name), text).expect("written");
        }
        fs::hard_link(path("0.log"), path("0.log.1")).expect("linked");
        let read = |current: Option<&File>| -> String {
            let files = open_after(&path("0.log"), current).expect("opened");
            files.into_iter().map(|file| io::read_to_string(file).expect("text")).collect()
        };
        assert_eq!(read(None), "abc");
        assert_eq!(read(Some(&File::open(path("0.log.4")).expect("opened"))), "bc");

        let deleted = File::create(path("1.log.1")).expect("created");
        deleted.set_modified(std::time::UNIX_EPOCH + std::time::Duration::from_secs(1)).expect("dated");
        File::create(path("1.log.2"))
            .and_then(|older| older.set_modified(std::time::UNIX_EPOCH))
            .expect("dated");
        fs::remove_file(path("1.log.1")).expect("removed");
        assert_eq!(open_after(&path("1.log"), Some(&deleted)).expect("opened").len(), 1);
    }
}
