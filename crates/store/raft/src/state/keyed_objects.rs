//! Reads the layout of `state/` that releases up to 0.2.0 have stored, with a key for each object and event.
//!
//! | key | value |
//! |---|---|
//! | `o` + resource NUL namespace NUL name NUL + chunk number | an object, split into chunks |
//! | `e` + resource NUL + revision + chunk number | an event, split into chunks |
//! | `r` + resource | which events the resource's ring holds: one sealed record |
//!
//! Such keys count as the first checkpoint, so an upgrade converts nothing.

use bytes::Bytes;
use prost::Message;
use sled::Tree;
use xebec_state::{RingExtent, StoredRing};

use super::checkpoint::StateReplay;
use super::chunk_store::ChunkStore;
use crate::disk::database::{self, DatabaseError, join_chunks};
use crate::disk::record_cipher::RecordCipher;

/// Reads what the database has in this layout. Damaged events are left out.
pub(super) fn read(store: &mut ChunkStore) -> Result<StateReplay, DatabaseError> {
    let mut replay = StateReplay::default();
    let object = |key: &[u8]| format!("the object {}", String::from_utf8_lossy(key).replace('\0', " "));
    for value in join_chunks(&store.cipher, store.tree().scan_prefix(b"o"), object) {
        let (key, record) = value?;
        store.touched_bytes += record.len() as u64;
        replay.objects.add(record.into()).map_err(|_| DatabaseError::Checksum { what: object(&key) })?;
    }
    for pair in store.tree().scan_prefix(b"r") {
        let (key, record) =
            pair.map_err(|source| DatabaseError::Sled { what: "read the events".into(), source })?;
        let resource = String::from_utf8_lossy(&key[1..]);
        match read_ring(store.tree(), &store.cipher, &resource, &record) {
            Ok(ring) => drop(replay.rings.insert(ring.resource.clone(), ring)),
            Err(error @ DatabaseError::Sled { .. }) => return Err(error),
            Err(_) => replay.has_lost_events = true,
        }
    }
    Ok(replay)
}

fn read_ring(
    tree: &Tree,
    cipher: &RecordCipher,
    resource: &str,
    record: &[u8],
) -> Result<StoredRing, DatabaseError> {
    let what = || format!("the events of {resource}");
    let extent = RingExtent::decode(database::unseal(record, &what)?);
    let extent = extent.map_err(|_| DatabaseError::Checksum { what: what() })?;
    let events = tree.range(event_key(resource, extent.floor + 1)..event_key(resource, u64::MAX));
    let records =
        join_chunks(cipher, events, |_| what()).map(|value| value.map(|(_, value)| Bytes::from(value)));
    Ok(StoredRing { resource: resource.into(), extent, records: records.collect::<Result<_, _>>()? })
}

/// Names never contain a NUL, so no key is a prefix of another.
fn event_key(resource: &str, revision: u64) -> Vec<u8> {
    [b"e", resource.as_bytes(), b"\0", &revision.to_be_bytes()].concat()
}
