//! Reduces the two versions of a Secret to the names of what differs.
//!
//! The result is built from named parts, so no other field gets through. Annotations count as data, because
//! kubectl and other tools copy the whole manifest into one.

use bytes::Bytes;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::field::{Field, FieldType, Map};
use xebec_model::object::metadata::{ANNOTATIONS, LABELS, OWNER_REFERENCES};
use xebec_model::secret;

/// What stands for a value before a change.
pub(crate) const OLD_VALUE: &str = "(old value)";
/// What stands for a value after it.
pub(crate) const NEW_VALUE: &str = "(new value)";

/// Replaces both versions with ones that hold no value.
pub(crate) fn hide(before: &mut Option<Bytes>, after: &mut Option<Bytes>) {
    let parse = |json: &Bytes| Object::from_json(json).unwrap_or_default();
    let old = before.as_ref().map(parse);
    let new = after.as_ref().map(parse);
    *before = old.as_ref().map(|old| without_values(old, new.as_ref(), OLD_VALUE));
    *after = new.as_ref().map(|new| without_values(new, old.as_ref(), NEW_VALUE));
}

/// One version with only the keys in which it differs from the other, each with `mark` as its value.
fn without_values(own: &Object, other: Option<&Object>, mark: &str) -> Bytes {
    let metadata = json!({"name": own.name(), "namespace": own.namespace(), "uid": own.uid()});
    let mut hidden = Object::from_typed(&json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "immutable": secret::IMMUTABLE.get(own),
    }));
    secret::TYPE.copy(own, &mut hidden);
    if other.is_none() {
        OWNER_REFERENCES.copy(own, &mut hidden);
    }
    mark_changed_keys(secret::DATA, own, other, mark, &mut hidden);
    mark_changed_keys(ANNOTATIONS, own, other, mark, &mut hidden);
    mark_changed_keys(LABELS, own, other, mark, &mut hidden);
    hidden.to_json().into()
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
