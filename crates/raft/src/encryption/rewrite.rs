//! Copies the databases into a new generation. Overwriting records would not do: sled keeps old values in
//! its file until it happens to reuse their segment.

use std::path::Path;

use sled::{Db, IVec};

use super::EncryptionError;
use crate::disk::database::{self, DatabaseError, catch_sled_panic};
use crate::disk::generation::{self, DATABASES};
use crate::node::stores::OpenStores;
use crate::{RecordCipher, StartError};

/// Writes a durable, verified copy. Returns the old databases, whose locks keep other processes out.
pub(super) fn copy_databases(
    dir: &Path,
    name: &str,
    from: &RecordCipher,
    to: &RecordCipher,
) -> Result<Vec<Db>, EncryptionError> {
    let expected = verify(dir, name, from)?;
    let sources: Result<Vec<Db>, _> =
        generation::folders(dir, from).iter().map(|path| database::open(path)).collect();
    let sources = sources.map_err(|error| EncryptionError::Copy(error.to_string()))?;
    generation::remove_others(dir, from)?;
    let copy = || {
        for ((source, tree), path) in sources.iter().zip(DATABASES).zip(generation::folders(dir, to)) {
            catch_sled_panic(&path, || copy_tree(source, tree, &path, from, to))
                .map_err(|error| error.to_string())?;
        }
        match verify(dir, name, to) {
            Ok(found) if found == expected => Ok(()),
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
    Ok(sources)
}

/// Reads a whole generation. Returns the end of its log and the hash of its state.
fn verify(dir: &Path, name: &str, cipher: &RecordCipher) -> Result<(u64, u64), StartError> {
    let stores = OpenStores::open(dir, name, cipher, true)?;
    Ok((stores.log.summary().durable_position().last_index, stores.applied.state.hash()))
}

fn copy_tree(
    source: &Db,
    tree: &str,
    path: &Path,
    from: &RecordCipher,
    to: &RecordCipher,
) -> Result<(), DatabaseError> {
    let error = |source| DatabaseError::Sled { what: format!("write {}", path.display()), source };
    let target = database::open(path)?;
    let copy = target.open_tree(tree).map_err(error)?;
    for pair in source.open_tree(tree).map_err(error)?.iter() {
        let (key, record) = pair.map_err(error)?;
        // In a verified database only events can be unreadable, and a start discards those too.
        if let Ok(record) = convert_record(&key, record, from, to) {
            copy.insert(key, record).map_err(error)?;
        }
    }
    database::sync(&target, path)
}

/// Entries, events and objects are chunks. All other records hold only Raft's positions and members.
fn convert_record(
    key: &[u8],
    record: IVec,
    from: &RecordCipher,
    to: &RecordCipher,
) -> Result<IVec, DatabaseError> {
    if !matches!(key, [b'e' | b'o', ..]) {
        return Ok(record);
    }
    let (count, part) = database::unseal_chunk(from, key, &record, &String::new)?;
    Ok(database::seal_chunk(to, key, count, &part))
}
