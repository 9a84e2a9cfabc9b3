//! Opens the log and the state of a data folder, and verifies that they are whole and belong together.

use std::path::Path;

use tokio::sync::oneshot;

use crate::disk::data_dir_error::{DataDirError, check_files_accessible};
use crate::disk::database::{DatabaseError, catch_sled_panic};
use crate::disk::record_cipher::RecordCipher;
use crate::disk::{generation, rebuild};
use crate::log::segments;
use crate::log::store::LogStore;
use crate::node::start_error::StartError;
use crate::settings::RaftSettings;
use crate::state::store::{AppliedState, LoadedState, StateStore};

/// The verified databases of a master.
pub(crate) struct OpenStores {
    pub(crate) log: LogStore,
    pub(crate) log_closed: oneshot::Receiver<()>,
    pub(crate) store: StateStore,
    pub(crate) applied: AppliedState,
}

impl OpenStores {
    /// Opens the folder of a master that starts. Sets its data aside if that is damaged or wrong, and other masters
    /// can replace it.
    pub(crate) fn open_or_rebuild(
        dir: &Path,
        name: &str,
        cipher: &RecordCipher,
        expect_log: bool,
        settings: RaftSettings,
    ) -> Result<Self, StartError> {
        let io_error = |source| {
            DataDirError::from_error(dir, &source)
                .unwrap_or(DataDirError::Io { path: dir.to_owned(), source })
        };
        if !rebuild::is_requested(dir) {
            match Self::open(dir, name, cipher, expect_log && !rebuild::is_rebuilding(dir), settings) {
                Err(StartError::Damaged { cause, .. }) if rebuild::is_possible(dir) => {
                    tracing::error!(%cause, "the data folder is damaged");
                    rebuild::request(dir).map_err(io_error)?;
                }
                outcome => return outcome,
            }
        }
        tracing::warn!(
            "moving the log and the state into `aside` folders, and rebuilding them from the other masters"
        );
        rebuild::set_aside(dir, cipher).map_err(io_error)?;
        Self::open(dir, name, cipher, false, settings)
    }

    /// Opens the folder of a member that has all the data that it has acknowledged.
    pub(crate) fn open_whole(dir: &Path, name: &str, cipher: &RecordCipher) -> Result<Self, StartError> {
        if rebuild::is_rebuilding(dir) {
            return Err(StartError::Rebuilding { dir: dir.to_owned() });
        }
        Self::open(dir, name, cipher, true, RaftSettings::SHIPPED)
    }

    /// `name` is the master's. With `expect_log`, an empty log is an error.
    pub(crate) fn open(
        dir: &Path,
        name: &str,
        cipher: &RecordCipher,
        expect_log: bool,
        settings: RaftSettings,
    ) -> Result<Self, StartError> {
        let damaged = |damage| StartError::from_database_error(dir, name, damage);
        let [log_dir, state_dir] = generation::folders(dir, cipher);
        // Opening would create a database in the place of one that may come back.
        if expect_log && !segments::has_segments(&log_dir) {
            return Err(StartError::LostLog { dir: dir.to_owned(), name: name.to_owned() });
        }
        let (log, log_closed) = LogStore::open(&log_dir, cipher.clone()).map_err(damaged)?;
        if expect_log && log.is_empty() {
            return Err(damaged(DatabaseError::Missing { what: "the log is blank".to_owned() }));
        }
        check_files_accessible(&state_dir)?;
        let state = catch_sled_panic(&state_dir, || {
            StateStore::open(&state_dir, cipher.clone(), log.durable_position(), settings)
        });
        let (store, LoadedState { applied, durable_position }) = state.map_err(damaged)?;
        log.positions().check_against_state(applied.last, durable_position).map_err(damaged)?;
        if applied.last.is_none()
            && expect_log
            && let Some(last) = log.positions().last
        {
            tracing::warn!(entries = last.index, "the state is empty: rebuilding it from the log");
        }
        log.continue_state(store.observer());
        tracing::debug!(
            entries = ?log.positions().indexes(),
            applied = applied.last.map(|id| id.index),
            revision = applied.state.revision(),
            "opened the log and the state"
        );
        Ok(Self { log, log_closed, store, applied })
    }
}
