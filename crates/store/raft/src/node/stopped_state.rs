//! Reads the newest state from the folder of a stopped master, without Raft and without other masters.

use std::io;
use std::ops::Range;
use std::path::Path;

use futures::future::BoxFuture;
use openraft::EntryPayload;
use xebec_history::{AppliedChange, HistoryRecord};
use xebec_state::{State, Transaction, TransactionReply};

use crate::disk::database::{DatabaseError, catch_sled_panic, lock_folder};
use crate::disk::identity::{Identity, WAL_FORMAT};
use crate::disk::migration::open_earlier_format;
use crate::disk::record_cipher::RecordCipher;
use crate::disk::{derived_files, generation, rebuild};
use crate::encryption::load_cipher;
use crate::history::store::HistoryStore;
use crate::log::positions::LogPositions;
use crate::node::start_error::StartError;
use crate::node::stores::OpenStores;
use crate::settings::RaftSettings;
use crate::state::database::StateDatabase;
use crate::state::store::AppliedState;
use crate::types::Entry;

/// What the folder of a stopped master holds.
pub struct StoppedState {
    /// The objects.
    pub state: State,
    /// The history of their changes.
    pub history: Vec<HistoryRecord>,
}

/// The state after every entry of the log. Nobody can tell which of the last ones were committed. So it has them
/// all: a client that got no answer to a write must expect that it took effect. The folder keeps its format.
///
/// # Errors
/// [`StartError`], as for a start of master `name`.
pub fn read_stopped_state(
    dir: &Path,
    name: &str,
    cipher: &RecordCipher,
    identity: &Identity,
) -> Result<StoppedState, StartError> {
    let damaged = |cause| StartError::from_database_error(dir, name, cause);
    if identity.format < WAL_FORMAT {
        let (log, applied) = open_earlier_format(dir, name, cipher)?;
        let state = replay(&applied, log.positions, |indexes| log.read(indexes)).map_err(damaged)?.state;
        // That format has no history.
        return Ok(StoppedState { state, history: Vec::new() });
    }
    let stores = OpenStores::open_whole(dir, name, cipher)?;
    let StoppedState { state, history } =
        replay(&stores.applied, stores.log.positions(), |indexes| stores.log.read(indexes))
            .map_err(damaged)?;
    let history = stores.store.history.export(stores.applied.state.revision()).chain(history).collect();
    Ok(StoppedState { state, history })
}

/// The stored state with the rest of the log applied, and the changes of that rest.
/// `read` returns the first entries of a range of the log.
fn replay(
    applied: &AppliedState,
    log: LogPositions,
    read: impl Fn(Range<u64>) -> Result<Vec<Entry>, DatabaseError>,
) -> Result<StoppedState, DatabaseError> {
    let mut state = applied.state.clone();
    let mut rest = log.indexes();
    // After an interrupted snapshot the log ends before the state, or has entries that the snapshot replaced.
    rest.start =
        if applied.last < log.last { applied.last.map_or(0, |last| last.index + 1) } else { rest.end };
    let mut history = Vec::new();
    while let entries @ [.., last] = &read(rest.clone())?[..] {
        for entry in entries {
            let EntryPayload::Normal(command) = &entry.payload else { continue };
            let transaction = Transaction::decode(command.0.clone()).map_err(|error| {
                DatabaseError::Missing { what: format!("entry {}: {error}", entry.log_id.index) }
            })?;
            let change = AppliedChange::new(&state, &transaction);
            let reply = state.apply(&transaction, entry.log_id.leader_id.term);
            if let TransactionReply::Applied { .. } = reply {
                history.extend(AppliedChange::into_records(change));
            }
        }
        rest.start = last.log_id.index + 1;
    }
    Ok(StoppedState { state, history })
}

/// The Raft id under which the state knows master `name`, and that state, for a folder that has lost its identity.
/// `None` unless other voters have the data too. Nothing proves that the log is that of this id, so the master gives
/// up its vote until it has caught up.
pub fn reclaim_raft_id<'a>(
    dir: &'a Path,
    name: &'a str,
    encryption_config: Option<&'a Path>,
) -> BoxFuture<'a, Option<(u64, State)>> {
    Box::pin(async move {
        if !rebuild::is_possible(dir) {
            return None;
        }
        let cipher = load_cipher(dir, encryption_config).await.ok()?;
        let OpenStores { log: _lock, applied, .. } =
            OpenStores::open(dir, name, &cipher, true, RaftSettings::SHIPPED).ok()?;
        let (raft_id, _) = applied.membership.membership().nodes().find(|(_, member)| member.name == name)?;
        rebuild::begin(dir).ok()?;
        Some((*raft_id, applied.state))
    })
}

/// The state as it was last written, for a master whose log is lost. It lacks the writes of the last five seconds.
///
/// # Errors
/// [`StartError`], as for a start of master `name`.
pub fn read_state_without_log(
    dir: &Path,
    name: &str,
    cipher: &RecordCipher,
) -> Result<StoppedState, StartError> {
    let [log_dir, state_dir] = generation::folders(dir, cipher);
    let read = || {
        let io_error =
            |source: io::Error| DatabaseError::Io { what: format!("open {}", log_dir.display()), source };
        let _lock = xebec_files::if_found(lock_folder(&log_dir)).map_err(io_error)?;
        if !derived_files::has_records(&state_dir) {
            return Err(DatabaseError::Missing { what: format!("{} has no state", state_dir.display()) });
        }
        let state = StateDatabase::open(&state_dir, cipher.clone(), RaftSettings::SHIPPED)?.1.applied.state;
        let history =
            HistoryStore::new(&state_dir, cipher, RaftSettings::SHIPPED).export(state.revision()).collect();
        Ok(StoppedState { state, history })
    };
    catch_sled_panic(&state_dir, read).map_err(|cause| StartError::from_database_error(dir, name, cause))
}
