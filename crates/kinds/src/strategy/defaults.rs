//! Building blocks for default values.

use serde_json::{Map, Value};
use xebec_api::object::Object;

/// Sets a field that is missing or an empty string.
pub(super) fn set_default(map: &mut Map<String, Value>, key: &str, value: impl Into<Value>) {
    let slot = map.entry(key).or_insert(Value::Null);
    if slot.is_null() || *slot == "" {
        *slot = value.into();
    }
}

/// Like [`set_default`], but also replaces an empty list or map.
pub(super) fn set_default_if_empty(map: &mut Map<String, Value>, key: &str, value: impl Into<Value>) {
    let is_empty = match map.get(key) {
        Some(Value::Array(items)) => items.is_empty(),
        Some(Value::Object(map)) => map.is_empty(),
        _ => false,
    };
    if is_empty {
        map.remove(key);
    }
    set_default(map, key, value);
}

/// Sets a number that is missing or zero. Go does not distinguish the two.
pub(super) fn set_default_if_zero(map: &mut Map<String, Value>, key: &str, value: i64) {
    if map.get(key).and_then(Value::as_i64).unwrap_or_default() == 0 {
        map.insert(key.to_owned(), value.into());
    }
}

/// The map in a field, if there is one.
pub(super) fn map_mut<'a>(map: &'a mut Map<String, Value>, key: &str) -> Option<&'a mut Map<String, Value>> {
    map.get_mut(key)?.as_object_mut()
}

/// The map in a field, created if it is missing.
pub(super) fn ensure_map<'a>(
    map: &'a mut Map<String, Value>,
    key: &str,
) -> Option<&'a mut Map<String, Value>> {
    set_default(map, key, Map::new());
    map_mut(map, key)
}

/// The maps in a list field.
pub(super) fn items_mut<'a>(
    map: &'a mut Map<String, Value>,
    key: &str,
) -> impl Iterator<Item = &'a mut Map<String, Value>> + use<'a> {
    let list = map.get_mut(key).and_then(Value::as_array_mut);
    list.into_iter().flatten().filter_map(Value::as_object_mut)
}

/// The `spec` of an object, created if it is missing.
pub(super) fn spec(object: &mut Object) -> Option<&mut Map<String, Value>> {
    ensure_map(object.as_map_mut(), "spec")
}

/// Gives a new object an empty status, to which a JSON patch can add fields.
pub(super) fn set_empty_status(object: &mut Object) {
    ensure_map(object.as_map_mut(), "status");
}
