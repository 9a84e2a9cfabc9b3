//! Converts a data folder whose log is in sled, as up to release 0.2.0, to the write-ahead log.
//!
//! The new log grows beside the old one. Then the format in `meta.json` changes, which selects it, and only then
//! the old one is deleted. A kill or a full disk at any moment leaves one whole log, and the format that names it.

use std::io;
use std::path::Path;

use crate::disk::data_dir_error::{DataDirError, check_files_accessible};
use crate::disk::database::{DatabaseError, catch_sled_panic};
use crate::disk::identity::{self, Identity};
use crate::disk::record_cipher::RecordCipher;
use crate::disk::sled_log::SledLog;
use crate::disk::{derived_files, generation};
use crate::log::positions::LogPositions;
use crate::log::segments;
use crate::log::wal::WriteAheadLog;
use crate::node::start_error::StartError;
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
    write_log(&log_dir, || {
        WriteAheadLog::open(&log_dir, cipher.clone())?.import(positions, |indexes| old.read(indexes))?;
        check_copy(WriteAheadLog::open(&log_dir, cipher.clone())?.positions(), positions)
    })?;
    identity.format = identity::WAL_FORMAT;
    identity.store(dir)?;
    tracing::info!("converted the data folder to the format of this release");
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

/// Leaves out the entries that the state has. An old log may be far larger than the room on its disk.
fn without_applied(positions: LogPositions, applied: Option<LogId>) -> LogPositions {
    let is_in_log =
        applied <= positions.last && applied.is_some_and(|id| positions.indexes().contains(&id.index));
    LogPositions { purged: if is_in_log { applied } else { positions.purged }, ..positions }
}

/// Runs `write`, which creates a write-ahead log. Deletes the files of an earlier or a failed attempt.
fn write_log(folder: &Path, write: impl FnOnce() -> io::Result<()>) -> Result<(), DataDirError> {
    generation::remove_files(folder, segments::is_log_file)?;
    let Err(source) = write() else { return Ok(()) };
    let error = DataDirError::from_error(folder, &source)
        .unwrap_or(DataDirError::Io { path: folder.to_owned(), source });
    generation::remove_files(folder, segments::is_log_file)?;
    Err(error)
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
