//! The three-way merge of client-side apply, as in kubectl.
//!
//! The inputs are the last applied manifest, the new manifest and the live object. Fields of the new manifest
//! win. Fields that only the last manifest had are removed. All other fields keep their live values. Lists
//! merge item by item if their schema has a merge key; other lists are replaced.

use xebec_apimachinery::object::{LAST_APPLIED, Object};
use xebec_history::without_server_fields;
use xebec_json::{Map, Value};
use xebec_model::object::{STATUS, metadata};
use xebec_schema::normal_form;
use xebec_schema::schema_table::{self, FieldSchema, ListType, Shape, TypeSchema};

/// The value of the annotation for a manifest.
pub(crate) fn last_applied_value(manifest: &Object) -> String {
    let mut stored = without_server_state(manifest);
    metadata::ANNOTATIONS.remove_key(&mut stored, LAST_APPLIED);
    let mut text = String::from_utf8_lossy(&stored.to_json()).into_owned();
    // kubectl ends the value with a newline too, so neither tool sees a change.
    text.push('\n');
    text
}

/// Removes the status and the server's metadata, which `get` prints. A stale resource version in a manifest
/// would otherwise replace the live one and cause a conflict.
fn without_server_state(manifest: &Object) -> Object {
    let mut manifest = without_server_fields(manifest);
    STATUS.remove(&mut manifest);
    manifest
}

/// Returns the manifest with its own annotation, as it is created.
pub(crate) fn with_last_applied(manifest: &Object) -> Object {
    let mut object = without_server_state(manifest);
    metadata::ANNOTATIONS.insert(&mut object, LAST_APPLIED, last_applied_value(manifest));
    object
}

/// Merges a manifest into the live object.
pub(crate) fn three_way_merge(manifest: &Object, live: &Object) -> Object {
    let original = live.annotation(LAST_APPLIED).and_then(|text| Object::from_json(text.as_bytes()).ok());
    let original = original.map(|manifest| without_server_state(&manifest));
    let modified = with_last_applied(manifest);
    let facts = schema_table::for_kind(manifest.api_version(), manifest.kind());
    let original = original.as_ref().map(Object::as_map);
    let modified = modified.as_map();
    let mut merged = merge_maps(original, modified, live.as_map().clone(), facts);
    // The server drops zero values, so they are no difference.
    if let Some(schema) = facts {
        normal_form::normalize(schema, &mut merged);
        normal_form::keep_unchanged(schema, &mut merged, live.as_map());
    }
    Object::from_map(merged)
}

/// Merges one value. `field` is its schema, if known.
#[allow(clippy::disallowed_methods, reason = "the keys come from the manifest")]
fn merge_value(
    original: Option<&Value>,
    modified: &Value,
    live: Option<Value>,
    field: Option<&'static FieldSchema>,
) -> Value {
    let has_strategy =
        |strategy: &str| field.is_some_and(|field| field.patch_strategy.split(',').any(|it| it == strategy));
    match (modified, live) {
        (Value::Object(modified), live) if !has_strategy("replace") => {
            let mut live = if let Some(Value::Object(live)) = live { live } else { Map::new() };
            if has_strategy("retainKeys") && switches_variant(modified, &live) {
                live.retain(|key, _| modified.contains_key(key));
            }
            let original = original.and_then(Value::as_object);
            Value::Object(merge_maps(original, modified, live, field.and_then(element_type)))
        }
        (Value::Array(modified), Some(Value::Array(live))) if has_strategy("merge") => {
            let original = original.and_then(Value::as_array).map_or(&[][..], Vec::as_slice);
            Value::Array(merge_lists(original, modified, live, field))
        }
        _ => modified.clone(),
    }
}

/// Returns whether the manifest selects another variant, such as `type: Recreate`. Then the server's defaults
/// for the old variant, such as `rollingUpdate`, are removed.
#[allow(clippy::disallowed_methods, reason = "the keys come from the manifest")]
fn switches_variant(modified: &Map, live: &Map) -> bool {
    let is_new = |old: &Value, new: &Value| !old.is_object() && old != new;
    modified.iter().any(|(key, new)| live.get(key).is_none_or(|old| is_new(old, new)))
}

/// The type of a field, or of the items of a list.
fn element_type(field: &'static FieldSchema) -> Option<&'static TypeSchema> {
    let shape: &Shape = match &field.shape {
        Shape::List(item) => item,
        shape => shape,
    };
    if let Shape::Type(name) = shape { schema_table::get(name) } else { None }
}

#[allow(clippy::disallowed_methods, reason = "the keys come from the manifest")]
fn merge_maps(
    original: Option<&Map>,
    modified: &Map,
    mut merged: Map,
    facts: Option<&'static TypeSchema>,
) -> Map {
    for key in original.into_iter().flat_map(Map::keys) {
        if !modified.contains_key(key) {
            merged.remove(key);
        }
    }
    for (key, value) in modified {
        let live = merged.remove(key);
        if !value.is_null() {
            let original = original.and_then(|original| original.get(key));
            let field = facts.and_then(|facts| facts.field(key));
            merged.insert(key.clone(), merge_value(original, value, live, field));
        }
    }
    merged
}

fn merge_lists(
    original: &[Value],
    modified: &[Value],
    live: Vec<Value>,
    field: Option<&'static FieldSchema>,
) -> Vec<Value> {
    let keys = field.map(merge_keys).unwrap_or_default();
    let find = |list: &[Value], item_to_find: &Value| {
        list.iter().position(|item| is_same_item(item, item_to_find, &keys))
    };
    let mut merged: Vec<Value> = Vec::new();
    for item in modified {
        let original_item = find(original, item).map(|index| &original[index]);
        let live_item = find(&live, item).map(|index| live[index].clone());
        merged.push(merge_value(original_item, item, live_item, field));
    }
    let is_foreign = |item: &Value| find(modified, item).is_none() && find(original, item).is_none();
    merged.extend(live.into_iter().filter(is_foreign));
    merged
}

/// Compares the merge keys of two items, or the values if they are not objects.
#[allow(clippy::disallowed_methods, reason = "the keys come from the schema")]
fn is_same_item(a: &Value, b: &Value, keys: &[MergeKey]) -> bool {
    if keys.is_empty() || !a.is_object() {
        return a == b;
    }
    keys.iter().all(|key| a.get(key.name).unwrap_or(&key.default) == b.get(key.name).unwrap_or(&key.default))
}

/// A field that identifies the items of a list.
struct MergeKey {
    name: &'static str,
    /// The value for items that omit the field, such as `TCP` for the protocol of a port.
    default: Value,
}

/// The merge keys of a list, from its schema. Lists of plain values have none.
fn merge_keys(field: &'static FieldSchema) -> Vec<MergeKey> {
    let mut names: Vec<&str> = field.list.into_iter().flat_map(ListType::keys).collect();
    if !field.merge_key.is_empty() && !names.contains(&field.merge_key) {
        names = vec![field.merge_key];
    }
    let default = |name| xebec_json::parse(element_type(field)?.field(name)?.default?.as_bytes()).ok();
    names.into_iter().map(|name| MergeKey { name, default: default(name).unwrap_or_default() }).collect()
}

#[cfg(test)]
mod tests;
