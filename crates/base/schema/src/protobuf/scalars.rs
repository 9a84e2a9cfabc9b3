//! Decodes protobuf values that are not messages in JSON: scalars, and types with a special JSON
//! form.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use xebec_apimachinery::time;
use xebec_json::Value;

use super::ProtobufError;
use super::wire::{FieldReader, Payload, wrong_type};
use crate::schema_table::{self, Scalar};
use crate::text_format::budget::ByteBudget;
use crate::text_format::json::parse_from;

/// Decodes a scalar other than embedded JSON.
pub(super) fn decode_scalar(scalar: Scalar, payload: Payload<'_>) -> Result<Value, ProtobufError> {
    Ok(match (scalar, payload) {
        (Scalar::String, payload) => payload.text()?.into(),
        (Scalar::Bytes, payload) => STANDARD.encode(payload.bytes()?).into(),
        // A map entry without a value has the zero value.
        (_, Payload::Bytes([])) => Value::Null,
        (Scalar::Bool, payload) => (payload.varint()? != 0).into(),
        (Scalar::Int32, payload) => {
            i32::try_from(payload.varint()?.cast_signed()).map_err(|_| too_large())?.into()
        }
        (Scalar::Int64, payload) => payload.varint()?.cast_signed().into(),
        (Scalar::Double, Payload::Fixed64(bits)) => f64::from_bits(bits).into(),
        (Scalar::Double, Payload::Fixed32(bits)) => f64::from(f32::from_bits(bits)).into(),
        (Scalar::Double | Scalar::Object | Scalar::Any, _) => return Err(wrong_type()),
    })
}

fn too_large() -> ProtobufError {
    ProtobufError::new("number does not fit in 32 bits")
}

/// Whether a list of this type can be packed.
pub(super) fn is_number(scalar: Scalar) -> bool {
    matches!(scalar, Scalar::Bool | Scalar::Int32 | Scalar::Int64)
}

/// Decodes a packed list of numbers.
pub(super) fn decode_packed(scalar: Scalar, mut bytes: &[u8]) -> Result<Vec<Value>, ProtobufError> {
    let mut items = Vec::new();
    while !bytes.is_empty() {
        let number = prost::encoding::decode_varint(&mut bytes);
        let number = number.map_err(|_| ProtobufError::new("malformed protobuf"))?;
        items.push(decode_scalar(scalar, Payload::Varint(number))?);
    }
    Ok(items)
}

/// Decodes types whose JSON form is not a map of their fields; `None` for all others.
pub(super) fn decode_special_type(
    name: &str,
    bytes: &[u8],
    budget: &ByteBudget,
) -> Result<Option<Value>, ProtobufError> {
    Ok(Some(match name {
        schema_table::TIME => timestamp(bytes, time::rfc3339)?,
        schema_table::MICRO_TIME => timestamp(bytes, time::rfc3339_micro)?,
        schema_table::QUANTITY => quantity(bytes)?,
        schema_table::INT_OR_STRING => int_or_string(bytes)?,
        schema_table::RAW_EXTENSION | schema_table::FIELDS_V1 | schema_table::JSON => {
            match first_field(bytes)? {
                Some(payload) => json(payload.bytes()?, budget)?,
                None => Value::Null,
            }
        }
        _ => return Ok(None),
    }))
}

/// Field 1 of a message that has no other fields.
fn first_field(bytes: &[u8]) -> Result<Option<Payload<'_>>, ProtobufError> {
    let mut found = None;
    for field in FieldReader::new(bytes) {
        if let (1, payload) = field? {
            found = Some(payload);
        }
    }
    Ok(found)
}

/// Decodes embedded JSON.
pub(super) fn json(bytes: &[u8], budget: &ByteBudget) -> Result<Value, ProtobufError> {
    if bytes.is_empty() {
        return Ok(Value::Null);
    }
    parse_from(bytes, budget)
        .map(|parsed| parsed.value)
        .map_err(|error| ProtobufError::new(format!("invalid JSON: {error}")))
}

fn quantity(bytes: &[u8]) -> Result<Value, ProtobufError> {
    Ok(match first_field(bytes)? {
        Some(payload) if !payload.bytes()?.is_empty() => payload.text()?.into(),
        _ => "0".into(),
    })
}

/// Field 1 is the type, field 2 the number, field 3 the string.
fn int_or_string(bytes: &[u8]) -> Result<Value, ProtobufError> {
    let mut is_text = false;
    let mut number = 0_i64;
    let mut text = "";
    for field in FieldReader::new(bytes) {
        match field? {
            (1, payload) => is_text = payload.varint()? != 0,
            (2, payload) => number = payload.varint()?.cast_signed(),
            (3, payload) => text = payload.text()?,
            _ => {}
        }
    }
    Ok(if is_text { text.into() } else { number.into() })
}

/// Decodes seconds and nanoseconds. An empty message is an unset time.
fn timestamp(bytes: &[u8], format_time: fn(Timestamp) -> String) -> Result<Value, ProtobufError> {
    if bytes.is_empty() {
        return Ok(Value::Null);
    }
    let mut seconds = 0_i64;
    let mut nanoseconds = 0_i64;
    for field in FieldReader::new(bytes) {
        match field? {
            (1, payload) => seconds = payload.varint()?.cast_signed(),
            (2, payload) => nanoseconds = payload.varint()?.cast_signed(),
            _ => {}
        }
    }
    let nanoseconds = i32::try_from(nanoseconds).ok();
    let time = nanoseconds.and_then(|nanoseconds| Timestamp::new(seconds, nanoseconds).ok());
    Ok(format_time(time.ok_or_else(|| ProtobufError::new("timestamp is out of range"))?).into())
}
