//! Strict decoding: finds unknown fields, suggests the intended name, and canonicalizes quantities
//! and bytes.
//!
//! It runs the `Deserialize` implementation of the kind's `k8s-openapi` type, which names the known
//! fields. No second schema is needed.

mod bytes;
mod deserializer;
mod nulls;

use serde::de::DeserializeOwned;
use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::quantity::Quantity;

use crate::schema_table::TypeSchema;

/// The findings of [`inspect`] in an object that decodes.
#[derive(Debug, Default)]
pub struct DecodeFindings {
    /// One error per unknown field, for the first hundred: `spec.replcas: unknown field (did you mean
    /// "replicas"?)`.
    pub unknown: Vec<FieldError>,
    /// JSON pointers of all unknown fields.
    unknown_pointers: Vec<String>,
    /// JSON pointers of all quantities.
    quantities: Vec<String>,
    /// JSON pointers of bytes that are not in canonical base64, and their canonical form.
    bytes: Vec<(String, String)>,
}

/// Decodes an object's JSON as `T` and returns the findings.
///
/// # Errors
/// The first field of a wrong type.
pub fn inspect<T: DeserializeOwned>(value: &Value) -> Result<DecodeFindings, FieldError> {
    deserializer::walk::<T>(value)
}

/// Resolves nulls, checks the types with `inspect`, and canonicalizes quantities and bytes in place.
/// Returns the unknown fields, and removes them if `prune_unknown` is set. `schema` is only called if
/// the value contains a null.
///
/// # Errors
/// The first field of a wrong type.
pub fn normalize(
    value: &mut Value,
    schema: impl FnOnce() -> Option<&'static TypeSchema>,
    inspect: fn(&Value) -> Result<DecodeFindings, FieldError>,
    prune_unknown: bool,
) -> Result<Vec<FieldError>, FieldError> {
    nulls::resolve(schema, value);
    let findings = inspect(value)?;
    for pointer in &findings.quantities {
        canonicalize_quantity(value, pointer);
    }
    for (pointer, text) in &findings.bytes {
        if let Some(slot) = value.pointer_mut(pointer) {
            *slot = text.as_str().into();
        }
    }
    if prune_unknown {
        for pointer in &findings.unknown_pointers {
            remove(value, pointer);
        }
    }
    Ok(findings.unknown)
}

/// Removes a field by its JSON pointer.
fn remove(root: &mut Value, pointer: &str) {
    let Some((parent, field)) = pointer.rsplit_once('/') else { return };
    if let Some(Value::Object(map)) = root.pointer_mut(parent) {
        map.remove(&field.replace("~1", "/").replace("~0", "~"));
    }
}

fn canonicalize_quantity(root: &mut Value, pointer: &str) {
    let Some(slot) = root.pointer_mut(pointer) else { return };
    let text = slot.as_str().map_or_else(|| slot.to_string(), |text| text.trim().to_owned());
    if let Ok(quantity) = Quantity::parse(&text) {
        *slot = Value::String(quantity.to_string());
    }
}
