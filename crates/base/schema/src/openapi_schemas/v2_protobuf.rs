//! Encodes an OpenAPI 2 document as gnostic's `openapi.v2.Document`, the only form that client-go reads.

use std::collections::BTreeMap;

use xebec_json::{SmolStr, Value};

use crate::protobuf::MessageWriter;

/// The keys of a message's scalar fields, and their numbers.
type FieldNumbers = [(&'static str, u32)];

const METHODS: &FieldNumbers =
    &[("get", 2), ("put", 3), ("post", 4), ("delete", 5), ("options", 6), ("head", 7), ("patch", 8)];
#[rustfmt::skip]
const SCHEMA_SCALARS: &FieldNumbers = &[
    ("$ref", 1), ("format", 2), ("title", 3), ("description", 4), ("exclusiveMaximum", 8),
    ("exclusiveMinimum", 10), ("maxLength", 11), ("minLength", 12), ("pattern", 13), ("maxItems", 14),
    ("minItems", 15), ("uniqueItems", 16), ("maxProperties", 17), ("minProperties", 18), ("required", 19),
];
const SCHEMA_DOUBLES: &FieldNumbers = &[("multipleOf", 6), ("maximum", 7), ("minimum", 9)];

/// Joins a document from its head, and the results of [`encode_path`] and [`encode_schema`].
#[must_use]
pub fn encode(
    head: &Value,
    paths: BTreeMap<String, Vec<u8>>,
    definitions: BTreeMap<String, Vec<u8>>,
) -> Vec<u8> {
    let mut out = MessageWriter::default();
    write_scalar(&mut out, 1, &head["swagger"]);
    out.message(2, |out| write_scalars(out, &head["info"], &[("title", 1), ("version", 2)]));
    out.message(8, |out| write_encoded(out, 2, paths));
    out.message(9, |out| write_encoded(out, 1, definitions));
    out.finish()
}

/// Encodes the operations of a path.
#[must_use]
pub fn encode_path(path: &Value) -> Vec<u8> {
    let mut out = MessageWriter::default();
    write_path(&mut out, path);
    out.finish()
}

/// Encodes a definition.
#[must_use]
pub fn encode_schema(schema: &Value) -> Vec<u8> {
    let mut out = MessageWriter::default();
    write_schema(&mut out, schema);
    out.finish()
}

fn write_encoded(out: &mut MessageWriter, number: u32, entries: BTreeMap<String, Vec<u8>>) {
    for (name, value) in entries {
        out.message(number, |out| {
            out.text(1, &name);
            out.bytes(2, &value);
        });
    }
}

fn write_path(out: &mut MessageWriter, path: &Value) {
    for (method, number) in METHODS {
        if let Some(operation) = path.get(method) {
            out.message(*number, |out| write_operation(out, operation));
        }
    }
    write_parameters(out, 9, path);
}

fn write_operation(out: &mut MessageWriter, operation: &Value) {
    write_scalars(out, operation, &[("produces", 6), ("consumes", 7)]);
    write_parameters(out, 8, operation);
    out.message(9, |out| write_named(out, 1, entries(&operation["responses"]), write_response));
    write_extensions(out, 13, operation);
}

fn write_response(out: &mut MessageWriter, response: &Value) {
    out.message(1, |out| {
        write_scalar(out, 1, &response["description"]);
        write_wrapped_schema(out, 2, &response["schema"]);
    });
}

fn write_parameters(out: &mut MessageWriter, number: u32, parent: &Value) {
    for parameter in parent["parameters"].as_array().into_iter().flatten() {
        out.message(number, |out| out.message(1, |out| write_parameter(out, parameter)));
    }
}

fn write_parameter(out: &mut MessageWriter, parameter: &Value) {
    if parameter["in"] == "body" {
        return out.message(1, |out| {
            write_scalars(out, parameter, &[("name", 2), ("in", 3)]);
            out.message(5, |out| write_schema(out, &parameter["schema"]));
        });
    }
    let (variant, type_number) = if parameter["in"] == "query" { (3, 6) } else { (4, 5) };
    let fields = [("required", 1), ("in", 2), ("name", 4), ("type", type_number)];
    out.message(2, |out| out.message(variant, |out| write_scalars(out, parameter, &fields)));
}

fn write_schema(out: &mut MessageWriter, schema: &Value) {
    write_scalars(out, schema, SCHEMA_SCALARS);
    for (keyword, number) in SCHEMA_DOUBLES {
        if let Some(value) = schema[keyword].as_f64() {
            out.double(*number, value);
        }
    }
    for value in schema["enum"].as_array().into_iter().flatten() {
        out.message(20, |out| write_any(out, value));
    }
    match &schema["additionalProperties"] {
        Value::Bool(allowed) => out.message(21, |out| out.integer(2, *allowed)),
        values => write_wrapped_schema(out, 21, values),
    }
    if let Some(name) = schema["type"].as_str() {
        out.message(22, |out| out.text(1, name));
    }
    write_wrapped_schema(out, 23, &schema["items"]);
    if let Some(properties) = schema.get("properties") {
        out.message(25, |out| write_named(out, 1, entries(properties), write_schema));
    }
    write_extensions(out, 31, schema);
}

fn write_wrapped_schema(out: &mut MessageWriter, number: u32, schema: &Value) {
    if schema.is_object() {
        out.message(number, |out| out.message(1, |out| write_schema(out, schema)));
    }
}

fn write_extensions(out: &mut MessageWriter, number: u32, parent: &Value) {
    write_named(out, number, entries(parent).filter(|(key, _)| key.starts_with("x-")), write_any);
}

/// The field takes YAML, which includes JSON.
fn write_any(out: &mut MessageWriter, value: &Value) {
    out.text(2, &value.to_string());
}

fn write_named<'v>(
    out: &mut MessageWriter,
    number: u32,
    entries: impl Iterator<Item = (&'v SmolStr, &'v Value)>,
    write_value: fn(&mut MessageWriter, &Value),
) {
    for (name, value) in entries {
        out.message(number, |out| {
            out.text(1, name);
            out.message(2, |out| write_value(out, value));
        });
    }
}

fn write_scalars(out: &mut MessageWriter, parent: &Value, fields: &FieldNumbers) {
    fields.iter().for_each(|(key, number)| write_scalar(out, *number, &parent[key]));
}

fn write_scalar(out: &mut MessageWriter, number: u32, value: &Value) {
    match value {
        Value::String(text) => out.text(number, text),
        Value::Bool(flag) => out.integer(number, *flag),
        Value::Number(count) => out.integer(number, count.as_i64().unwrap_or(0)),
        Value::Array(items) => items.iter().for_each(|item| write_scalar(out, number, item)),
        Value::Null | Value::Object(_) => {}
    }
}

fn entries(map: &Value) -> impl Iterator<Item = (&SmolStr, &Value)> {
    map.as_object().into_iter().flatten()
}
