//! Hands an archive from `xctl cluster restore` to the next start of a master, through its data folder.
//!
//! Only the master knows its name and addresses, so it founds the cluster itself. The archive gets its
//! name by a rename once it is on disk. A crash before that leaves a partial file: the next restore
//! replaces it, and a master refuses it instead of founding an empty cluster.

use std::fs::{self, DirEntry, File, TryLockError};
use std::io::{self, Write as _};
use std::path::Path;

use xebec_files::{AtomicFile, PRIVATE_MODE, create_folder, if_found, sync_folder};
use xebec_history::HistoryRecord;

use crate::archive::{ArchiveReader, BackupContent, CHUNK_BYTES, VerifiedArchive};
use crate::encryption::read_chunks;
use crate::error::BackupError;

const STAGED_FILE: &str = "restore.archive";
const PARTIAL_FILE: &str = "restore.part";

/// Checks that a data folder is missing or holds no data.
///
/// # Errors
/// [`BackupError::FolderInUse`], or if the folder cannot be read.
pub fn check_unused(data_dir: &Path) -> Result<(), BackupError> {
    for entry in if_found(fs::read_dir(data_dir))?.into_iter().flatten() {
        let entry = entry?;
        if holds_data(&entry) {
            return Err(BackupError::FolderInUse(entry.file_name().to_string_lossy().into_owned()));
        }
    }
    Ok(())
}

/// A new disk has `lost+found`, and a master that refused to start leaves an empty folder.
fn holds_data(entry: &DirEntry) -> bool {
    let is_empty_folder = fs::read_dir(entry.path()).is_ok_and(|mut entries| entries.next().is_none());
    !is_empty_folder && entry.file_name() != PARTIAL_FILE && entry.file_name() != "lost+found"
}

/// Puts the chunks of an archive into an unused data folder, atomically and durably. Creates the folder.
///
/// # Errors
/// If the folder is in use or cannot be written.
pub fn store(
    data_dir: &Path,
    chunks: impl Iterator<Item = Result<impl AsRef<[u8]>, BackupError>>,
) -> Result<(), BackupError> {
    create_folder(data_dir)?;
    let folder = File::open(data_dir)?;
    folder.try_lock().map_err(|error| match error {
        TryLockError::WouldBlock => BackupError::Locked,
        TryLockError::Error(error) => error.into(),
    })?;
    check_unused(data_dir)?;
    write_archive(data_dir, chunks)
}

/// Like [`store`], in a folder with data. A master that still has its identity discards the archive.
///
/// # Errors
/// If the folder cannot be written.
pub fn store_beside_data(data_dir: &Path, archive: BackupContent) -> Result<(), BackupError> {
    write_archive(data_dir, archive.encode().map(Ok))
}

fn write_archive(
    data_dir: &Path,
    chunks: impl Iterator<Item = Result<impl AsRef<[u8]>, BackupError>>,
) -> Result<(), BackupError> {
    let mut file =
        AtomicFile::create_at(&data_dir.join(STAGED_FILE), data_dir.join(PARTIAL_FILE), PRIVATE_MODE)?;
    for chunk in chunks {
        file.write_all(chunk?.as_ref())?;
    }
    file.commit()?;
    // The user may have made the folder a moment ago.
    Ok(sync_folder(&data_dir.join(".."))?)
}

/// Whether a data folder has a staged archive.
#[must_use]
pub fn is_staged(data_dir: &Path) -> bool {
    data_dir.join(STAGED_FILE).exists()
}

/// Reads the staged archive, if there is one.
///
/// # Errors
/// [`BackupError::Interrupted`], or if the archive cannot be read.
pub fn load(data_dir: &Path) -> Result<Option<VerifiedArchive>, BackupError> {
    if data_dir.join(PARTIAL_FILE).exists() {
        return Err(BackupError::Interrupted);
    }
    let file = if_found(File::open(data_dir.join(STAGED_FILE)))?;
    file.map(|file| ArchiveReader::new(read_chunks(file, CHUNK_BYTES))?.verify()).transpose()
}

/// Reads the history of the staged archive lazily. It stops before the objects, which [`load`] has returned.
///
/// # Errors
/// If the archive cannot be read.
pub fn read_history(
    data_dir: &Path,
    archive: &VerifiedArchive,
) -> Result<impl Iterator<Item = io::Result<HistoryRecord>> + use<>, BackupError> {
    let mut reader = ArchiveReader::new(read_chunks(File::open(data_dir.join(STAGED_FILE))?, CHUNK_BYTES))?;
    let records = std::iter::from_fn(move || reader.next_record().map_err(io::Error::other).transpose());
    Ok(records.take(archive.history_records))
}

/// Removes the staged archive durably, if there is one.
///
/// # Errors
/// If the folder cannot be written.
pub fn remove(data_dir: &Path) -> Result<(), BackupError> {
    let staged = data_dir.join(STAGED_FILE);
    if staged.exists() {
        fs::remove_file(staged)?;
        sync_folder(data_dir)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::archive::tests::{archive, encoded, encoded_again};

    fn store(data_dir: &Path, archive: BackupContent) -> Result<(), BackupError> {
        super::store(data_dir, archive.encode().map(Ok))
    }

    #[test]
    fn history_of_many_chunks_is_read_after_the_objects() {
        let dir = tempfile::tempdir().expect("temporary folder");
        let history: Vec<_> = (1..20_000).map(|revision| HistoryRecord::cluster_gap(revision, 7)).collect();
        store(dir.path(), BackupContent { history: history.clone(), ..archive(1) }).expect("staged");
        let loaded = load(dir.path()).expect("valid").expect("staged");
        let read: io::Result<Vec<_>> = read_history(dir.path(), &loaded).expect("opened").collect();
        assert_eq!(read.expect("valid"), history);
    }

    #[test]
    fn staged_archive_is_never_replaced() {
        let dir = tempfile::tempdir().expect("temporary folder");
        store(dir.path(), archive(1)).expect("staged");
        assert!(matches!(store(dir.path(), archive(2)), Err(BackupError::FolderInUse(_))));
        assert_eq!(load(dir.path()).expect("valid").map(encoded_again), Some(encoded(archive(1))));
        remove(dir.path()).expect("removed");
        assert!(matches!(load(dir.path()), Ok(None)));
    }

    #[test]
    fn two_restores_do_not_share_a_folder() {
        let dir = tempfile::tempdir().expect("temporary folder");
        let first = File::open(dir.path()).expect("a folder");
        first.lock().expect("locked");
        assert!(matches!(store(dir.path(), archive(1)), Err(BackupError::Locked)));
    }
}
