//! Locates the databases of each data key: their generation.
//!
//! Plain databases are directly in `log/` and `state/`, encrypted ones in a subfolder that is named after
//! their key. So a new generation grows beside the old one, also if `log/` is a disk of its own, and no
//! database is ever moved.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use xebec_files::if_found;

use crate::disk::data_dir_error::DataDirError;
use crate::disk::database;
use crate::disk::rebuild::{ASIDE_FOLDER, PARTIAL_ASIDE_FOLDER};
use crate::disk::record_cipher::RecordCipher;
use crate::history::HISTORY_FOLDER;
use crate::log::segments;
use crate::state::database::NEXT_FOLDER;
use crate::state::reserve::RESERVE_FILE;

/// The names of the databases' folders.
pub(crate) const DATABASES: [&str; 2] = ["log", "state"];
const ENCRYPTED_PREFIX: &str = "encrypted-";

/// The folders of [`DATABASES`] for a cipher.
pub(crate) fn folders(dir: &Path, cipher: &RecordCipher) -> [PathBuf; 2] {
    DATABASES.map(|name| match cipher.fingerprint() {
        Some(fingerprint) => dir.join(name).join(format!("{ENCRYPTED_PREFIX}{fingerprint}")),
        None => dir.join(name),
    })
}

/// Whether this is the folder of an encrypted database.
pub(crate) fn is_encrypted(path: &Path) -> bool {
    file_name(path).starts_with(ENCRYPTED_PREFIX)
}

/// Whether a data folder has an encrypted log and no plain one.
pub(crate) fn needs_key(dir: &Path) -> bool {
    !dir.join("log/db").exists()
        && !segments::has_segments(&dir.join("log"))
        && fs::read_dir(dir.join("log"))
            .into_iter()
            .flatten()
            .flatten()
            .any(|entry| is_encrypted(&entry.path()))
}

/// Deletes all other generations, and a log in sled's format. The caller has verified this generation, and holds
/// its lock.
pub(crate) fn remove_others(dir: &Path, cipher: &RecordCipher) -> Result<(), DataDirError> {
    let current = folders(dir, cipher);
    for (folder, current) in DATABASES.map(|name| dir.join(name)).iter().zip(&current) {
        remove_files(folder, |path| {
            if is_encrypted(path) {
                path != current
            } else {
                folder != current
                    && (is_store_file(path)
                        || [ASIDE_FOLDER, PARTIAL_ASIDE_FOLDER].contains(&file_name(path)))
            }
        })?;
    }
    remove_files(&current[0], database::is_sled_file)
}

/// Deletes the files and folders in `folder` that `is_selected` accepts, durably.
pub(crate) fn remove_files(folder: &Path, is_selected: impl Fn(&Path) -> bool) -> Result<(), DataDirError> {
    remove_matching(folder, is_selected)
        .map_err(|source| DataDirError::Io { path: folder.to_owned(), source })
}

pub(super) fn remove_matching(folder: &Path, is_selected: impl Fn(&Path) -> bool) -> io::Result<()> {
    for entry in if_found(fs::read_dir(folder))?.into_iter().flatten() {
        let path = entry?.path();
        if is_selected(&path) {
            if path.is_dir() {
                fs::remove_dir_all(path)?
            } else {
                fs::remove_file(path)?
            }
            xebec_files::sync_folder(folder)?;
        }
    }
    Ok(())
}

/// Whether a file or folder belongs to the log or the state beside it.
pub(super) fn is_store_file(path: &Path) -> bool {
    database::is_sled_file(path)
        || segments::is_log_file(path)
        || [HISTORY_FOLDER, NEXT_FOLDER, RESERVE_FILE].contains(&file_name(path))
}

fn file_name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}
