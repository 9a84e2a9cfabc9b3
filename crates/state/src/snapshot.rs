//! Encodes a whole state as a snapshot for a member that lags, and single objects for the disk.
//!
//! A snapshot is a sequence of frames, `[length u32, crc32 u32, body]`. Each body is one protobuf
//! record: the head (magic, format, revision, hash), every event ring with its events, every object,
//! and an end record with their counts. The rings are included so that watches on the receiving member
//! continue. A value that an event shares with the next event or with its object is sent once.

mod reader;
#[cfg(test)]
mod tests;
mod wire;
mod writer;

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;

pub use self::reader::SnapshotReader;
use crate::apply::fingerprint;
use crate::{Entry, Key, State};

const MAGIC: u32 = 0x5842_4543;
/// The newest snapshot format that this binary reads and writes.
const FORMAT: u32 = 1;
/// The largest frame, in bytes. Larger than any transaction.
const MAX_FRAME_BYTES: usize = 64 << 20;
const FRAME_HEADER_BYTES: usize = 8;

/// Why a snapshot cannot be decoded.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// A record is not valid protobuf.
    #[error("a damaged snapshot record: {0}")]
    Damaged(#[from] prost::DecodeError),
    /// A frame does not match its checksum.
    #[error("a snapshot record fails its checksum")]
    Checksum,
    /// The records contradict each other.
    #[error("a damaged snapshot: {0}")]
    Malformed(&'static str),
    /// Written by a newer binary.
    #[error("snapshot format {found} is newer than this binary's {FORMAT}: upgrade this master")]
    Newer {
        /// The format found.
        found: u32,
    },
    /// Records are missing or duplicated.
    #[error("the snapshot's hash is {found:016x}, expected {expected:016x}: records are missing")]
    Hash {
        /// The hash in the snapshot's head.
        expected: u64,
        /// The hash of the decoded objects.
        found: u64,
    },
}

/// Encodes an object for the disk.
#[must_use]
pub fn encode_object(key: &Key, entry: &Entry) -> Bytes {
    object(key, entry, Some(entry.value.clone())).encode_to_vec().into()
}

fn object(key: &Key, entry: &Entry, value: Option<Bytes>) -> wire::Object {
    wire::Object {
        resource: key.resource.to_string(),
        namespace: key.namespace.to_string(),
        name: key.name.to_string(),
        value,
        revision: entry.revision,
    }
}

/// Builds a state from objects on disk.
#[derive(Default)]
pub struct StateBuilder(State);

impl StateBuilder {
    /// Adds an encoded object.
    ///
    /// # Errors
    /// If the record is invalid.
    pub fn add(&mut self, record: Bytes) -> Result<(), SnapshotError> {
        let record = wire::Object::decode(record)?;
        let value = record.value.ok_or(SnapshotError::Malformed("an object without a value"))?;
        let key = Key::new(&record.resource, &record.namespace, &record.name);
        self.0.restore(key, Entry { value, revision: record.revision });
        Ok(())
    }

    /// Returns the state at a revision. Watches from earlier revisions must list again.
    ///
    /// # Errors
    /// If the objects do not match the hash.
    pub fn finish(mut self, revision: u64, hash: u64) -> Result<State, SnapshotError> {
        self.0.revision = revision;
        self.0.floor = revision;
        self.0.with_verified_hash(hash)
    }
}

impl State {
    /// All objects with their keys, in order.
    pub fn objects(&self) -> impl Iterator<Item = (Key, &Entry)> {
        self.objects.iter().flat_map(|(resource, objects)| {
            objects.iter().map(move |((namespace, name), entry)| {
                let key =
                    Key { resource: Arc::clone(resource), namespace: namespace.clone(), name: name.clone() };
                (key, entry)
            })
        })
    }

    fn restore(&mut self, key: Key, entry: Entry) {
        self.hash = self.hash.wrapping_add(fingerprint(&key, &entry));
        self.objects.entry(key.resource).or_default().insert((key.namespace, key.name), entry);
    }

    fn with_verified_hash(self, expected: u64) -> Result<Self, SnapshotError> {
        if self.hash == expected {
            return Ok(self);
        }
        Err(SnapshotError::Hash { expected, found: self.hash })
    }
}
