//! A checkpoint: the objects and events that have changed since the checkpoint before it.
//!
//! It is a sequence of records, each `[length u32, protobuf]`. Replaying all checkpoints in order gives the state.
//! The events are there so that watches continue after a restart.

use std::collections::BTreeMap;
use std::io::{self, BufRead, Write};

use bytes::Bytes;
use prost::{Message, Oneof};
use smol_str::SmolStr;
use xebec_state::{
    Key, ObjectEntry, RingExtent, SnapshotError, State, StateBuilder, StoredRing, encode_object,
};

/// Larger than any transaction.
const MAX_RECORD_BYTES: u32 = 64 << 20;

/// Field numbers never change.
#[derive(Clone, PartialEq, Oneof)]
enum CheckpointRecord {
    #[prost(bytes = "bytes", tag = "1")]
    Object(Bytes),
    #[prost(message, tag = "2")]
    Deletion(DeletedKey),
    #[prost(message, tag = "3")]
    Events(RingUpdate),
}

#[derive(Clone, PartialEq, Message)]
struct RecordFrame {
    #[prost(oneof = "CheckpointRecord", tags = "1, 2, 3")]
    record: Option<CheckpointRecord>,
}

#[derive(Clone, PartialEq, Message)]
struct DeletedKey {
    #[prost(string, tag = "1")]
    resource: String,
    #[prost(string, tag = "2")]
    namespace: String,
    #[prost(string, tag = "3")]
    name: String,
}

/// The new events of a resource, and which events its ring holds with them.
#[derive(Clone, PartialEq, Message)]
struct RingUpdate {
    #[prost(string, tag = "1")]
    resource: String,
    #[prost(message, required, tag = "2")]
    extent: RingExtent,
    /// Copies, since a slice would keep the whole update in memory.
    #[prost(bytes = "vec", repeated, tag = "3")]
    events: Vec<Vec<u8>>,
}

/// Writes the changes of a state after a revision. An object without an entry is deleted. Returns the length.
pub(super) fn write<'a>(
    out: &mut impl Write,
    state: &State,
    after: u64,
    objects: impl Iterator<Item = (Key, Option<&'a ObjectEntry>)>,
) -> io::Result<u64> {
    let objects = objects.map(|(key, entry)| match entry {
        Some(entry) => CheckpointRecord::Object(encode_object(&key, entry)),
        None => {
            let [resource, namespace, name] =
                [key.resource, key.namespace, key.name].map(|part| part.to_string());
            CheckpointRecord::Deletion(DeletedKey { resource, namespace, name })
        }
    });
    let rings = state.ring_extents().filter(|(_, extent)| extent.last > after).map(|(resource, extent)| {
        let events = state.event_records(resource, after).map(|(_, event)| event.into()).collect();
        CheckpointRecord::Events(RingUpdate { resource: resource.to_string(), extent, events })
    });
    let mut frame = Vec::new();
    let mut bytes = 0;
    for record in objects.chain(rings) {
        frame.clear();
        frame.extend(u32::try_from(record.encoded_len()).map_err(io::Error::other)?.to_be_bytes());
        record.encode(&mut frame);
        out.write_all(&frame)?;
        bytes += frame.len() as u64;
    }
    Ok(bytes)
}

/// A state that is being read from disk.
#[derive(Default)]
pub(super) struct StateReplay {
    pub(super) objects: StateBuilder,
    pub(super) rings: BTreeMap<SmolStr, StoredRing>,
    /// Some events were unreadable, so a watch would miss them.
    pub(super) has_lost_events: bool,
}

impl StateReplay {
    /// Applies all checkpoints of a stream.
    pub(super) fn read(&mut self, mut stream: impl BufRead) -> io::Result<()> {
        while !stream.fill_buf()?.is_empty() {
            match read_record(&mut stream)? {
                CheckpointRecord::Object(object) => self.objects.add(object).map_err(io::Error::other)?,
                CheckpointRecord::Deletion(key) => {
                    self.objects.remove(&Key::new(&key.resource, &key.namespace, &key.name))
                }
                CheckpointRecord::Events(update) => self.update_ring(update),
            }
        }
        Ok(())
    }

    fn update_ring(&mut self, RingUpdate { resource, extent, events }: RingUpdate) {
        let resource = SmolStr::from(resource);
        let mut records = self.rings.remove(&resource).map(|ring| ring.records).unwrap_or_default();
        records.extend(events.into_iter().map(Bytes::from));
        records.drain(..records.len().saturating_sub(extent.events as usize));
        self.rings.insert(resource.clone(), StoredRing { resource, extent, records });
    }

    /// The state, if its objects have this hash. Events that do not fit are no error: watches must list again.
    pub(super) fn finish(
        self,
        revision: u64,
        hash: u64,
        events_floor: Option<u64>,
    ) -> Result<State, SnapshotError> {
        let state = self.objects.finish(revision, hash)?;
        let Some(floor) = events_floor else { return Ok(state) };
        // An earlier start has discarded the others.
        let rings = self.rings.into_values().filter(|ring| ring.extent.last > floor);
        let restored = if self.has_lost_events {
            Err(SnapshotError::Checksum)
        } else {
            state.clone().with_events(floor, rings)
        };
        Ok(restored.unwrap_or_else(|error| {
            tracing::warn!(%error, "discarding inconsistent stored events; existing watches must list again");
            state
        }))
    }
}

fn read_record(stream: &mut impl BufRead) -> io::Result<CheckpointRecord> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length);
    if length > MAX_RECORD_BYTES {
        return Err(io::Error::other("a record is too large"));
    }
    let mut frame = vec![0; length as usize];
    stream.read_exact(&mut frame)?;
    RecordFrame::decode(Bytes::from(frame))?.record.ok_or_else(|| io::Error::other("unknown record type"))
}
