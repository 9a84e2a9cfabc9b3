//! Locates the databases of each data key: their generation.
//!
//! Plain databases are directly in `log/` and `state/`, encrypted ones in a subfolder that is named after
//! their key. So a new generation grows beside the old one, also if `log/` is a disk of its own, and no
//! database is ever moved.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::disk::data_dir_error::DataDirError;
use crate::disk::record_cipher::RecordCipher;

/// The names of the databases' folders, and of their trees.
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
        && fs::read_dir(dir.join("log"))
            .into_iter()
            .flatten()
            .flatten()
            .any(|entry| is_encrypted(&entry.path()))
}

/// Deletes all other generations. The caller has verified this one, and holds its lock.
pub(crate) fn remove_others(dir: &Path, cipher: &RecordCipher) -> Result<(), DataDirError> {
    for (name, current) in DATABASES.into_iter().zip(folders(dir, cipher)) {
        let path = dir.join(name);
        remove_stale_entries(&path, &current).map_err(|source| DataDirError::Io { path, source })?;
    }
    Ok(())
}

fn remove_stale_entries(folder: &Path, current: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let is_stale =
            if is_encrypted(&path) { path != current } else { folder != current && is_sled_file(&path) };
        if is_stale {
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

fn is_sled_file(path: &Path) -> bool {
    matches!(file_name(path).split('.').next(), Some("db" | "conf" | "blobs" | "snap"))
}

fn file_name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}
