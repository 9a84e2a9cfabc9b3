//! Encodes event rings for the disk, so that watches continue after a restart.
//!
//! A record holds the object as it was before its event. The object after the event is in the record of
//! the next event, or is the stored object itself. So each value is written once, and the oldest
//! records can be deleted at any time. A ring is restored only if its records connect to each other and
//! to the stored objects.

use std::collections::HashMap;

use bytes::Bytes;
use prost::Message;
use smol_str::SmolStr;

use crate::event_ring::{Event, EventKind, EventRing};
use crate::{Key, ProposalId, SnapshotError, State};

/// The range of events in a ring.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct RingExtent {
    /// The newest revision that was dropped.
    #[prost(uint64, tag = "1")]
    pub floor: u64,
    /// The newest revision.
    #[prost(uint64, tag = "2")]
    pub last: u64,
    /// The number of events.
    #[prost(uint64, tag = "3")]
    pub events: u64,
}

/// An event ring as it is stored on disk.
#[derive(Clone, Debug)]
pub struct StoredRing {
    /// The resource of the events.
    pub resource: SmolStr,
    /// The range of the events.
    pub extent: RingExtent,
    /// One record per event, oldest first.
    pub records: Vec<Bytes>,
}

/// Field numbers never change.
#[derive(Clone, PartialEq, Message)]
struct EventRecord {
    #[prost(uint32, tag = "1")]
    kind: u32,
    #[prost(string, tag = "2")]
    namespace: String,
    #[prost(string, tag = "3")]
    name: String,
    #[prost(uint64, tag = "4")]
    revision: u64,
    #[prost(bytes = "bytes", tag = "5")]
    previous: Bytes,
    #[prost(uint64, tag = "6")]
    previous_revision: u64,
    /// Zero for none.
    #[prost(fixed64, tag = "7")]
    proposal: u64,
}

impl State {
    /// The newest revision without known events.
    #[must_use]
    pub fn events_floor(&self) -> u64 {
        self.floor
    }

    /// The ranges of events in all rings.
    pub fn ring_extents(&self) -> impl Iterator<Item = (&SmolStr, RingExtent)> {
        self.rings.iter().filter_map(|(resource, ring)| {
            let last = ring.last_revision()?;
            let events = ring.events.len() as u64;
            Some((resource, RingExtent { floor: ring.floor, last, events }))
        })
    }

    /// Encodes the events of a resource after a revision. Returns each with its revision, oldest
    /// first.
    pub fn event_records(&self, resource: &str, after: u64) -> impl Iterator<Item = (u64, Bytes)> {
        // If the ring has dropped events after this revision, begin with the oldest one left.
        let ring = self.rings.get(resource);
        let events = ring.and_then(|ring| ring.events_after(after.max(ring.floor)).ok());
        events.into_iter().flatten().map(|event| (event.revision, encode_event(event.clone())))
    }

    /// Adds the stored events to a state that was read from disk.
    ///
    /// # Errors
    /// [`SnapshotError`] if the events do not connect to each other and to the objects.
    pub fn with_events(
        mut self,
        floor: u64,
        rings: impl IntoIterator<Item = StoredRing>,
    ) -> Result<Self, SnapshotError> {
        let mut newest = floor;
        for stored_ring in rings {
            newest = newest.max(stored_ring.extent.last);
            let resource = stored_ring.resource.clone();
            let ring = self.restore_ring(stored_ring)?;
            self.rings.insert(resource, ring);
        }
        // A ring always keeps its newest event.
        if newest != self.revision {
            return Err(SnapshotError::Malformed("the last event is not at the state's revision"));
        }
        self.floor = floor;
        Ok(self)
    }

    fn restore_ring(&self, stored_ring: StoredRing) -> Result<EventRing, SnapshotError> {
        let StoredRing { resource, extent, records } = stored_ring;
        // Each object as it was before the next event. For the newest event this is the stored
        // object.
        let mut later: HashMap<(SmolStr, SmolStr), (u64, Bytes)> = HashMap::new();
        let mut events = Vec::with_capacity(records.len());
        for record in records.into_iter().rev() {
            let record = EventRecord::decode(record)?;
            let key = Key {
                resource: resource.clone(),
                namespace: record.namespace.into(),
                name: record.name.into(),
            };
            let name = (key.namespace.clone(), key.name.clone());
            let kind = decode_event_kind(record.kind)?;
            let value = if kind == EventKind::Deleted {
                record.previous.clone()
            } else {
                let now = || self.get(&key).map(|entry| (entry.revision, entry.value.clone()));
                let (revision, value) = later.remove(&name).or_else(now).unwrap_or_default();
                if revision != record.revision {
                    return Err(SnapshotError::Malformed("gap between two events of an object"));
                }
                value
            };
            let EventRecord { revision, previous, previous_revision, .. } = record;
            later.insert(name, (previous_revision, previous.clone()));
            let proposal = ProposalId::from_wire(record.proposal);
            events.push(Event { kind, key, revision, value, previous, previous_revision, proposal });
        }
        let mut ring = EventRing { floor: extent.floor, ..EventRing::default() };
        let found = (events.first().map(|event| event.revision), events.len() as u64);
        if found != (Some(extent.last), extent.events) {
            return Err(SnapshotError::Malformed("events are missing"));
        }
        events.into_iter().rev().for_each(|event| ring.push(event));
        Ok(ring)
    }
}

fn encode_event(event: Event) -> Bytes {
    let record = EventRecord {
        kind: event.kind as u32,
        namespace: event.key.namespace.to_string(),
        name: event.key.name.to_string(),
        revision: event.revision,
        previous: event.previous,
        previous_revision: event.previous_revision,
        proposal: ProposalId::to_wire(event.proposal),
    };
    record.encode_to_vec().into()
}

pub(crate) fn decode_event_kind(number: u32) -> Result<EventKind, SnapshotError> {
    let kinds = [EventKind::Added, EventKind::Modified, EventKind::Deleted];
    let kind = kinds.into_iter().find(|kind| *kind as u32 == number);
    kind.ok_or(SnapshotError::Malformed("unknown event kind"))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use proptest::prelude::*;

    use super::*;
    use crate::tests::{put, replica, transactions};
    use crate::{Compacted, StateBuilder, encode_object};

    /// The state as it is loaded from disk, before its events are added.
    fn reloaded(state: &State) -> State {
        let mut builder = StateBuilder::default();
        for (key, entry) in state.objects() {
            builder.add(encode_object(&key, entry)).expect("a record");
        }
        builder.finish(state.revision(), state.hash()).expect("valid")
    }

    fn stored_rings(state: &State) -> Vec<StoredRing> {
        let ring = |(resource, extent): (&SmolStr, RingExtent)| {
            let records = state.event_records(resource, 0).map(|(_, record)| record).collect();
            StoredRing { resource: resource.clone(), extent, records }
        };
        state.ring_extents().map(ring).collect()
    }

    proptest! {
        #[test]
        fn stored_events_restore_the_same_state(history in transactions()) {
            let state = replica(&history);
            let restored = reloaded(&state).with_events(state.events_floor(), stored_rings(&state));
            let restored = restored.expect("events are contiguous");
            // The debug output covers objects, revisions, rings, floors and the hash.
            prop_assert_eq!(format!("{restored:?}"), format!("{state:?}"));
        }

        #[test]
        fn events_with_a_gap_are_refused(
            history in transactions(), ring in any::<prop::sample::Index>(), at in any::<prop::sample::Index>(),
        ) {
            let state = replica(&history);
            let mut rings = stored_rings(&state);
            prop_assume!(!rings.is_empty());
            let ring = ring.index(rings.len());
            let at = at.index(rings[ring].records.len());
            rings[ring].records.remove(at);
            prop_assert!(reloaded(&state).with_events(state.events_floor(), rings).is_err());
        }
    }

    #[test]
    fn events_of_an_earlier_state_are_refused() {
        let mut state = State::default();
        put(&mut state, "a", "1".into());
        let rings = stored_rings(&state);
        for name in ["a", "b"] {
            // A write by a version that stores no events.
            let mut newer = state.clone();
            put(&mut newer, name, "2".into());
            assert!(reloaded(&newer).with_events(0, rings.clone()).is_err(), "{name}");
        }
    }

    #[test]
    fn value_is_stored_once_and_shared_again() {
        let mut state = State::default();
        for round in 0..10_u8 {
            put(&mut state, "big", vec![round; 100_000].into());
        }
        let rings = stored_rings(&state);
        let bytes: usize = rings[0].records.iter().map(Bytes::len).sum();
        assert!((900_000..901_000).contains(&bytes), "only the nine replaced values are stored: {bytes}");
        let restored = reloaded(&state).with_events(0, rings).expect("events are contiguous");
        let events = restored.events_after("pods", 0).expect("events are retained");
        let object = restored.get(&Key::new("pods", "default", "big")).expect("exists");
        assert_eq!(events[9].value.as_ptr(), object.value.as_ptr());
        assert_eq!(events[8].value.as_ptr(), events[9].previous.as_ptr());
    }

    #[test]
    fn restored_ring_keeps_its_floor() {
        let mut state = State::default();
        for round in 0..100_u8 {
            put(&mut state, "big", vec![round; 100_000].into());
        }
        let compacted = state.events_after("pods", 1).expect_err("dropped");
        let restored = reloaded(&state).with_events(0, stored_rings(&state)).expect("events are contiguous");
        assert_eq!(restored.events_after("pods", 1), Err(compacted));
        assert_eq!(
            restored.events_after("pods", compacted.floor),
            state.events_after("pods", compacted.floor)
        );
        assert_matches!(compacted, Compacted { floor } if floor > 50);
    }
}
