//! Encodes a state as snapshot frames. Encoding is lazy: it works on an O(1) clone and holds one chunk
//! of bytes at a time.

use std::collections::HashMap;

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message;
use smol_str::SmolStr;

use super::wire::{self, Record};
use super::{FORMAT, FRAME_HEADER_BYTES, MAGIC, object};
use crate::event_ring::Event;
use crate::{Key, ObjectEntry, ProposalId, State};

impl State {
    /// Encodes this state as chunks of about `chunk_bytes`. A chunk with a large object is larger.
    /// Encodes lazily, one chunk at a time.
    pub fn into_snapshot(self, chunk_bytes: usize) -> impl Iterator<Item = Bytes> + Send {
        SnapshotRecords::new(self).into_chunks(chunk_bytes)
    }

    /// Like [`State::into_snapshot`], with the head apart, so that [attachments](encode_attachment) can follow it.
    pub fn into_split_snapshot(self, chunk_bytes: usize) -> (Bytes, impl Iterator<Item = Bytes> + Send) {
        let mut records = SnapshotRecords::new(self);
        (records.next_chunk(1).unwrap_or_default(), records.into_chunks(chunk_bytes))
    }
}

/// Adds the frame of bytes that travel in a snapshot and are no part of the state.
pub fn encode_attachment(chunk: &mut BytesMut, attachment: Bytes) {
    put_frame(chunk, Record::Ring(wire::Ring { attachment: Some(attachment), ..wire::Ring::default() }));
}

pub(super) fn put_frame(chunk: &mut BytesMut, record: Record) {
    let frame = wire::Frame { record: Some(record) };
    let length = frame.encoded_len();
    chunk.reserve(FRAME_HEADER_BYTES + length);
    chunk.put_u32(u32::try_from(length).expect("a record is bounded like a transaction"));
    let checksum_at = chunk.len();
    chunk.put_u32(0);
    frame.encode(chunk).expect("the buffer grows");
    let checksum = crc32fast::hash(&chunk[checksum_at + 4..]);
    chunk[checksum_at..checksum_at + 4].copy_from_slice(&checksum.to_be_bytes());
}

/// Iterates over the records of a snapshot.
struct SnapshotRecords {
    state: State,
    stage: NextRecord,
    /// The last value of each key that was sent with an event.
    sent: HashMap<Key, Bytes>,
    objects: u64,
    events: u64,
}

enum NextRecord {
    Head,
    Ring(Option<SmolStr>),
    Event(SmolStr, usize),
    Object(Option<Key>),
    Done,
}

impl SnapshotRecords {
    fn new(state: State) -> Self {
        Self { state, stage: NextRecord::Head, sent: HashMap::new(), objects: 0, events: 0 }
    }

    fn into_chunks(mut self, chunk_bytes: usize) -> impl Iterator<Item = Bytes> + Send {
        std::iter::from_fn(move || self.next_chunk(chunk_bytes))
    }

    fn next_chunk(&mut self, chunk_bytes: usize) -> Option<Bytes> {
        let mut chunk = BytesMut::new();
        while chunk.len() < chunk_bytes {
            let Some(record) = self.next() else { break };
            put_frame(&mut chunk, record);
        }
        (!chunk.is_empty()).then(|| chunk.freeze())
    }

    fn next(&mut self) -> Option<Record> {
        loop {
            match std::mem::replace(&mut self.stage, NextRecord::Done) {
                NextRecord::Head => {
                    self.stage = NextRecord::Ring(None);
                    return Some(Record::Head(self.head()));
                }
                NextRecord::Ring(after) => match self.ring_after(after.as_ref()) {
                    Some((resource, floor)) => {
                        let record = wire::Ring { resource: resource.to_string(), floor, attachment: None };
                        self.stage = NextRecord::Event(resource, 0);
                        return Some(Record::Ring(record));
                    }
                    None => self.stage = NextRecord::Object(None),
                },
                NextRecord::Event(resource, index) => match self.event_at(&resource, index) {
                    Some(event) => {
                        self.stage = NextRecord::Event(resource, index + 1);
                        return Some(Record::Event(self.event(event)));
                    }
                    None => self.stage = NextRecord::Ring(Some(resource)),
                },
                NextRecord::Object(after) => match self.object_after(after.as_ref()) {
                    Some((key, entry)) => {
                        let record = self.object(&key, &entry);
                        self.stage = NextRecord::Object(Some(key));
                        return Some(Record::Object(record));
                    }
                    None => {
                        return Some(Record::End(wire::End { objects: self.objects, events: self.events }));
                    }
                },
                NextRecord::Done => return None,
            }
        }
    }

    fn head(&self) -> wire::Head {
        let State { revision, hash, floor, .. } = self.state;
        wire::Head { magic: MAGIC, format: FORMAT, revision, hash, floor }
    }

    fn ring_after(&self, after: Option<&SmolStr>) -> Option<(SmolStr, u64)> {
        let mut rings = match after {
            Some(after) => self.state.rings.range::<_, SmolStr>(after.clone()..),
            None => self.state.rings.range::<_, SmolStr>(..),
        };
        let next = rings.find(|(resource, _)| Some(*resource) != after)?;
        Some((next.0.clone(), next.1.floor))
    }

    fn event_at(&self, resource: &SmolStr, index: usize) -> Option<Event> {
        self.state.rings.get(resource)?.events.get(index).cloned()
    }

    fn event(&mut self, event: Event) -> wire::Event {
        self.events += 1;
        let known = self.sent.insert(event.key.clone(), event.value.clone());
        let must_send = |bytes: &Bytes| Some(bytes) != known.as_ref();
        wire::Event {
            kind: event.kind as u32,
            namespace: event.key.namespace.to_string(),
            name: event.key.name.to_string(),
            revision: event.revision,
            value: must_send(&event.value).then_some(event.value),
            previous: must_send(&event.previous).then_some(event.previous),
            previous_revision: event.previous_revision,
            proposal: ProposalId::to_wire(event.proposal),
        }
    }

    fn object_after(&self, after: Option<&Key>) -> Option<(Key, ObjectEntry)> {
        let Some(after) = after else {
            return self.state.objects().next().map(|(key, entry)| (key, entry.clone()));
        };
        let position = Some((&*after.namespace, &*after.name));
        if let Some((namespace, name, entry)) = self.state.list_after(&after.resource, None, position).next()
        {
            let key = Key { namespace: namespace.clone(), name: name.clone(), ..after.clone() };
            return Some((key, entry.clone()));
        }
        let mut later = self.state.objects.range::<_, SmolStr>(after.resource.clone()..);
        let (resource, objects) = later.find(|(resource, _)| **resource != after.resource)?;
        let ((namespace, name), entry) = objects.get_min()?;
        let key = Key { resource: resource.clone(), namespace: namespace.clone(), name: name.clone() };
        Some((key, entry.clone()))
    }

    fn object(&mut self, key: &Key, entry: &ObjectEntry) -> wire::Object {
        self.objects += 1;
        let shared = self.sent.get(key) == Some(&entry.value);
        object(key, entry, (!shared).then(|| entry.value.clone()))
    }
}
