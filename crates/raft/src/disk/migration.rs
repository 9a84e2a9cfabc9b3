//! Converts a data folder between the formats of the log: sled, as up to release 0.2.0, and the write-ahead log.
//!
//! The new log grows beside the old one. Then the format in `meta.json` changes, which selects it, and only then
//! the old one is deleted. A kill or a full disk at any moment leaves one whole log, and the format that names it.

use std::io;
use std::path::Path;

use crate::disk::data_dir_error::{DataDirError, check_files_accessible};
use crate::disk::database::{self, DatabaseError, catch_sled_panic};
use crate::disk::identity::{self, Identity};
use crate::disk::record_cipher::RecordCipher;
use crate::disk::sled_log::{self, SledLog};
use crate::disk::{derived_files, generation};
use crate::log::positions::LogPositions;
use crate::log::segments;
use crate::log::wal::WriteAheadLog;
use crate::node::feature_level::FeatureLevel;
use crate::node::start_error::StartError;
use crate::node::stopped_state::state_after_log;
use crate::node::stores::OpenStores;
use crate::settings::RaftSettings;
use crate::state::database::StateDatabase;
use crate::state::store::AppliedState;
use crate::types::LogId;

/// Gives the folder of master `name` the current format, unless it has it. `cipher` is the folder's present one.
///
/// # Errors
/// [`StartError`]. The earlier release can still open the folder then.
pub fn upgrade_folder(
    dir: &Path,
    name: &str,
    cipher: &RecordCipher,
    identity: &mut Identity,
) -> Result<(), StartError> {
    if identity.format >= identity::WAL_FORMAT {
        return Ok(());
    }
    let [log_dir, _] = generation::folders(dir, cipher);
    // Its lock keeps other processes out until the end.
    let (old, applied) = open_earlier_format(dir, name, cipher)?;
    let positions = without_applied(old.positions, applied.last);
    write_log(&log_dir, segments::is_log_file, || {
        WriteAheadLog::open(&log_dir, cipher.clone())?.import(positions, |indexes| old.read(indexes))?;
        check_copy(WriteAheadLog::open(&log_dir, cipher.clone())?.positions(), positions)
    })?;
    identity.store_format(dir, identity::WAL_FORMAT)?;
    tracing::info!(
        "converted the data folder to the format of this release; `xebec downgrade` converts it back"
    );
    // The next start of Raft deletes the old log.
    Ok(())
}

/// Opens the log and reads the state of a folder in the format of release 0.2.0, which it keeps.
pub(crate) fn open_earlier_format(
    dir: &Path,
    name: &str,
    cipher: &RecordCipher,
) -> Result<(SledLog, AppliedState), StartError> {
    let damaged = |cause| StartError::from_database_error(dir, name, cause);
    let [log_dir, state_dir] = generation::folders(dir, cipher);
    check_files_accessible(&log_dir)?;
    check_files_accessible(&state_dir)?;
    if !derived_files::has_records(&log_dir) {
        return Err(StartError::LostLog { dir: dir.to_owned(), name: name.to_owned() });
    }
    let log = catch_sled_panic(&log_dir, || SledLog::open(&log_dir, cipher.clone())).map_err(damaged)?;
    let (_, loaded) = catch_sled_panic(&state_dir, || {
        StateDatabase::open(&state_dir, cipher.clone(), RaftSettings::SHIPPED)
    })
    .map_err(damaged)?;
    log.positions.check_against_state(loaded.applied.last, loaded.durable_position).map_err(damaged)?;
    Ok((log, loaded.applied))
}

/// Gives the folder of a stopped master the format of release 0.2.0, unless it has it.
///
/// # Errors
/// [`StartError`]. This release can still open the folder then.
pub fn downgrade_folder(
    dir: &Path,
    name: &str,
    cipher: &RecordCipher,
    identity: &mut Identity,
) -> Result<(), StartError> {
    let [log_dir, state_dir] = generation::folders(dir, cipher);
    if identity.format >= identity::WAL_FORMAT {
        let stores = OpenStores::open_whole(dir, name, cipher)?;
        if FeatureLevel::from_state(&state_after_log(&stores, dir, name)?.state) >= FeatureLevel::KEY_ROTATION
        {
            return Err(StartError::UpgradeFinished);
        }
        let positions = without_applied(stores.log.positions(), stores.applied.last);
        write_log(&log_dir, database::is_sled_file, || {
            sled_log::write(&log_dir, cipher, positions, |indexes| stores.log.read(indexes))?;
            check_copy(SledLog::open(&log_dir, cipher.clone())?.positions, positions)
        })?;
        // Release 0.2.0 would neither expire nor encrypt it.
        stores.store.history.remove().map_err(|source| folder_error(&state_dir, source))?;
        // This release reads both layouts, so the state can change before the format.
        drop(stores.store);
        StateDatabase::create_keyed(&state_dir, cipher, &stores.applied, positions.durable_position())
            .map_err(|source| folder_error(&state_dir, source))?;
        let is_plain = cipher.fingerprint().is_none();
        identity
            .store_format(dir, if is_plain { identity::PLAIN_FORMAT } else { identity::ENCRYPTED_FORMAT })?;
    }
    Ok(generation::remove_files(&log_dir, segments::is_log_file)?)
}

/// Leaves out the entries that the state has. An old log may be far larger than the room on its disk.
fn without_applied(positions: LogPositions, applied: Option<LogId>) -> LogPositions {
    let is_in_log =
        applied <= positions.last && applied.is_some_and(|id| positions.indexes().contains(&id.index));
    LogPositions { purged: if is_in_log { applied } else { positions.purged }, ..positions }
}

/// Runs `write`, which creates the files that `is_new` selects. Deletes those of an earlier or a failed attempt.
fn write_log(
    folder: &Path,
    is_new: fn(&Path) -> bool,
    write: impl FnOnce() -> io::Result<()>,
) -> Result<(), DataDirError> {
    generation::remove_files(folder, is_new)?;
    let Err(source) = write() else { return Ok(()) };
    let error = folder_error(folder, source);
    generation::remove_files(folder, is_new)?;
    Err(error)
}

fn folder_error(folder: &Path, source: io::Error) -> DataDirError {
    DataDirError::from_error(folder, &source).unwrap_or(DataDirError::Io { path: folder.to_owned(), source })
}

fn check_copy(found: LogPositions, expected: LogPositions) -> io::Result<()> {
    if found != expected {
        return Err(DatabaseError::Missing {
            what: "the copy of the log differs from the original".to_owned(),
        }
        .into());
    }
    Ok(())
}

#[cfg(test)]
pub(crate) mod tests;
