//! Persists the event rings in the database `state/`, so that watches continue after a restart of the
//! master.
//!
//! | key | value |
//! |---|---|
//! | `e` + resource NUL + revision + chunk number | an event, split into chunks |
//! | `r` + resource | which events the resource's ring holds: one sealed record |
//!
//! Events are written in the same batch as their objects. Events that a ring drops from memory are
//! deleted with the next batch. Versions that know no events leave these records alone and omit the
//! floor from the state record. The events are then stale, and are deleted.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use sled::{Batch, Tree};
use xebec_state::{RingExtent, State, StoredRing};

use crate::disk::database::{self, DatabaseError, join_chunks};
use crate::disk::record_cipher::RecordCipher;

/// The events that are on disk.
#[derive(Debug, Default)]
pub(crate) struct EventStore {
    rings: BTreeMap<Arc<str>, RingExtent>,
    /// The disk may contain stale events that belong to no state.
    has_stale_events: bool,
}

impl EventStore {
    /// Adds the stored events to the state, if there is no gap between them. `floor` comes from the
    /// state record.
    ///
    /// # Errors
    /// If the database cannot be read. Inconsistent events are not an error: they are discarded,
    /// and watches must list again.
    pub(crate) fn load(
        tree: &Tree,
        cipher: &RecordCipher,
        state: State,
        floor: Option<u64>,
    ) -> Result<(Self, State), DatabaseError> {
        let without_events = |state| Ok((Self { has_stale_events: true, ..Self::default() }, state));
        let Some(floor) = floor else { return without_events(state) };
        let with_events = match read_rings(tree, cipher) {
            Ok(rings) => state.clone().with_events(floor, rings).map_err(|error| error.to_string()),
            Err(error @ DatabaseError::Sled { .. }) => return Err(error),
            Err(error) => Err(error.to_string()),
        };
        match with_events {
            Ok(state) => {
                let rings = state.ring_extents().map(|(resource, extent)| (resource.clone(), extent));
                Ok((Self { rings: rings.collect(), has_stale_events: false }, state))
            }
            Err(error) => {
                tracing::warn!(
                    error,
                    "discarding inconsistent stored events; existing watches must list again"
                );
                without_events(state)
            }
        }
    }

    /// Adds to a batch the changes that bring the stored events up to date with `state`.
    pub(crate) fn add_changes(
        &mut self,
        tree: &Tree,
        cipher: &RecordCipher,
        batch: &mut Batch,
        state: &State,
    ) -> sled::Result<()> {
        if self.has_stale_events {
            for prefix in [b"e", b"r"] {
                for key in tree.scan_prefix(prefix).keys() {
                    batch.remove(key?);
                }
            }
            *self = Self::default();
        }
        for (resource, extent) in state.ring_extents() {
            let stored = self.rings.get(resource).copied().unwrap_or_default();
            if stored == extent {
                continue;
            }
            if extent.floor > stored.floor {
                let dropped = event_key(resource, 0)..event_key(resource, extent.floor + 1);
                for key in tree.range(dropped).keys() {
                    batch.remove(key?);
                }
            }
            for (revision, record) in state.event_records(resource, stored.last) {
                for (chunk, record) in database::seal_chunks(cipher, &event_key(resource, revision), &record)
                {
                    batch.insert(chunk, record);
                }
            }
            batch.insert(ring_key(resource), database::seal(&extent.encode_to_vec()));
            self.rings.insert(resource.clone(), extent);
        }
        Ok(())
    }
}

fn read_rings(tree: &Tree, cipher: &RecordCipher) -> Result<Vec<StoredRing>, DatabaseError> {
    let error = |source| DatabaseError::Sled { what: "read the events".into(), source };
    let mut rings = Vec::new();
    for pair in tree.scan_prefix(b"r") {
        let (key, record) = pair.map_err(error)?;
        let resource = String::from_utf8_lossy(&key[1..]).into_owned();
        let what = || format!("the events of {resource}");
        let extent = RingExtent::decode(database::unseal(&record, &what)?);
        let extent = extent.map_err(|_| DatabaseError::Checksum { what: what() })?;
        let events = tree.range(event_key(&resource, extent.floor + 1)..event_key(&resource, u64::MAX));
        let records =
            join_chunks(cipher, events, |_| what()).map(|value| value.map(|(_, value)| Bytes::from(value)));
        let records = records.collect::<Result<_, _>>()?;
        rings.push(StoredRing { resource: resource.as_str().into(), extent, records });
    }
    Ok(rings)
}

/// Resource names never contain a NUL, so no key is a prefix of another.
fn event_key(resource: &str, revision: u64) -> Vec<u8> {
    [b"e", resource.as_bytes(), b"\0", &revision.to_be_bytes()].concat()
}

fn ring_key(resource: &str) -> Vec<u8> {
    [b"r", resource.as_bytes()].concat()
}
