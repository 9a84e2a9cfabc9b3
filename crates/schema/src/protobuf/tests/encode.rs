//! Encodes JSON as protobuf with the schema table, as a Kubernetes client does.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use xebec_api::time;

use crate::schema_table::{self, Scalar, Shape, TypeSchema};

const SCHEMA: &str = "apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps";

/// Encodes a numeric field.
pub(super) fn varint(number: u32, value: u64) -> Vec<u8> {
    let mut out = Vec::new();
    prost::encoding::encode_key(number, prost::encoding::WireType::Varint, &mut out);
    prost::encoding::encode_varint(value, &mut out);
    out
}

/// Encodes a string, bytes or message field.
pub(super) fn bytes(number: u32, value: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    prost::encoding::encode_key(number, prost::encoding::WireType::LengthDelimited, &mut out);
    prost::encoding::encode_varint(value.len() as u64, &mut out);
    out.extend(value);
    out
}

/// Encodes a map as a message of a type.
pub(super) fn message(schema: &TypeSchema, value: &Value) -> Vec<u8> {
    let fields = schema.fields.iter().filter(|field| !field.numbers.is_empty());
    let present = fields.filter_map(|field| Some((field, value.get(field.name)?)));
    present.flat_map(|(field, value)| nested_field(&field.numbers, &field.shape, value)).collect()
}

fn nested_field(numbers: &[u32], shape: &Shape, value: &Value) -> Vec<u8> {
    match numbers {
        [] => Vec::new(),
        [number] => encode_field(*number, shape, value),
        [number, rest @ ..] => bytes(*number, &nested_field(rest, shape, value)),
    }
}

fn encode_field(number: u32, shape: &Shape, value: &Value) -> Vec<u8> {
    match shape {
        Shape::List(inner) => value
            .as_array()
            .into_iter()
            .flatten()
            .flat_map(|item| encode_field(number, inner, item))
            .collect(),
        Shape::Map(inner) => {
            let entries = value.as_object().into_iter().flatten();
            let entry = |(key, value): (&String, &Value)| {
                bytes(number, &[bytes(1, key.as_bytes()), encode_field(2, inner, value)].concat())
            };
            entries.flat_map(entry).collect()
        }
        Shape::Type(name) => bytes(number, &encode_type(name, value)),
        Shape::Scalar(scalar) => encode_scalar(number, *scalar, value),
    }
}

fn encode_scalar(number: u32, scalar: Scalar, value: &Value) -> Vec<u8> {
    let text = value.as_str().unwrap_or_default();
    match scalar {
        Scalar::String => bytes(number, text.as_bytes()),
        Scalar::Bytes => bytes(number, &STANDARD.decode(text).expect("base64")),
        Scalar::Bool => varint(number, u64::from(value == &Value::Bool(true))),
        Scalar::Int32 | Scalar::Int64 => varint(number, value.as_i64().expect("a number").cast_unsigned()),
        Scalar::Double => {
            let mut out = Vec::new();
            prost::encoding::double::encode(number, &value.as_f64().expect("a number"), &mut out);
            out
        }
        Scalar::Object | Scalar::Any => bytes(number, value.to_string().as_bytes()),
    }
}

fn encode_type(name: &str, value: &Value) -> Vec<u8> {
    match (name, value) {
        (schema_table::QUANTITY, _) => bytes(1, value.as_str().unwrap_or_default().as_bytes()),
        (schema_table::INT_OR_STRING, Value::String(text)) => {
            [varint(1, 1), bytes(3, text.as_bytes())].concat()
        }
        (schema_table::INT_OR_STRING, _) => varint(2, value.as_u64().expect("a number")),
        (schema_table::TIME | schema_table::MICRO_TIME, _) => {
            let time = time::parse(value.as_str().unwrap_or_default()).expect("a time");
            let nanoseconds = u64::try_from(time.subsec_nanosecond()).expect("not negative");
            [varint(1, time.as_second().cast_unsigned()), varint(2, nanoseconds)].concat()
        }
        (schema_table::RAW_EXTENSION | schema_table::FIELDS_V1 | schema_table::JSON, _) => {
            bytes(1, value.to_string().as_bytes())
        }
        _ => match (name.strip_prefix(SCHEMA), value) {
            (Some("OrBool"), Value::Bool(value)) => varint(1, u64::from(*value)),
            (Some("OrBool"), schema) => bytes(2, &encode_type(SCHEMA, schema)),
            (Some("OrArray"), Value::Array(schemas)) => {
                schemas.iter().flat_map(|schema| bytes(2, &encode_type(SCHEMA, schema))).collect()
            }
            (Some("OrStringArray"), Value::Array(texts)) => {
                texts.iter().flat_map(|text| bytes(2, text.as_str().unwrap_or_default().as_bytes())).collect()
            }
            (Some("OrArray" | "OrStringArray"), schema) => bytes(1, &encode_type(SCHEMA, schema)),
            _ => message(schema_table::get(name).expect("a schema"), value),
        },
    }
}
