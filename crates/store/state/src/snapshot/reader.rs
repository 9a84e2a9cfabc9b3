//! Decodes a snapshot from its chunks, and verifies it.

use std::collections::HashMap;

use bytes::{Buf, Bytes, BytesMut};
use prost::Message;
use smol_str::SmolStr;

use super::wire::{self, Record};
use super::{FORMAT, FRAME_HEADER_BYTES, MAGIC, MAX_FRAME_BYTES, SnapshotError};
use crate::event_records::decode_event_kind;
use crate::event_ring::{Event, EventRing};
use crate::{Key, ObjectEntry, ProposalId, State};

/// Decodes a snapshot from chunks of any size.
#[derive(Default)]
pub struct SnapshotReader {
    buffer: BytesMut,
    state: State,
    head: Option<wire::Head>,
    end: Option<wire::End>,
    /// The resource of the events that follow.
    ring: Option<SmolStr>,
    received: HashMap<Key, Bytes>,
    objects: u64,
    events: u64,
    /// The highest revision of an object or an event so far.
    newest_revision: u64,
    /// The attachments so far.
    pub attachments: Vec<Bytes>,
}

impl SnapshotReader {
    /// Decodes the next chunk.
    ///
    /// # Errors
    /// [`SnapshotError`] on the first invalid record. The reader cannot be used afterwards.
    pub fn add(&mut self, chunk: &[u8]) -> Result<(), SnapshotError> {
        self.buffer.extend_from_slice(chunk);
        while let Some(body) = self.next_body()? {
            let record = wire::Frame::decode(body)?.record;
            self.read_record(record.ok_or(SnapshotError::Malformed("unknown record type"))?)?;
        }
        Ok(())
    }

    /// Returns the state after the last chunk.
    ///
    /// # Errors
    /// If the end is missing, or the objects do not match the hash.
    pub fn finish(mut self) -> Result<State, SnapshotError> {
        let head = self.head.ok_or(SnapshotError::Malformed("missing head record"))?;
        let end = self.end.ok_or(SnapshotError::Malformed("missing end record"))?;
        if (end.objects, end.events) != (self.objects, self.events) {
            return Err(SnapshotError::Malformed("records are missing"));
        }
        if self.newest_revision > head.revision {
            return Err(SnapshotError::Malformed("a record is newer than the state"));
        }
        self.state.revision = head.revision;
        self.state.floor = head.floor;
        self.state.with_verified_hash(head.hash)
    }

    fn next_body(&mut self) -> Result<Option<Bytes>, SnapshotError> {
        if self.end.is_some() && !self.buffer.is_empty() {
            return Err(SnapshotError::Malformed("trailing bytes after the end record"));
        }
        if self.buffer.len() < FRAME_HEADER_BYTES {
            return Ok(None);
        }
        let mut head = &self.buffer[..FRAME_HEADER_BYTES];
        let length = head.get_u32() as usize;
        let checksum = head.get_u32();
        if length > MAX_FRAME_BYTES {
            return Err(SnapshotError::Malformed("a record is too large"));
        }
        if self.buffer.len() < FRAME_HEADER_BYTES + length {
            return Ok(None);
        }
        self.buffer.advance(FRAME_HEADER_BYTES);
        // Copy the record. A slice would keep the whole chunk in memory as long as one object.
        let body = Bytes::copy_from_slice(&self.buffer[..length]);
        self.buffer.advance(length);
        if crc32fast::hash(&body) != checksum {
            return Err(SnapshotError::Checksum);
        }
        Ok(Some(body))
    }

    fn read_record(&mut self, record: Record) -> Result<(), SnapshotError> {
        match (record, self.head.is_some()) {
            (Record::Head(head), false) => self.read_head(head),
            (Record::Head(_), true) => Err(SnapshotError::Malformed("duplicate head record")),
            (_, false) => Err(SnapshotError::Malformed("the first record is not the head")),
            (Record::Ring(wire::Ring { attachment: Some(bytes), .. }), true) => {
                self.attachments.push(bytes);
                Ok(())
            }
            (Record::Ring(ring), true) => {
                let resource: SmolStr = ring.resource.into();
                self.ring = Some(resource.clone());
                self.state.rings.insert(resource, EventRing { floor: ring.floor, ..EventRing::default() });
                Ok(())
            }
            (Record::Event(event), true) => self.read_event(event),
            (Record::Object(object), true) => self.read_object(object),
            (Record::End(end), true) => {
                self.end = Some(end);
                Ok(())
            }
        }
    }

    fn read_head(&mut self, head: wire::Head) -> Result<(), SnapshotError> {
        if head.magic != MAGIC {
            return Err(SnapshotError::Malformed("wrong magic number"));
        }
        if head.format > FORMAT {
            return Err(SnapshotError::Newer { found: head.format });
        }
        self.head = Some(head);
        Ok(())
    }

    fn read_event(&mut self, event: wire::Event) -> Result<(), SnapshotError> {
        self.events += 1;
        let resource = self.ring.clone().ok_or(SnapshotError::Malformed("an event without a ring"))?;
        let ring =
            self.state.rings.get_mut(&resource).ok_or(SnapshotError::Malformed("an event without a ring"))?;
        if ring.last_revision() >= Some(event.revision) {
            return Err(SnapshotError::Malformed("events are out of order"));
        }
        self.newest_revision = self.newest_revision.max(event.revision);
        let kind = decode_event_kind(event.kind)?;
        let key = Key { resource, namespace: event.namespace.into(), name: event.name.into() };
        let known = self.received.get(&key);
        let unknown = SnapshotError::Malformed("an event shares a value that was not sent");
        let (Some(value), Some(previous)) =
            (event.value.or_else(|| known.cloned()), event.previous.or_else(|| known.cloned()))
        else {
            return Err(unknown);
        };
        // Both values of a deletion share their memory.
        let value = if value == previous { previous.clone() } else { value };
        self.received.insert(key.clone(), value.clone());
        let revision = event.revision;
        let previous_revision = event.previous_revision;
        let proposal = ProposalId::from_wire(event.proposal);
        ring.push(Event { kind, key, revision, value, previous, previous_revision, proposal });
        Ok(())
    }

    fn read_object(&mut self, object: wire::Object) -> Result<(), SnapshotError> {
        self.objects += 1;
        self.newest_revision = self.newest_revision.max(object.revision);
        let key = Key::new(&object.resource, &object.namespace, &object.name);
        let value = object.value.or_else(|| self.received.get(&key).cloned());
        let value = value.ok_or(SnapshotError::Malformed("an object shares a value that was not sent"))?;
        self.state.restore(key, ObjectEntry { value, revision: object.revision });
        Ok(())
    }
}
