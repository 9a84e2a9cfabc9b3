//! The latest events of one resource, bounded by bytes. A reader holds only a revision, and must list
//! again once the ring has dropped events that it has not read.

use bytes::Bytes;
use imbl::Vector;

use crate::{Key, ProposalId};

/// The size limit of a ring, in bytes. Counts both values of every event.
pub(crate) const MAX_RING_BYTES: usize = 4 << 20;

/// The kind of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// The object was created.
    Added,
    /// The object was replaced.
    Modified,
    /// The object was deleted.
    Deleted,
}

/// One change of an object, for watchers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The kind of the change.
    pub kind: EventKind,
    /// The object's key.
    pub key: Key,
    /// The revision of the change.
    pub revision: u64,
    /// The object after the change. For a deletion, its last version.
    pub value: Bytes,
    /// The object before the change, so that watches with a selector notice when it no longer
    /// matches. Empty for a new object.
    pub previous: Bytes,
    /// The revision of the object before the change. 0 for a new object.
    pub previous_revision: u64,
    /// The id of the transaction. `None` if the proposer gave none.
    pub proposal: Option<ProposalId>,
}

/// The requested revision is older than the events in the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too old resource version: events up to {floor} are gone")]
pub struct Compacted {
    /// The newest revision that was dropped.
    pub floor: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct EventRing {
    pub(crate) events: Vector<Event>,
    pub(crate) bytes: usize,
    /// The newest revision that was dropped.
    pub(crate) floor: u64,
}

impl EventRing {
    pub(crate) fn push(&mut self, event: Event) {
        self.bytes += event_bytes(&event);
        self.events.push_back(event);
        while self.bytes > MAX_RING_BYTES && self.events.len() > 1 {
            let oldest = self.events.pop_front().expect("more than one event");
            self.bytes -= event_bytes(&oldest);
            self.floor = oldest.revision;
        }
    }

    pub(crate) fn last_revision(&self) -> Option<u64> {
        self.events.last().map(|event| event.revision)
    }

    pub(crate) fn events_after(&self, revision: u64) -> Result<impl Iterator<Item = &Event>, Compacted> {
        if revision < self.floor {
            return Err(Compacted { floor: self.floor });
        }
        let start = match self.events.binary_search_by_key(&revision, |event| event.revision) {
            Ok(found) => found + 1,
            Err(insertion) => insertion,
        };
        // Splitting the vector would copy whole chunks of events.
        Ok((start..self.events.len()).map(|index| &self.events[index]))
    }
}

fn event_bytes(event: &Event) -> usize {
    event.value.len() + event.previous.len() + event.key.name.len() + 64
}
