//! Reads fields of JSON values. A missing field reads as empty.

use serde_json::Value;
use xebec_api::object::Object;

/// The text at a JSON pointer. Empty for other values.
pub(crate) fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    value.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// The items of the list at a JSON pointer.
pub(crate) fn items<'a>(value: &'a Value, pointer: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    value.pointer(pointer).and_then(Value::as_array).into_iter().flatten()
}

/// The items of a list in an object.
pub(crate) fn object_items<'a>(
    object: &'a Object,
    path: &[&str],
) -> impl Iterator<Item = &'a Value> + use<'a> {
    object.get(path).and_then(Value::as_array).into_iter().flatten()
}
