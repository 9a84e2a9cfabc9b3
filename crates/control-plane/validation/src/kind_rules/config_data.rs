//! Validation shared by ConfigMaps and Secrets: keys, the size limit and `immutable`.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_kinds::strategy::config_data::{DataField, entries};
use xebec_model::config_map;
use xebec_model::field::{Json, Map};

use crate::field_ref::FieldRef;

/// The maximum size of all values together.
const MAX_BYTES: usize = 1024 * 1024;

/// Validates the keys, that no key is in two maps, and the total size.
pub(super) fn validate(
    object: &Object,
    fields: &[DataField],
    size: fn(DataField, &str) -> usize,
) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut bytes = 0;
    let first = entries(object, fields[0]);
    for &field in fields {
        for (key, value) in FieldRef::in_object(object, field).cast::<Map<Json>>().entries() {
            if let Err(why) = name::config_key(key) {
                let reported = xebec_json::json!(key);
                errors.push(<FieldRef>::new(value.path.clone(), Some(&reported)).invalid(&why));
            }
            if field != fields[0] && first.get(key).is_some() {
                errors.push(value.invalid("duplicate of key present in data"));
            }
            bytes += size(field, value.text());
        }
    }
    if bytes > MAX_BYTES {
        errors.push(<FieldRef>::new(fields[0].to_string().into(), None).too_long(MAX_BYTES));
    }
    errors
}

/// An immutable object stays immutable, and so do its data.
pub(super) fn validate_update(new: &Object, old: &Object, fields: &[DataField]) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if !config_map::IMMUTABLE.get(old) {
        return errors;
    }
    let why = "field is immutable when `immutable` is set";
    if !config_map::IMMUTABLE.get(new) {
        errors.push(FieldRef::in_object(new, config_map::IMMUTABLE).forbidden(why));
    }
    for &field in fields {
        let new = FieldRef::in_object(new, field);
        let old = FieldRef::in_object(old, field);
        if new.value != old.value && !(new.is_empty() && old.is_empty()) {
            errors.push(new.forbidden(why));
        }
    }
    errors
}

/// The number of bytes that a base64 string encodes.
pub(super) fn decoded_len(base64: &str) -> usize {
    let padding = base64.bytes().rev().take_while(|b| *b == b'=').count();
    (base64.len() / 4 * 3).saturating_sub(padding)
}
