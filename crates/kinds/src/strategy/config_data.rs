//! Validation shared by ConfigMaps and Secrets: keys, the size limit and `immutable`.

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;

use crate::field_ref::FieldRef;

/// The maximum size of all values together.
const MAX_BYTES: usize = 1024 * 1024;

/// Validates the keys, that no key is in two maps, and the total size.
pub(super) fn validate(object: &Object, fields: &[&str], size: fn(&str, &str) -> usize) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut bytes = 0;
    let first = FieldRef::field(object, fields[0]);
    for field in fields {
        for (key, value) in FieldRef::field(object, field).entries() {
            if let Err(why) = name::config_key(key) {
                let reported = serde_json::json!(key);
                errors.push(<FieldRef>::new(value.path.clone(), Some(&reported)).invalid(&why));
            }
            if *field != fields[0] && first.key(key).is_set() {
                errors.push(value.invalid("duplicate of key present in data"));
            }
            bytes += size(field, value.text());
        }
    }
    if bytes > MAX_BYTES {
        errors.push(
            <FieldRef>::new(fields[0].to_owned(), Some(&serde_json::Value::Null)).too_long(MAX_BYTES),
        );
    }
    errors
}

/// An immutable object stays immutable, and so do its data.
pub(super) fn validate_update(new: &Object, old: &Object, fields: &[&str]) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if !FieldRef::field(old, "immutable").is_true() {
        return errors;
    }
    let why = "field is immutable when `immutable` is set";
    if !FieldRef::field(new, "immutable").is_true() {
        errors.push(FieldRef::field(new, "immutable").forbidden(why));
    }
    for field in fields {
        let (new, old) = (FieldRef::field(new, field), FieldRef::field(old, field));
        if new.value != old.value && !(new.is_empty() && old.is_empty()) {
            errors.push(new.forbidden(why));
        }
    }
    errors
}

/// The number of keys in these fields.
pub(super) fn count(object: &Object, fields: &[&str]) -> String {
    let counts = fields.iter().map(|field| FieldRef::field(object, field).entries().len());
    counts.sum::<usize>().to_string()
}

/// The number of bytes that a base64 string encodes.
pub(super) fn decoded_len(base64: &str) -> usize {
    let padding = base64.bytes().rev().take_while(|b| *b == b'=').count();
    (base64.len() / 4 * 3).saturating_sub(padding)
}
