//! Measures JSON values. A tree can take a hundred times the memory of its text, so a limit on the text
//! alone does not bound it.

use std::io;

use serde::Serialize;
use xebec_json::{Map, Value};

use crate::object::Object;

/// The memory of a value without its text and children.
pub const VALUE_BYTES: usize = size_of::<Value>();
/// What a map counts for its first entries: a node of the B-tree that a large map is. A small one takes less.
pub const MAP_BYTES: usize = 640;

/// All nodes of a B-tree but its root are about half full.
const ENTRIES_PER_NODE: usize = 6;

/// The approximate memory of a value that shares nothing.
#[must_use]
pub fn tree_bytes(value: &Value) -> usize {
    let parts = match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(tree_bytes).sum(),
        Value::Object(map) => map_tree_bytes(map),
        _ => 0,
    };
    VALUE_BYTES + parts
}

/// The approximate memory of an object.
#[must_use]
pub fn object_tree_bytes(object: &Object) -> usize {
    map_tree_bytes(object.as_map())
}

fn map_tree_bytes(map: &Map) -> usize {
    // The nodes hold the values themselves.
    let entries: usize = map.iter().map(|(key, value)| key.len() + tree_bytes(value) - VALUE_BYTES).sum();
    map.len().div_ceil(ENTRIES_PER_NODE) * MAP_BYTES + entries
}

/// The length of a value as compact JSON.
#[must_use]
pub fn text_bytes(value: &impl Serialize) -> usize {
    let mut counter = ByteCounter(0);
    serde_json::to_writer(&mut counter, value).map_or(usize::MAX, |()| counter.0)
}

/// Whether these values and their descendants are more than `count`. It visits no more than that.
pub fn has_more_values<'a>(values: impl IntoIterator<Item = &'a Value>, count: usize) -> bool {
    values.into_iter().try_fold(count, count_down).is_none()
}

fn count_down(left: usize, value: &Value) -> Option<usize> {
    let left = left.checked_sub(1)?;
    match value {
        Value::Array(items) => items.iter().try_fold(left, count_down),
        Value::Object(map) => map.values().try_fold(left, count_down),
        _ => Some(left),
    }
}

/// The number of items in lists, at any depth.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ListItems {
    /// The items of every type.
    pub all: usize,
    /// The items that are maps.
    pub maps: usize,
}

impl ListItems {
    /// Counts the items of all lists in these values.
    pub fn count<'a>(values: impl IntoIterator<Item = &'a Value>) -> Self {
        let mut items = Self::default();
        values.into_iter().for_each(|value| items.add(value));
        items
    }

    fn add(&mut self, value: &Value) {
        match value {
            Value::Array(items) => {
                self.all += items.len();
                self.maps += items.iter().filter(|item| item.is_object()).count();
                items.iter().for_each(|item| self.add(item));
            }
            Value::Object(map) => map.values().for_each(|value| self.add(value)),
            _ => {}
        }
    }
}

struct ByteCounter(usize);

impl io::Write for ByteCounter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn value_is_measured_as_text_as_tree_and_by_count() {
        let value = json!({"a": [1, "x\n", {}]});
        assert_eq!(text_bytes(&value), value.to_string().len());
        assert_eq!(tree_bytes(&value), 4 * VALUE_BYTES + MAP_BYTES + 3);
        assert_eq!([4, 5].map(|count| has_more_values([&value], count)), [true, false]);
        assert_eq!(ListItems::count([&value]), ListItems { all: 3, maps: 1 });
    }
}
