//! Checks and canonicalizes values without fields. Errors are messages; the caller adds the path.

use serde::de::Unexpected;
use xebec_apimachinery::quantity::Quantity;
use xebec_apimachinery::time;
use xebec_json::Value;

use super::bytes;
use crate::schema_table::{
    FIELDS_V1, INT_OR_STRING, JSON, MICRO_TIME, QUANTITY, RAW_EXTENSION, Scalar, Shape, TIME, TypeSchema,
};

/// The message for bytes that are not base64. It does not quote the value, which may be a secret.
pub const NOT_BASE64: &str = "not base64: encode it, or for a Secret write plain text under `stringData`";

pub(super) fn decode_scalar(scalar: Scalar, value: &mut Value) -> Result<(), String> {
    match (scalar, &*value) {
        (Scalar::Bytes, Value::String(text)) => *value = bytes::canonical(text).ok_or(NOT_BASE64)?.into(),
        (Scalar::Int32 | Scalar::Int64, Value::Number(number)) if !number.is_f64() => {
            let fits = |number| scalar == Scalar::Int64 || i32::try_from(number).is_ok();
            if !number.as_i64().is_some_and(fits) {
                return Err(wrong_value(value, scalar_name(scalar)));
            }
        }
        (Scalar::String, Value::String(_))
        | (Scalar::Bool, Value::Bool(_))
        | (Scalar::Double, Value::Number(_))
        | (Scalar::Object, Value::Object(_))
        | (Scalar::Any, _) => {}
        _ => return Err(wrong_type(value, scalar_name(scalar))),
    }
    Ok(())
}

/// Decodes a named type that has a JSON form of its own, such as a quantity. Rejects values of other types.
pub(super) fn decode_named(schema: &TypeSchema, value: &mut Value) -> Result<(), String> {
    match (schema.name, &*value) {
        // Go's decoder ignores surrounding whitespace.
        (QUANTITY, Value::String(text)) => *value = canonical_quantity(text.trim())?,
        (QUANTITY, Value::Number(number)) => *value = canonical_quantity(&number.to_string())?,
        (INT_OR_STRING, Value::Number(_)) => decode_scalar(Scalar::Int32, value)?,
        (TIME | MICRO_TIME, Value::String(text)) if time::parse(text).is_none() => {
            return Err(wrong_value(value, "a time such as 2026-11-24T10:00:00Z"));
        }
        (TIME | MICRO_TIME | INT_OR_STRING, Value::String(_)) | (RAW_EXTENSION | FIELDS_V1 | JSON, _) => {}
        (_, Value::Object(_)) if schema.scalar == Some(Shape::Scalar(Scalar::Object)) => {}
        _ => return Err(wrong_type(value, schema.short_name())),
    }
    Ok(())
}

fn canonical_quantity(text: &str) -> Result<Value, String> {
    Quantity::parse(text).map(|quantity| quantity.to_string().into()).map_err(|error| error.to_string())
}

pub(super) fn wrong_type(value: &Value, expected: &str) -> String {
    format!("invalid type: {}, expected {expected}", unexpected(value))
}

fn wrong_value(value: &Value, expected: &str) -> String {
    format!("invalid value: {}, expected {expected}", unexpected(value))
}

fn unexpected(value: &Value) -> Unexpected<'_> {
    match value {
        Value::Null => Unexpected::Unit,
        Value::Bool(value) => Unexpected::Bool(*value),
        Value::Number(number) => match (number.as_i64(), number.as_u64()) {
            (Some(signed), _) => Unexpected::Signed(signed),
            (_, Some(unsigned)) => Unexpected::Unsigned(unsigned),
            _ => Unexpected::Float(number.as_f64().unwrap_or_default()),
        },
        Value::String(text) => Unexpected::Str(text),
        Value::Array(_) => Unexpected::Seq,
        Value::Object(_) => Unexpected::Map,
    }
}

fn scalar_name(scalar: Scalar) -> &'static str {
    match scalar {
        Scalar::String => "a string",
        Scalar::Bool => "a boolean",
        Scalar::Int32 => "i32",
        Scalar::Int64 => "i64",
        Scalar::Double => "f64",
        Scalar::Bytes => "a base64-encoded string",
        Scalar::Object => "a map",
        Scalar::Any => "any value",
    }
}
