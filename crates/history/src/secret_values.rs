//! Reduces the two versions of a Secret to the names of what differs.
//!
//! The result is built from named parts, so no other field gets through. Annotations count as data, because
//! kubectl and other tools copy the whole manifest into one.

use bytes::Bytes;
use serde_json::{Value, json};
use xebec_api::object::Object;
use xebec_model::field::{Field, FieldType, Map};
use xebec_model::object::metadata::{ANNOTATIONS, LABELS};
use xebec_model::secret;

/// What stands for a value before and after the change.
const MARKS: [&str; 2] = ["(old value)", "(new value)"];

pub(crate) fn hide(versions: [Option<Bytes>; 2]) -> [Option<Bytes>; 2] {
    let secrets = versions.map(|json| json.map(|json| Object::from_json(&json).unwrap_or_default()));
    [0, 1].map(|side| {
        let own = secrets[side].as_ref()?;
        let other = secrets[1 - side].as_ref();
        let metadata = json!({"name": own.name(), "namespace": own.namespace(), "uid": own.uid()});
        let mut hidden = Object::from_typed(&json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "immutable": secret::IMMUTABLE.get(own),
        }));
        mark_changed_keys(secret::DATA, own, other, MARKS[side], &mut hidden);
        mark_changed_keys(ANNOTATIONS, own, other, MARKS[side], &mut hidden);
        mark_changed_keys(LABELS, own, other, MARKS[side], &mut hidden);
        Some(hidden.to_json().into())
    })
}

fn mark_changed_keys<T: FieldType>(
    field: Field<Object, Map<T>>,
    own: &Object,
    other: Option<&Object>,
    mark: &str,
    hidden: &mut Object,
) {
    for key in field.get(own).keys() {
        if other.is_none_or(|other| field.get(other).json(key) != field.get(own).json(key)) {
            field.insert(hidden, key, Value::from(mark));
        }
    }
}
