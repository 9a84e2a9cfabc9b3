//! Estimates the memory of decoded objects. The length of their JSON would not do: a list of small maps takes
//! fifty times as much.

use serde_json::{Map, Value};
use xebec_api::object::Object;

/// A map is a B-tree. Each node has room for eleven entries, and all but the root are about half full.
const NODE_BYTES: usize = 11 * (size_of::<String>() + size_of::<Value>());
const ENTRIES_PER_NODE: usize = 6;

pub(crate) fn object_bytes(object: &Object) -> usize {
    map_bytes(object.as_map())
}

pub(crate) fn value_bytes(value: &Value) -> usize {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(|item| size_of::<Value>() + value_bytes(item)).sum(),
        Value::Object(map) => map_bytes(map),
    }
}

fn map_bytes(map: &Map<String, Value>) -> usize {
    let entries: usize = map.iter().map(|(key, value)| key.len() + value_bytes(value)).sum();
    map.len().div_ceil(ENTRIES_PER_NODE) * NODE_BYTES + entries
}
