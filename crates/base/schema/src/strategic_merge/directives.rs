//! Parses the directives of a patch and removes them from it.

use std::collections::BTreeSet;

use xebec_json::{Map, Value};

use super::PatchError;

const PATCH: &str = "$patch";
const RETAIN_KEYS: &str = "$retainKeys";
const SET_ELEMENT_ORDER: &str = "$setElementOrder/";
const DELETE_FROM_PRIMITIVE_LIST: &str = "$deleteFromPrimitiveList/";

/// A key in a patch.
pub(super) enum PatchKey<'p> {
    /// A field of the object.
    Field(&'p str),
    /// The order of the list under this field.
    Order(&'p str),
    /// Values to delete from the list in this field.
    Deletion(&'p str),
    /// A directive for the containing map, which is evaluated separately.
    MapDirective,
}

/// Parses a key of a patch.
pub(super) fn key(text: &str) -> PatchKey<'_> {
    if let Some(field) = text.strip_prefix(SET_ELEMENT_ORDER) {
        return PatchKey::Order(field);
    }
    if let Some(field) = text.strip_prefix(DELETE_FROM_PRIMITIVE_LIST) {
        return PatchKey::Deletion(field);
    }
    if text == PATCH || text == RETAIN_KEYS { PatchKey::MapDirective } else { PatchKey::Field(text) }
}

/// The order that a patch specifies for a list.
pub(super) fn order<'p>(patch: &'p Map, field: &str) -> Option<&'p Value> {
    patch.get(&format!("{SET_ELEMENT_ORDER}{field}"))
}

/// How to apply a map of a patch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MapDirective {
    Merge,
    Replace,
    Delete,
}

/// The value of `$patch`.
pub(super) fn map_directive(patch: &Map) -> Result<MapDirective, PatchError> {
    match patch.get(PATCH).map(|value| value.as_str().unwrap_or_default()) {
        None | Some("merge") => Ok(MapDirective::Merge),
        Some("replace") => Ok(MapDirective::Replace),
        Some("delete") => Ok(MapDirective::Delete),
        Some(_) => {
            let message = format!("{} is not a valid directive: use merge, replace or delete", patch[PATCH]);
            Err(PatchError::new(message).with_parent(PATCH))
        }
    }
}

/// The keys that `$retainKeys` keeps. They must include all keys of the patch.
pub(super) fn retained_keys(patch: &Map) -> Result<Option<BTreeSet<&str>>, PatchError> {
    let Some(value) = patch.get(RETAIN_KEYS) else { return Ok(None) };
    let error = |message: String| PatchError::new(message).with_parent(RETAIN_KEYS);
    let names = value.as_array().and_then(|names| names.iter().map(Value::as_str).collect());
    let names: BTreeSet<&str> = names.ok_or_else(|| error("expected a list of field names".into()))?;
    for (field, value) in patch {
        if matches!(key(field), PatchKey::Field(_)) && !value.is_null() && !names.contains(field.as_str()) {
            return Err(error(format!("{field:?} is set by the patch, so it must be listed here")));
        }
    }
    Ok(Some(names))
}

/// The value that a patch creates where nothing exists: without directives and nulls. `None` if the
/// patch only deletes.
pub(super) fn without_directives(patch: &Value) -> Option<Value> {
    match patch {
        Value::Null => None,
        Value::Object(map) if map.get(PATCH).is_some_and(|map_directive| map_directive == "delete") => None,
        Value::Object(map) => Some(Value::Object(map_without_directives(map))),
        Value::Array(items) => Some(list_without_directives(items).into()),
        other => Some(other.clone()),
    }
}

/// Like [`without_directives`], for a list. The result exists even if it is empty.
pub(super) fn list_without_directives(patch: &[Value]) -> Vec<Value> {
    let items = patch.iter().filter(|item| !is_replace_marker(item));
    // A null deletes a field, but in a list it is an item.
    items
        .filter_map(|item| if item.is_null() { Some(Value::Null) } else { without_directives(item) })
        .collect()
}

/// Like [`without_directives`], for a map. The result exists even if it is empty.
pub(super) fn map_without_directives(patch: &Map) -> Map {
    let fields = patch.iter().filter(|(name, _)| matches!(key(name), PatchKey::Field(_)));
    fields.filter_map(|(name, value)| Some((name.clone(), without_directives(value)?))).collect()
}

/// Whether an item only says that its list is to be replaced.
pub(super) fn is_replace_marker(item: &Value) -> bool {
    item.as_object().is_some_and(|map| map.get(PATCH).is_some_and(|map_directive| map_directive == "replace"))
}
