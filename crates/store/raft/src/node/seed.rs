//! Creates the databases of a cluster's only member from a given state, as after a restore.
//!
//! They look as if the member had applied one entry and purged it. So members that join receive the state
//! as a snapshot. With a log that begins at 0 they would replay it, and end up without the objects.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{fs, io};

use xebec_history::HistoryRecord;
use xebec_state::State;

use crate::disk::record_cipher::RecordCipher;
use crate::disk::{generation, rebuild};
use crate::history::store::HistoryStore;
use crate::log::positions::LogPositions;
use crate::log::wal::WriteAheadLog;
use crate::settings::RaftSettings;
use crate::state::database::StateDatabase;
use crate::state::store::AppliedState;
use crate::types::{self, Member, Membership, StoredMembership, Vote};

const FIRST_TERM: u64 = 1;

/// Writes `log/` and `state/` in `dir`, durably, and blocks meanwhile. Replaces what they hold, so the folder must have no
/// identity yet.
///
/// # Errors
/// If a database cannot be written.
pub fn seed_databases(
    dir: &Path,
    cipher: &RecordCipher,
    raft_id: u64,
    member: Member,
    state: State,
    history: impl IntoIterator<Item = io::Result<HistoryRecord>>,
) -> io::Result<()> {
    generation::DATABASES.iter().try_for_each(|name| clear_folder(&dir.join(name)))?;
    rebuild::clear(dir)?;
    let [log_dir, state_dir] = generation::folders(dir, cipher);
    let last = Some(types::log_id(FIRST_TERM, 1));
    let vote = Some(Vote::new(FIRST_TERM, raft_id));
    let positions = LogPositions { vote, purged: last, last, ..LogPositions::default() };
    WriteAheadLog::open(&log_dir, cipher.clone())?.write(positions, [])?;
    let membership = Membership::new(vec![BTreeSet::from([raft_id])], BTreeMap::from([(raft_id, member)]));
    let membership = StoredMembership::new(last, membership.expect("the voter is a member"));
    let applied = AppliedState { state, last, membership };
    StateDatabase::create(
        &state_dir,
        cipher,
        &applied,
        positions.durable_position(),
        &mut None,
        RaftSettings::SHIPPED,
    )?;
    HistoryStore::new(&state_dir, cipher, RaftSettings::SHIPPED).import(history, applied.state.revision())
}

/// Keeps the folder itself, which may be a disk of its own.
fn clear_folder(folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() { fs::remove_dir_all(path)? } else { fs::remove_file(path)? }
    }
    Ok(())
}
