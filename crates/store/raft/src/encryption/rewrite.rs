//! Copies the log, the state and the history into a new generation. Overwriting records would not do: they keep old values in
//! their files until they happen to reuse the space.

use std::io;
use std::path::Path;

use super::EncryptionError;
use crate::disk::generation;
use crate::history::store::HistoryStore;
use crate::log::wal::WriteAheadLog;
use crate::node::stores::OpenStores;
use crate::settings::RaftSettings;
use crate::state::database::StateDatabase;
use crate::{RecordCipher, StartError};

/// Writes a durable, verified copy. Returns the originals, whose locks keep other processes out.
pub(super) fn copy_databases(
    dir: &Path,
    name: &str,
    from: &RecordCipher,
    to: &RecordCipher,
) -> Result<OpenStores, EncryptionError> {
    assert_ne!(
        generation::folders(dir, from),
        generation::folders(dir, to),
        "the copy leaves the original whole"
    );
    let source = OpenStores::open_whole(dir, name, from)?;
    generation::remove_others(dir, from)?;
    let summary = |stores: &OpenStores| (stores.log.positions(), stores.applied.state.hash());
    let copy = || {
        write_copy(dir, &source, to).map_err(|error| error.to_string())?;
        match OpenStores::open(dir, name, to, true, RaftSettings::SHIPPED) {
            Ok(found) if summary(&found) == summary(&source) => Ok(()),
            Err(StartError::DataDir(fault)) => Err(fault.to_string()),
            // Other errors advise discarding the folder, although only the copy is bad.
            _ => Err("the copy differs from the original".to_owned()),
        }
    };
    if let Err(why) = copy() {
        // A partial copy may have filled the disk.
        generation::remove_others(dir, from)?;
        return Err(EncryptionError::Copy(why));
    }
    Ok(source)
}

fn write_copy(dir: &Path, source: &OpenStores, cipher: &RecordCipher) -> io::Result<()> {
    let [log_dir, state_dir] = generation::folders(dir, cipher);
    let positions = source.log.positions();
    WriteAheadLog::open(&log_dir, cipher.clone())?.import(positions, |indexes| source.log.read(indexes))?;
    StateDatabase::create(
        &state_dir,
        cipher,
        &source.applied,
        positions.durable_position(),
        &mut None,
        RaftSettings::SHIPPED,
    )?;

    HistoryStore::new(&state_dir, cipher, RaftSettings::SHIPPED).copy_from(&source.store.history)
}
