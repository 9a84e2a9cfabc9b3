//! Encodes objects, lists and watch events as protobuf.
//!
//! The objects have passed decoding, so their values have the types of the table. Any other value is
//! skipped.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use xebec_apimachinery::time;
use xebec_json::{Map, Value};

use super::{MAGIC, MessageWriter, message_type};
use crate::schema_table::{self, JSON_SCHEMA, LIST_META, OBJECT_META, Scalar, Shape, TypeSchema};

/// Encodes an object or a list. Returns `None` for kinds without a protobuf form, such as custom ones.
#[must_use]
pub fn encode(object: &Map) -> Option<Vec<u8>> {
    let api_version = object.get("apiVersion")?.as_str()?;
    let kind = object.get("kind")?.as_str()?;
    if let Some(list) = ListEncoder::new(object) {
        let items = object.get("items").and_then(Value::as_array).into_iter().flatten();
        let items: Vec<u8> = items.filter_map(Value::as_object).flat_map(|item| list.item(item)).collect();
        return Some([list.start(items.len()), items].concat());
    }
    let layout = ObjectLayout::for_kind(api_version, kind)?;
    let mut out = envelope(api_version, kind);
    out.message(2, |out| layout.write_object(out, object));
    Some(out.finish())
}

fn envelope(api_version: &str, kind: &str) -> MessageWriter {
    let mut out = MessageWriter::after(MAGIC);
    out.message(1, |out| {
        out.text(1, api_version);
        out.text(2, kind);
    });
    out
}

/// Encodes a list item by item: its start, and then each item.
pub struct ListEncoder {
    layout: ObjectLayout,
    envelope: Vec<u8>,
    metadata: Vec<u8>,
}

impl ListEncoder {
    /// The encoder for a list, whose items it ignores. `None` if it is no list or has no protobuf form.
    #[must_use]
    pub fn new(list: &Map) -> Option<Self> {
        let api_version = list.get("apiVersion")?.as_str()?;
        let kind = list.get("kind")?.as_str()?;
        let layout = ObjectLayout::for_kind(api_version, kind.strip_suffix("List")?)?;
        let mut metadata = MessageWriter::after(&[]);
        write_metadata(&mut metadata, LIST_META, list);
        Some(Self { layout, envelope: envelope(api_version, kind).finish(), metadata: metadata.finish() })
    }

    /// What precedes items that have this length together.
    #[must_use]
    pub fn start(&self, items_bytes: usize) -> Vec<u8> {
        let mut out = MessageWriter::after(&self.envelope);
        out.header(2, self.metadata.len() + items_bytes);
        [&out.finish()[..], &self.metadata].concat()
    }

    /// Encodes an item.
    #[must_use]
    pub fn item(&self, item: &Map) -> Vec<u8> {
        let mut out = MessageWriter::after(&[]);
        out.message(2, |out| self.layout.write_object(out, item));
        out.finish()
    }
}

/// Encodes an event of a watch, after its length in four bytes. Returns `None` where [`encode`] does.
#[must_use]
pub fn watch_frame(event_type: &str, object: &Map) -> Option<Vec<u8>> {
    let object = encode(object)?;
    let mut out = MessageWriter::after(&[0; 4]);
    out.text(1, event_type);
    out.message(2, |out| out.bytes(1, &object));
    let mut frame = out.finish();
    let (length, event) = frame.split_first_chunk_mut()?;
    *length = u32::try_from(event.len()).ok()?.to_be_bytes();
    Some(frame)
}

/// The fields of an object's message.
#[derive(Clone, Copy)]
enum ObjectLayout {
    Whole(&'static TypeSchema),
    MetadataOnly,
}

impl ObjectLayout {
    fn for_kind(api_version: &str, kind: &str) -> Option<Self> {
        match (api_version, kind) {
            ("meta.k8s.io/v1", "PartialObjectMetadata") => Some(Self::MetadataOnly),
            _ => message_type(api_version, kind).map(Self::Whole),
        }
    }

    fn write_object(self, out: &mut MessageWriter, object: &Map) {
        match self {
            Self::Whole(schema) => write_fields(out, schema, object),
            Self::MetadataOnly => write_metadata(out, OBJECT_META, object),
        }
    }
}

fn write_metadata(out: &mut MessageWriter, type_name: &str, object: &Map) {
    if let Some(metadata) = object.get("metadata") {
        out.message(1, |out| write_type(out, type_name, metadata));
    }
}

fn write_fields(out: &mut MessageWriter, schema: &TypeSchema, map: &Map) {
    for (name, value) in map.iter().filter(|(_, value)| !value.is_null()) {
        if let Some(field) = schema.field(name) {
            write_nested(out, &field.numbers, &field.shape, value);
        }
    }
}

/// Each field of an inlined struct gets a message of its own. Decoders merge messages of the same number.
fn write_nested(out: &mut MessageWriter, numbers: &[u32], shape: &Shape, value: &Value) {
    match numbers {
        [] => {}
        [number] => write_value(out, *number, shape, value),
        [number, inner @ ..] => out.message(*number, |out| write_nested(out, inner, shape, value)),
    }
}

fn write_value(out: &mut MessageWriter, number: u32, shape: &Shape, value: &Value) {
    match (shape, value) {
        (Shape::Type(name), _) => out.message(number, |out| write_type(out, name, value)),
        (Shape::List(item), Value::Array(items)) => {
            items.iter().for_each(|it| write_value(out, number, item, it))
        }
        (Shape::Map(item), Value::Object(map)) => {
            // Protobuf maps cannot contain lists, so a message with the list as field 1 wraps it.
            let numbers: &[u32] = if matches!(**item, Shape::List(_)) { &[2, 1] } else { &[2] };
            for (key, value) in map {
                out.message(number, |out| {
                    out.text(1, key);
                    write_nested(out, numbers, item, value);
                });
            }
        }
        (Shape::Scalar(Scalar::String), Value::String(text)) => out.text(number, text),
        (Shape::Scalar(Scalar::Bytes), Value::String(text)) => {
            out.bytes(number, &STANDARD.decode(text).unwrap_or_default())
        }
        (Shape::Scalar(Scalar::Bool), Value::Bool(value)) => out.integer(number, *value),
        (Shape::Scalar(Scalar::Int32 | Scalar::Int64), _) => out.integer(number, value.as_i64().unwrap_or(0)),
        (Shape::Scalar(Scalar::Double), _) => out.double(number, value.as_f64().unwrap_or(0.0)),
        _ => {}
    }
}

/// Writes the fields of the message of a named type.
fn write_type(out: &mut MessageWriter, name: &str, value: &Value) {
    match (name, value) {
        (schema_table::QUANTITY, Value::String(text)) => out.text(1, text),
        (schema_table::INT_OR_STRING, Value::String(text)) => {
            out.integer(1, 1);
            out.text(3, text);
        }
        (schema_table::INT_OR_STRING, _) => out.integer(2, value.as_i64().unwrap_or(0)),
        (schema_table::TIME | schema_table::MICRO_TIME, Value::String(text)) => {
            if let Some(time) = time::parse(text) {
                out.integer(1, time.as_second());
                out.integer(2, time.subsec_nanosecond());
            }
        }
        (schema_table::RAW_EXTENSION | schema_table::FIELDS_V1 | schema_table::JSON, _) => {
            out.text(1, &value.to_string())
        }
        _ => match (schema_table::get(name), value) {
            (Some(schema), Value::Object(map)) if schema.scalar.is_none() => write_fields(out, schema, map),
            (Some(schema), _) if name.starts_with(JSON_SCHEMA) && name != JSON_SCHEMA => {
                write_alternative(out, schema, value)
            }
            _ => {}
        },
    }
}

/// Writes a keyword of a custom kind's schema that takes either a schema or something else.
fn write_alternative(out: &mut MessageWriter, alternatives: &TypeSchema, value: &Value) {
    let is_schema_with_flag = alternatives.name.ends_with("OrBool") && value.is_object();
    if is_schema_with_flag {
        out.integer(1, true);
    }
    let number = if is_schema_with_flag || value.is_array() { 2 } else { 1 };
    write_value(out, number, Shape::Type(alternatives.name).for_value(value), value);
}
