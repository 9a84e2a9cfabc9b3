//! Encodes a whole state as a snapshot for a member that lags, and single objects for the disk.
//!
//! A snapshot is a sequence of frames, `[length u32, crc32 u32, body]`. Each body is one protobuf
//! record: the head (magic, format, revision, hash), every event ring with its events, every object,
//! and an end record with their counts. The rings are included so that watches on the receiving member
//! continue. A value that an event shares with the next event or with its object is sent once.

mod reader;
mod wire;
mod writer;

use bytes::Bytes;
use prost::Message;

pub use self::reader::SnapshotReader;
pub use self::writer::encode_attachment;
use crate::apply::fingerprint;
use crate::{Key, ObjectEntry, State};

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
    #[error("invalid snapshot record: {0}")]
    Damaged(#[from] prost::DecodeError),
    /// A frame does not match its checksum.
    #[error("a snapshot record fails its checksum")]
    Checksum,
    /// The records contradict each other.
    #[error("invalid snapshot: {0}")]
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
pub fn encode_object(key: &Key, entry: &ObjectEntry) -> Bytes {
    object(key, entry, Some(entry.value.clone())).encode_to_vec().into()
}

fn object(key: &Key, entry: &ObjectEntry, value: Option<Bytes>) -> wire::Object {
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
    /// Adds an encoded object, or replaces its earlier version.
    ///
    /// # Errors
    /// If the record is invalid.
    pub fn add(&mut self, record: Bytes) -> Result<(), SnapshotError> {
        let record = wire::Object::decode(record)?;
        let value = record.value.ok_or(SnapshotError::Malformed("an object without a value"))?;
        let key = Key::new(&record.resource, &record.namespace, &record.name);
        self.0.restore(key, ObjectEntry { value, revision: record.revision });
        Ok(())
    }

    /// Removes an object, if it was added.
    pub fn remove(&mut self, key: &Key) {
        let old = self.0.remove_entry(key);
        self.0.hash = self.0.hash.wrapping_sub(old.map_or(0, |old| fingerprint(key, &old)));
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
    pub fn objects(&self) -> impl Iterator<Item = (Key, &ObjectEntry)> {
        self.objects.iter().flat_map(|(resource, objects)| {
            objects.iter().map(move |((namespace, name), entry)| {
                let key =
                    Key { resource: resource.clone(), namespace: namespace.clone(), name: name.clone() };
                (key, entry)
            })
        })
    }

    pub(crate) fn restore(&mut self, key: Key, entry: ObjectEntry) {
        self.hash = self.hash.wrapping_add(fingerprint(&key, &entry));
        let old = self.insert_entry(&key, entry);
        self.hash = self.hash.wrapping_sub(old.map_or(0, |old| fingerprint(&key, &old)));
    }

    fn with_verified_hash(self, expected: u64) -> Result<Self, SnapshotError> {
        if self.hash == expected {
            return Ok(self);
        }
        Err(SnapshotError::Hash { expected, found: self.hash })
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;

    use super::{SnapshotError, SnapshotReader, StateBuilder, encode_object};
    use crate::tests::{put, replica, transactions};
    use crate::{Compacted, Key, State};

    fn encode_snapshot(state: &State) -> Vec<u8> {
        state.clone().into_snapshot(1 << 20).flatten().collect()
    }

    fn read(bytes: &[u8], chunk: usize) -> Result<State, SnapshotError> {
        let mut reader = SnapshotReader::default();
        for chunk in bytes.chunks(chunk) {
            reader.add(chunk)?;
        }
        reader.finish()
    }

    proptest! {
        #[test]
        fn snapshot_round_trips_with_any_chunk_size(
            history in transactions(), write_size in 1..5_000_usize, read_size in 1..5_000_usize,
        ) {
            let state = replica(&history);
            let chunks: Vec<Bytes> = state.clone().into_snapshot(write_size).collect();
            let restored = read(&chunks.concat(), read_size).expect("valid");
            // The debug output covers objects, revisions, rings, floors and the hash.
            prop_assert_eq!(format!("{restored:?}"), format!("{state:?}"));
        }

        #[test]
        fn replica_from_a_snapshot_stays_identical(
            before in transactions(), after in transactions(),
        ) {
            let mut kept = replica(&before);
            let mut installed = read(&encode_snapshot(&kept), 999).expect("valid");
            for (transaction, term) in &after {
                let replies = (kept.apply(transaction, *term), installed.apply(transaction, *term));
                prop_assert_eq!(replies.0, replies.1);
            }
            prop_assert_eq!(format!("{installed:?}"), format!("{kept:?}"));
        }

        #[test]
        fn flipped_bit_is_detected(history in transactions(), at in any::<prop::sample::Index>(), bit in 0..8) {
            let mut bytes = encode_snapshot(&replica(&history));
            let at = at.index(bytes.len());
            bytes[at] ^= 1_u8 << bit;
            prop_assert!(read(&bytes, 4_096).is_err());
        }

        #[test]
        fn truncated_snapshot_is_refused(history in transactions(), at in any::<prop::sample::Index>()) {
            let bytes = encode_snapshot(&replica(&history));
            prop_assert!(read(&bytes[..at.index(bytes.len())], 4_096).is_err());
        }

        #[test]
        fn hash_does_not_depend_on_the_history(history in transactions()) {
            let state = replica(&history);
            let mut builder = StateBuilder::default();
            let records: Vec<Bytes> = state.objects().map(|(key, entry)| encode_object(&key, entry)).collect();
            for record in records.into_iter().rev() {
                builder.add(record).expect("a record");
            }
            let rebuilt = builder.finish(state.revision(), state.hash()).expect("the same hash");
            prop_assert!(rebuilt.objects().eq(state.objects()));
        }
    }

    #[test]
    fn values_are_sent_once_and_shared_again() {
        let mut state = State::default();
        for round in 0..10_u8 {
            put(&mut state, "big", vec![round; 100_000].into());
        }
        let bytes = encode_snapshot(&state);
        // Ten values, although each is an event's value, the next one's previous, and the
        // last one is the object.
        assert!((1_000_000..1_010_000).contains(&bytes.len()), "{}", bytes.len());
        let restored = read(&bytes, 1 << 20).expect("valid");
        let events = restored.events_after("pods", 0).expect("events are retained");
        let last = restored.get(&Key::new("pods", "default", "big")).expect("exists");
        assert_eq!(events[9].value.as_ptr(), last.value.as_ptr());
        assert_eq!(events[8].value.as_ptr(), events[9].previous.as_ptr());
    }

    #[test]
    fn watch_resumes_after_a_snapshot() {
        let mut state = State::default();
        put(&mut state, "a", "1".into());
        let seen = state.revision();
        put(&mut state, "b", "2".into());
        let installed = read(&encode_snapshot(&state), 64).expect("valid");
        let names: Vec<String> = installed
            .events_after("pods", seen)
            .expect("still in the ring")
            .iter()
            .map(|event| event.key.name.to_string())
            .collect();
        assert_eq!(names, ["b"]);
    }

    #[test]
    fn state_without_events_reports_older_revisions_as_compacted() {
        let mut state = State::default();
        put(&mut state, "a", "1".into());
        let mut builder = StateBuilder::default();
        for (key, entry) in state.objects() {
            builder.add(encode_object(&key, entry)).expect("a record");
        }
        let loaded = builder.finish(state.revision(), state.hash()).expect("valid");
        assert_eq!(loaded.events_after("pods", 0), Err(Compacted { floor: 1 }));
        assert_eq!(loaded.events_after("pods", 1), Ok(Vec::new()));
    }

    #[test]
    fn non_snapshots_are_refused() {
        let newer = {
            let mut chunk = bytes::BytesMut::new();
            let head = super::wire::Head { magic: super::MAGIC, format: 9, ..Default::default() };
            super::writer::put_frame(&mut chunk, super::wire::Record::Head(head));
            chunk
        };
        let short = encode_snapshot(&State::default());
        let twice = [short.clone(), short].concat();
        let errors: Vec<String> = [b"".as_slice(), &newer, &[0xff; 64], &twice]
            .iter()
            .map(|bytes| read(bytes, 10).expect_err("invalid snapshot").to_string())
            .collect();
        expect_test::expect![[r#"
            [
                "invalid snapshot: missing head record",
                "snapshot format 9 is newer than this binary's 1: upgrade this master",
                "invalid snapshot: a record is too large",
                "invalid snapshot: trailing bytes after the end record",
            ]
        "#]]
        .assert_debug_eq(&errors);
    }

    #[test]
    fn revisions_that_later_changes_would_repeat_are_refused() {
        let mut state = State::default();
        let operations =
            ["a", "b"].map(|name| crate::Operation::Put(Key::new("pods", "", name), "{}".into()));
        state.apply(&crate::Transaction { operations: operations.into(), ..Default::default() }, 1);
        let refusal = |state: &State| read(&encode_snapshot(state), 64).expect_err("refused").to_string();
        let set_back = State { revision: 1, ..state.clone() };
        assert_eq!(refusal(&set_back), "invalid snapshot: a record is newer than the state");
        state.rings.get_mut("pods").expect("a ring").events.swap(0, 1);
        assert_eq!(refusal(&state), "invalid snapshot: events are out of order");
    }
}
