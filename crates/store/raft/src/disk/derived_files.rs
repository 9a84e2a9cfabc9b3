//! Removes the files beside a sled database that sled can write again, if they are not whole.
//!
//! All records are in the file `db`. At each start sled writes `snap.*`, an index of that file, and at the
//! first one `conf`, its settings. It trusts whatever has such a name, also the empty `snap.*.generating`
//! that it leaves on a full disk, and then reports the database as corrupt. Without an index it reads all
//! of `db`.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;

use xebec_files::if_found;

use crate::disk::generation;

/// Both kinds of file end with the CRC-32 of their content. A snapshot has its length before that.
const CHECKSUM_BYTES: usize = 4;
const LENGTH_BYTES: usize = 8;

/// Whether a database has its file of records.
pub(crate) fn has_records(database: &Path) -> bool {
    fs::metadata(database.join("db")).is_ok_and(|file| file.len() > 0)
}

/// Removes the indexes of a closed database durably, before another file takes the place of `db`.
pub(crate) fn remove_indexes(database: &Path) -> io::Result<()> {
    let is_index =
        |path: &Path| path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"snap."));
    generation::remove_matching(database, is_index)
}

/// Removes the broken files of a database. Needs no free space.
///
/// # Errors
/// [`TryLockError::WouldBlock`] while the database is open, since its owner may be writing such a file.
pub(super) fn remove_broken(database: &Path) -> Result<(), TryLockError> {
    let _lock = match File::open(database.join("db")) {
        Ok(records) => records.try_lock().map(|()| Some(records))?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(TryLockError::Error(error)),
    };
    remove_while_locked(database).map_err(TryLockError::Error)
}

fn remove_while_locked(database: &Path) -> io::Result<()> {
    for entry in if_found(fs::read_dir(database))?.into_iter().flatten() {
        let path = entry?.path();
        let is_usable = match path.file_name().and_then(|name| name.to_str()) {
            Some("conf") => is_whole(&fs::read(&path)?, 0),
            Some(name) if name.starts_with("snap.") => {
                has_records(database) && is_whole(&fs::read(&path)?, LENGTH_BYTES)
            }
            _ => true,
        };
        if !is_usable {
            tracing::warn!(path = %path.display(), "removing an unusable file that the database writes again");
            fs::remove_file(&path)?;
        }
    }
    Ok(())
}

/// `unchecked_bytes` lie between the content and its checksum.
fn is_whole(file: &[u8], unchecked_bytes: usize) -> bool {
    file.split_last_chunk::<CHECKSUM_BYTES>().is_some_and(|(rest, checksum)| {
        let content = &rest[..rest.len().saturating_sub(unchecked_bytes)];
        !content.is_empty() && crc32fast::hash(content) == u32::from_le_bytes(*checksum)
    })
}
