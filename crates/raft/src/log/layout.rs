//! Keys and records of the database `log/`.
//!
//! | key | value |
//! |---|---|
//! | `e` + index + chunk number | an entry, split into chunks |
//! | `mvote`, `mpurged`, `mcommitted`, `mtruncations` | one sealed record each |

use prost::Message;
use sled::{IVec, Tree};
use xebec_rpc::raft::v1;

use crate::disk::database::{self, DatabaseError};
use crate::disk::record_cipher::RecordCipher;
use crate::types::{self, Entry};

pub(crate) const VOTE: &[u8] = b"mvote";
pub(crate) const PURGED: &[u8] = b"mpurged";
pub(crate) const COMMITTED: &[u8] = b"mcommitted";
/// How often the log was truncated: a [`v1::LogId`] of which only the index is used.
pub(crate) const TRUNCATIONS: &[u8] = b"mtruncations";
/// The limit for the entries of one read, in bytes, so that messages stay bounded.
pub(crate) const READ_BYTES: usize = 2 << 20;

pub(crate) fn entry_key(index: u64) -> Vec<u8> {
    [b"e".as_slice(), &index.to_be_bytes()].concat()
}

pub(crate) fn sled_error(source: sled::Error) -> DatabaseError {
    DatabaseError::Sled { what: "read the log".into(), source }
}

pub(crate) fn read<M: Message + Default>(tree: &Tree, key: &[u8]) -> Result<Option<M>, DatabaseError> {
    let what = || format!("the log's {}", String::from_utf8_lossy(key));
    let Some(record) = tree.get(key).map_err(sled_error)? else { return Ok(None) };
    let body = database::unseal(&record, &what)?;
    M::decode(body).map(Some).map_err(|_| DatabaseError::Checksum { what: what() })
}

pub(crate) fn index_from_key(key: &IVec) -> u64 {
    u64::from_be_bytes(key[1..9].try_into().expect("an entry's key has eight bytes of index"))
}

/// Reads entries from disk until the size limit is reached. Returns at least one entry if there is
/// one.
pub(crate) fn read_entries(
    tree: &Tree,
    cipher: &RecordCipher,
    from: u64,
    to: u64,
) -> Result<Vec<Entry>, DatabaseError> {
    let mut entries = Vec::new();
    let (mut encoded, mut chunk, mut total_bytes) = (Vec::new(), 0, 0);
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
        (encoded, chunk) = (Vec::new(), 0);
        if total_bytes > READ_BYTES {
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

pub(crate) fn entry_range_end(to: u64) -> Vec<u8> {
    if to == u64::MAX { b"f".to_vec() } else { entry_key(to) }
}
