//! Reads the log that releases up to 0.2.0 have stored: a sled database in `log/`.
//!
//! | key | value |
//! |---|---|
//! | `e` + index + chunk number | an entry, split into chunks |
//! | `mvote`, `mpurged`, `mcommitted`, `mtruncations` | one sealed record each |
//!
//! A power loss leaves a prefix of the writes. So purged entries may still be there, and the last entry may
//! lack chunks. Anything else that is missing is damage.

use std::ops::Range;
use std::path::Path;

use prost::Message;
use sled::{IVec, Tree};

use crate::disk::database::{self, DatabaseError};
use crate::disk::record_cipher::RecordCipher;
use crate::disk::sled_tree::SledTree;
use crate::log::positions::LogPositions;
use crate::log::wal::BATCH_BYTES;
use crate::proto::v1;
use crate::types::{self, Entry, LogId};

pub(super) const TREE: &str = "log";
pub(super) const VOTE: &[u8] = b"mvote";
pub(super) const PURGED: &[u8] = b"mpurged";
const COMMITTED: &[u8] = b"mcommitted";
/// A [`v1::LogId`] of which only the index is used.
const TRUNCATIONS: &[u8] = b"mtruncations";

/// A verified log.
pub(crate) struct SledLog {
    pub(crate) positions: LogPositions,
    tree: SledTree,
    cipher: RecordCipher,
}

impl SledLog {
    pub(super) fn open(path: &Path, cipher: RecordCipher) -> Result<Self, DatabaseError> {
        let tree = SledTree::open(path, TREE)?;
        let log_id = |key| {
            Ok::<_, DatabaseError>(read::<v1::LogId>(&tree, key)?.as_ref().map(types::log_id_from_wire))
        };
        let purged = log_id(PURGED)?;
        let positions = LogPositions {
            vote: types::vote_from_wire(read::<v1::Vote>(&tree, VOTE)?.as_ref()).ok(),
            purged,
            last: verify(&tree, &cipher, purged, end_of_whole_entries(&tree, &cipher)?)?,
            committed: log_id(COMMITTED)?,
            truncations: log_id(TRUNCATIONS)?.map_or(0, |count| count.index),
        };
        Ok(Self { positions, tree, cipher })
    }

    /// The first entries of a range, up to about [`BATCH_BYTES`].
    pub(crate) fn read(&self, indexes: Range<u64>) -> Result<Vec<Entry>, DatabaseError> {
        read_entries(&self.tree, &self.cipher, indexes.start, indexes.end)
    }
}

pub(super) fn entry_key(index: u64) -> Vec<u8> {
    [b"e".as_slice(), &index.to_be_bytes()].concat()
}

fn sled_error(source: sled::Error) -> DatabaseError {
    DatabaseError::Sled { what: "read the log".into(), source }
}

fn read<M: Message + Default>(tree: &Tree, key: &[u8]) -> Result<Option<M>, DatabaseError> {
    let what = || format!("the log's {}", String::from_utf8_lossy(key));
    let Some(record) = tree.get(key).map_err(sled_error)? else { return Ok(None) };
    let body = database::unseal(&record, &what)?;
    M::decode(body).map(Some).map_err(|_| DatabaseError::Checksum { what: what() })
}

fn index_from_key(key: &IVec) -> u64 {
    u64::from_be_bytes(key[1..9].try_into().expect("an entry's key has eight bytes of index"))
}

/// Reads entries from disk until the size limit is reached. Returns at least one entry if there is
/// one.
fn read_entries(tree: &Tree, cipher: &RecordCipher, from: u64, to: u64) -> Result<Vec<Entry>, DatabaseError> {
    let mut entries = Vec::new();
    let mut encoded = Vec::new();
    let mut chunk = 0;
    let mut total_bytes = 0;
    for pair in tree.range(entry_key(from)..entry_range_end(to)) {
        let (key, record) = pair.map_err(sled_error)?;
        let index = index_from_key(&key);
        let what = || format!("entry {index} of the log");
        let (count, part) = database::unseal_chunk(cipher, &key, &record, &what)?;
        if key[..] != database::chunk_key(&entry_key(index), chunk) {
            return Err(DatabaseError::Missing {
                what: format!("chunk {chunk} of an entry of the log is lost"),
            });
        }
        encoded.extend_from_slice(&part);
        chunk += 1;
        if chunk < count {
            continue;
        }
        let wire =
            v1::Entry::decode(encoded.as_slice()).map_err(|_| DatabaseError::Checksum { what: what() })?;
        total_bytes += encoded.len();
        entries.push(types::entry_from_wire(wire).map_err(|_| DatabaseError::Checksum { what: what() })?);
        encoded = Vec::new();
        chunk = 0;
        if total_bytes > BATCH_BYTES {
            return Ok(entries);
        }
    }
    if chunk > 0 {
        return Err(DatabaseError::Missing {
            what: format!("chunk {chunk} of the last entry of the log is lost"),
        });
    }
    Ok(entries)
}

fn entry_range_end(to: u64) -> Vec<u8> {
    if to == u64::MAX { b"f".to_vec() } else { entry_key(to) }
}

/// The index of the last entry if that lacks chunks. It was not acknowledged.
fn end_of_whole_entries(tree: &Tree, cipher: &RecordCipher) -> Result<u64, DatabaseError> {
    let last = tree.range(entry_key(0)..entry_range_end(u64::MAX)).next_back();
    let Some((key, record)) = last.transpose().map_err(sled_error)? else { return Ok(u64::MAX) };
    let index = index_from_key(&key);
    let (count, _) = database::unseal_chunk(cipher, &key, &record, &|| format!("entry {index} of the log"))?;
    let is_whole = key[..] == database::chunk_key(&entry_key(index), count.saturating_sub(1));
    Ok(if is_whole { u64::MAX } else { index })
}

/// Reads the whole log. Checks every checksum, and that no entry is missing after the purged ones.
/// Returns the id of the last entry.
fn verify(
    tree: &Tree,
    cipher: &RecordCipher,
    purged: Option<LogId>,
    end: u64,
) -> Result<Option<LogId>, DatabaseError> {
    let mut last = purged;
    loop {
        let next = last.map_or(0, |last| last.index + 1);
        let entries = read_entries(tree, cipher, next, end.max(next))?;
        if entries.is_empty() {
            return Ok(last);
        }
        for (entry, expected) in entries.iter().zip(next..) {
            let found = entry.log_id.index;
            if found != expected || last > Some(entry.log_id) {
                return Err(DatabaseError::Missing {
                    what: format!("entry {expected} of the log is missing, found entry {found}"),
                });
            }
            last = Some(entry.log_id);
        }
    }
}
