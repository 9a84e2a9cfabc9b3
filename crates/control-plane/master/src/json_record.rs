//! The masters' own records in the store, as opposed to API objects.

use serde::Serialize;
use xebec_state::{Key, Operation};

/// Stores a record as JSON.
pub(crate) fn put_json(key: Key, record: &impl Serialize) -> Operation {
    Operation::Put(key, serde_json::to_vec(record).expect("plain data serializes").into())
}
