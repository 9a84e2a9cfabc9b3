//! Opens the log and the state of a data folder, and verifies that they are whole and belong together.

use std::path::Path;

use tokio::sync::oneshot;

use crate::disk::data_dir_error::check_files_accessible;
use crate::disk::database::catch_sled_panic;
use crate::disk::record_cipher::RecordCipher;
use crate::disk::{derived_files, generation};
use crate::log::store::LogStore;
use crate::node::start_error::StartError;
use crate::state::store::{AppliedState, LoadedState, StateStore};

/// The verified databases of a master.
pub(crate) struct OpenStores {
    pub(crate) log: LogStore,
    pub(crate) log_closed: oneshot::Receiver<()>,
    pub(crate) store: StateStore,
    pub(crate) applied: AppliedState,
}

impl OpenStores {
    /// `name` is the master's. With `expect_log`, an empty log is an error.
    pub(crate) fn open(
        dir: &Path,
        name: &str,
        cipher: &RecordCipher,
        expect_log: bool,
    ) -> Result<Self, StartError> {
        let damaged = |damage| StartError::from_database_error(dir, name, damage);
        let [log_dir, state_dir] = generation::folders(dir, cipher);
        check_files_accessible(&log_dir)?;
        check_files_accessible(&state_dir)?;
        let lost_log = || StartError::LostLog { dir: dir.to_owned(), name: name.to_owned() };
        // Opening would create a database in the place of one that may come back.
        if expect_log && !derived_files::has_records(&log_dir) {
            return Err(lost_log());
        }
        let (log, log_closed) =
            catch_sled_panic(&log_dir, || LogStore::open(&log_dir, cipher.clone())).map_err(damaged)?;
        if expect_log && log.is_empty() {
            return Err(lost_log());
        }
        let state = catch_sled_panic(&state_dir, || {
            StateStore::open(&state_dir, cipher.clone(), log.durable_position())
        });
        let (store, LoadedState { applied, durable_position }) = state.map_err(damaged)?;
        log.summary().check_against_state(applied.last, durable_position).map_err(damaged)?;
        if applied.last.is_none()
            && expect_log
            && let Some(last) = log.summary().last
        {
            tracing::warn!(entries = last.index, "the state is empty: rebuilding it from the log");
        }
        Ok(Self { log, log_closed, store, applied })
    }
}
