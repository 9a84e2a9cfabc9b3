//! Copies stored JSON without building a tree.
//!
//! The input is canonical, as the codec writes it, so a copy scans only up to `metadata`. Other input gives
//! meaningless results, but no panic.

use std::io::Write as _;

use bytes::Bytes;
use xebec_model::object::METADATA;
use xebec_state::ObjectEntry;
use xebec_state::json_scan::{find, skip_value, split_key};

/// Whether a copy has `apiVersion` and `kind`. The items in a list of a built-in kind have neither.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TypeFields {
    Keep,
    Omit,
}

/// The most bytes that [`write_object`] adds to a stored value.
pub(crate) const MAX_ADDED_BYTES: usize = 64;

/// A stored object with its `resourceVersion`.
pub(crate) fn to_bytes(entry: &ObjectEntry) -> Bytes {
    let mut json = Vec::with_capacity(entry.value.len() + MAX_ADDED_BYTES);
    write_object(&mut json, entry, TypeFields::Keep);
    json.into()
}

/// Appends a stored object with its `resourceVersion`.
pub(crate) fn write_object(out: &mut Vec<u8>, entry: &ObjectEntry, type_fields: TypeFields) {
    let rest = write_head(out, entry, type_fields);
    out.extend_from_slice(rest);
}

/// Appends a stored object up to its `resourceVersion`, and returns the rest, which needs no change.
pub(crate) fn write_head<'a>(out: &mut Vec<u8>, entry: &'a ObjectEntry, type_fields: TypeFields) -> &'a [u8] {
    out.push(b'{');
    let mut rest = &entry.value[..];
    while let Some((key, value)) = split_key(rest) {
        if key == b"metadata" {
            return open_metadata(out, value, entry.revision);
        }
        let (member, after) = rest.split_at(rest.len() - skip_value(value).len());
        if type_fields == TypeFields::Keep || !matches!(key, b"apiVersion" | b"kind") {
            out.extend_from_slice(&member[1..]);
            out.push(b',');
        }
        rest = after;
    }
    open_metadata(out, b"{}}", entry.revision)
}

/// Appends a stored object as a `PartialObjectMetadata` of this `apiVersion`.
pub(crate) fn write_partial_object(out: &mut Vec<u8>, entry: &ObjectEntry, api_version: &str) {
    for part in [r#"{"apiVersion":""#, api_version, r#"","kind":"PartialObjectMetadata","#] {
        out.extend_from_slice(part.as_bytes());
    }
    let metadata = find(&entry.value, [METADATA.name()]).unwrap_or(b"{}");
    let members =
        open_metadata(out, &metadata[..metadata.len() - skip_value(metadata).len()], entry.revision);
    out.extend_from_slice(members);
    out.push(b'}');
}

/// Appends the start of `metadata` with its `resourceVersion`. `json` starts with the stored metadata. Returns the part
/// of it that must follow.
fn open_metadata<'a>(out: &mut Vec<u8>, json: &'a [u8], revision: u64) -> &'a [u8] {
    write!(out, r#""metadata":{{"resourceVersion":"{revision}""#).expect("a vector takes all bytes");
    let members = json.get(1..).unwrap_or_default();
    if !members.starts_with(b"}") {
        out.push(b',');
    }
    members
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_map, vec};
    use proptest::prelude::*;
    use xebec_apimachinery::object::Object;
    use xebec_json::{Value, json};
    use xebec_state::json_scan::{labels, plain_text, without_members};

    use super::*;
    use crate::store::codec;

    const KEY: &str = r#"kind|apiVersion|metadata|labels|spec|[Aaz"\\]{0,2}"#;
    const SYNTAX: &str = r#"([{}\[\]",:\\aé]|\{"metadata":){0,12}"#;

    fn value() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![any::<Option<i8>>().prop_map(Value::from), SYNTAX.prop_map(Value::from)];
        leaf.prop_recursive(3, 12, 3, |inner| {
            prop_oneof![
                vec(inner.clone(), 0..3).prop_map(Value::from),
                btree_map(KEY, inner, 0..3).prop_map(Value::from_iter)
            ]
        })
    }

    fn written(write: impl FnOnce(&mut Vec<u8>)) -> Object {
        let mut out = Vec::new();
        write(&mut out);
        Object::from_json(&out).expect("valid JSON")
    }

    proptest! {
        #[test]
        fn removing_members_agrees_with_the_tree(
            members in btree_map("[a-c]", btree_map("[a-c]", value(), 0..4), 0..4),
        ) {
            let mut object = Object::from_typed(&members);
            let paths: [&[&str]; 3] = [&["a", "a"], &["a", "c"], &["b"]];
        let found = without_members(&object.to_json(), &paths);
        paths.iter().for_each(|path| drop(object.remove(path)));
        prop_assert_eq!(found, object.to_json());
        }

        #[test]
        fn scanning_agrees_with_the_tree(
            fields in btree_map(KEY, value(), 0..5),
            pairs in btree_map("[a-c]", "[a-c]?", 0..3),
            revision in any::<u64>(),
        ) {
            let mut object = Object::from_map(fields.into_iter().collect());
            object.as_map_mut().retain(|key, value| key != "metadata" || value.is_object());
            object.remove(&["metadata", "labels"]);
            for (key, value) in pairs {
                object.set(&["metadata", "labels", &key], value);
            }
            let entry = ObjectEntry { value: codec::encode(&object), revision };
            prop_assert_eq!(&entry.value, &object.to_json());
            codec::set_revision(&mut object, revision);
            let mut unversioned = object.clone();
            unversioned.remove(&["metadata", "resourceVersion"]);
            prop_assert_eq!(codec::encode(&object), unversioned.to_json());

            prop_assert!(labels(&entry.value).eq(object.labels()));
            let kind = object.get(&["kind"]).and_then(Value::as_str);
            prop_assert_eq!(plain_text(&entry.value, ["kind"]), kind.filter(|kind| !kind.contains(['"', '\\'])));
            prop_assert_eq!(
                written(|out| write_partial_object(out, &entry, "v")).into_value(),
                json!({"apiVersion": "v", "kind": "PartialObjectMetadata", "metadata": object.get(&["metadata"])})
            );
            prop_assert_eq!(&written(|out| write_object(out, &entry, TypeFields::Keep)), &object);
            object.as_map_mut().retain(|key, _| key != "kind" && key != "apiVersion");
            prop_assert_eq!(written(|out| write_object(out, &entry, TypeFields::Omit)), object);
        }

        #[test]
        fn malformed_input_gives_bounded_output(text in SYNTAX) {
            let entry = ObjectEntry { value: text.into(), revision: u64::MAX };
            let mut out = Vec::new();
            write_object(&mut out, &entry, TypeFields::Keep);
            prop_assert!(out.len() <= entry.value.len() + MAX_ADDED_BYTES);
            prop_assert_eq!(labels(&entry.value).count(), 0);
        }
    }
}
