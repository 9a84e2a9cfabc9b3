//! Adds the [fields that Kubernetes always writes](xebec_schema::written_fields) to stored JSON, without building a
//! tree.
//!
//! Finding what an object lacks takes a pass over its bytes, which costs more than sending them. So lists remember it.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use xebec_kinds::resource::Resource;
use xebec_model::object::METADATA;
use xebec_schema::written_fields::{WrittenField, WrittenFields};
use xebec_state::ObjectEntry;
use xebec_state::json_scan::{skip_value, split_key};

use crate::store::stored_json::{self, TypeFields};

/// An object that lacks more is searched each time, so that the cache stays smaller than the objects.
const MAX_CACHED_FIELDS: usize = 64;

/// A field that an object's JSON lacks.
#[derive(Clone, Copy)]
struct MissingField {
    field: &'static WrittenField,
    /// The place, as the number of bytes that follow it. It has the closing brace of the field's parent, or the
    /// field's `null` or `[]`.
    bytes_after: usize,
}

/// A version of an object in the state.
#[derive(PartialEq, Eq, Hash)]
struct StoredVersion {
    revision: u64,
    address: usize,
}

type MissingFields = HashMap<StoredVersion, Box<[MissingField]>, foldhash::fast::RandomState>;

/// What the listed objects lack.
#[derive(Default)]
pub(super) struct CompletionCache(Mutex<MissingFields>);

impl CompletionCache {
    /// Forgets everything once most of it is about versions that the state no longer has.
    pub(super) fn limit_to(&self, stored_objects: usize) {
        let mut known = self.lock();
        if known.len() > 2 * stored_objects {
            *known = HashMap::default();
        }
    }

    /// Appends an item of a list.
    pub(super) fn write_item(&self, out: &mut Vec<u8>, fields: &'static WrittenFields, entry: &ObjectEntry) {
        let start = out.len();
        let rest = stored_json::write_head(out, entry, TypeFields::Omit);
        // Bytes that the state does not share were made for this request.
        let is_stored = !entry.value.is_unique();
        let key = StoredVersion { revision: entry.revision, address: entry.value.as_ptr().addr() };
        if is_stored && let Some(missing) = self.lock().get(&key) {
            return append_completed(out, rest, missing);
        }
        out.extend_from_slice(rest);
        let missing = find_missing(&out[start..], fields);
        insert(out, &missing);
        if is_stored && missing.len() <= MAX_CACHED_FIELDS {
            self.lock().insert(key, missing.into());
        }
    }

    fn lock(&self) -> MutexGuard<'_, MissingFields> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The fields that the stored objects of a kind may lack. `None` for a kind such as ConfigMap, which has written fields
/// only in its metadata: validation requires all of those.
pub(super) fn fields_to_complete(row: &Resource) -> Option<&'static WrittenFields> {
    let written = WrittenFields::for_type(row.schema()?);
    written.fields().iter().any(|field| field.name != METADATA.name()).then_some(written)
}

/// Appends a whole object of a kind.
pub(super) fn write_object(out: &mut Vec<u8>, row: &Resource, entry: &ObjectEntry) {
    let start = out.len();
    stored_json::write_object(out, entry, TypeFields::Keep);
    if let Some(fields) = fields_to_complete(row) {
        let missing = find_missing(&out[start..], fields);
        insert(out, &missing);
    }
}

/// Completes the object with which `out` ends.
fn insert(out: &mut Vec<u8>, missing: &[MissingField]) {
    let Some(first) = missing.first() else { return };
    let tail = out.split_off(out.len() - first.bytes_after);
    append_completed(out, &tail, missing);
}

/// Appends the rest of an object, and completes the object on the way.
fn append_completed(out: &mut Vec<u8>, mut rest: &[u8], missing: &[MissingField]) {
    if missing.first().is_some_and(|first| first.bytes_after > rest.len()) {
        // The place is written already, because its field sorts before `metadata`.
        out.extend_from_slice(rest);
        return insert(out, missing);
    }
    for MissingField { field, bytes_after } in missing {
        let (before, after) = rest.split_at(rest.len().saturating_sub(*bytes_after));
        out.extend_from_slice(before);
        if after.starts_with(b"}") {
            let comma = if out.ends_with(b"{") { "" } else { "," };
            for part in [comma, "\"", field.name, "\":"] {
                out.extend_from_slice(part.as_bytes());
            }
        }
        out.extend_from_slice(
            field.zero.as_ref().expect("only a field with a zero can be missing").json.as_bytes(),
        );
        rest = skip_value(after);
    }
    out.extend_from_slice(rest);
}

/// The missing fields, in the order of their places.
fn find_missing(json: &[u8], fields: &'static WrittenFields) -> Vec<MissingField> {
    let mut missing = Vec::new();
    search_struct(json, fields, &mut missing);
    missing
}

/// Searches the value that `json` starts with, and returns what follows it.
fn search_struct<'a>(
    json: &'a [u8],
    fields: &'static WrittenFields,
    missing: &mut Vec<MissingField>,
) -> &'a [u8] {
    let mut rest = match json {
        [b'{', b'}', ..] => &json[1..],
        [b'{', ..] => json,
        _ => return skip_value(json),
    };
    let fields = fields.fields();
    let mut present = 0_u64;
    while let Some((key, value)) = split_key(rest) {
        rest = match fields.iter().position(|field| field.name.as_bytes() == key) {
            Some(index) => {
                present |= 1 << index;
                search_field(value, &fields[index], missing)
            }
            None => skip_value(value),
        };
    }
    for (index, field) in fields.iter().enumerate() {
        if present & (1 << index) == 0 && field.zero.is_some() {
            missing.push(MissingField { field, bytes_after: rest.len() });
        }
    }
    rest.get(1..).unwrap_or_default()
}

fn search_field<'a>(
    value: &'a [u8],
    field: &'static WrittenField,
    missing: &mut Vec<MissingField>,
) -> &'a [u8] {
    if let Some(zero) = &field.zero
        && (value.starts_with(b"null") || (zero.replaces_empty_list && value.starts_with(b"[]")))
    {
        missing.push(MissingField { field, bytes_after: value.len() });
        return skip_value(value);
    }
    let mut rest = value;
    match (value, &field.inner) {
        ([b'[', ..], Some(inner)) => {
            while let [b'[' | b',', item @ ..] = rest {
                rest = search_struct(item, inner, missing);
            }
        }
        ([b'{', b'"', ..], Some(inner)) if field.is_map => {
            while let Some((_, item)) = split_key(rest) {
                rest = search_struct(item, inner, missing);
            }
        }
        (_, Some(inner)) if !field.is_map => return search_struct(value, inner, missing),
        _ => return skip_value(value),
    }
    rest.get(1..).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};
    use xebec_apimachinery::object::Object;
    use xebec_json::{Value, json};
    use xebec_kinds::resource_table;
    use xebec_schema::schema_table::Shape;
    use xebec_schema::written_fields;

    use super::*;
    use crate::store::codec;

    /// A value with some of its fields, among them nulls and wrong types, as an early release could store them.
    fn random_value(shape: &Shape, levels: u32, random: &mut StdRng) -> Value {
        if levels == 0 || random.random_ratio(1, 8) {
            return [json!(null), json!([]), json!({}), json!("},\"")][random.random_range(0..4)].clone();
        }
        match (shape, shape.struct_type()) {
            (Shape::List(item), _) => (0..2).map(|_| random_value(item, levels - 1, random)).collect(),
            (Shape::Map(item), _) => json!({"value": random_value(item, levels - 1, random)}),
            (_, Some(schema)) => {
                let mut chosen: Vec<_> = schema.fields.iter().collect();
                chosen.retain(|_| random.random());
                chosen
                    .iter()
                    .map(|field| (field.name, random_value(&field.shape, levels - 1, random)))
                    .collect()
            }
            _ => json!(1),
        }
    }

    #[test]
    fn bytes_and_trees_get_the_same_fields() {
        let mut random = StdRng::seed_from_u64(1);
        let cache = CompletionCache::default();
        for (row, revision) in resource_table::all().iter().cycle().zip(1..1000) {
            let Some(schema) = row.schema() else { continue };
            let Value::Object(map) = random_value(&Shape::Type(schema.name), 7, &mut random) else {
                continue;
            };
            let mut object = Object::from_map(map);
            object.set(&["apiVersion"], row.api_version());
            object.set(&["kind"], row.kind());
            object.set(&["metadata"], json!({"resourceVersion": revision.to_string()}));
            let stored = codec::encode(&object);
            let entry = ObjectEntry { value: stored.clone(), revision };
            written_fields::add_to(&mut object);

            let mut json = Vec::new();
            write_object(&mut json, row, &entry);
            assert_eq!(Object::from_json(&json).expect("JSON"), object);

            object.as_map_mut().retain(|key, _| key != "apiVersion" && key != "kind");
            for attempt in ["searched", "remembered"] {
                let start = json.len();
                cache.write_item(&mut json, WrittenFields::for_type(schema), &entry);
                assert_eq!(Object::from_json(&json[start..]).expect("JSON"), object, "{attempt}");
            }
        }
    }
}
