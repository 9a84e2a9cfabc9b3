//! A JSON `Deserializer` that tracks its position and records unknown fields, quantities and bytes.
//!
//! The generic methods are compiled once for each of about 500 `k8s-openapi` types. To keep the build
//! short, they do as little as possible and leave the rest to functions that are not generic.

use std::cell::RefCell;
use std::convert::Infallible;
use std::fmt;

use serde::de::value::StringDeserializer;
use serde::de::{DeserializeSeed, Expected, IntoDeserializer, MapAccess, SeqAccess, Visitor};
use serde::{Deserializer, de, forward_to_deserialize_any};
use serde_json::{Map, Value};
use xebec_api::error::FieldError;
use xebec_api::quantity::Quantity;

use super::{DecodeFindings, bytes};
use crate::field_path::{FieldPath, PathSegment};

/// The maximum number of reported unknown fields, as in Kubernetes. A body can have very many.
const MAX_UNKNOWN_FIELDS: usize = 100;
/// The maximum length of a field name. A longer key is not a typo.
const MAX_FIELD_NAME_BYTES: usize = 64;

/// Decodes `value` as `T` and returns the findings.
pub(super) fn walk<T: de::DeserializeOwned>(value: &Value) -> Result<DecodeFindings, FieldError> {
    let findings = RefCell::new(DecodeFindings::default());
    let root = RecordingDeserializer { value, path: FieldPath::ROOT, findings: &findings };
    T::deserialize(root).map_err(TypeMismatch::into_field_error)?;
    Ok(findings.into_inner())
}

/// Replaces the message of the base64 decoder, which does not help users who wrote plain text.
fn explain_base64_error(message: String) -> String {
    let base64 = [
        "Invalid symbol ",
        "Invalid byte ",
        "Invalid last symbol ",
        "Invalid input length",
        "Invalid padding",
    ];
    if base64.iter().any(|start| message.starts_with(start)) {
        // The decoder's message quotes a byte of what may be a secret.
        return "not base64: encode it, or for a Secret write plain text under `stringData`".to_owned();
    }
    message
}

/// A value of the wrong type. It is boxed because every generated visitor passes it on many times.
#[derive(Debug)]
struct TypeMismatch(Box<MismatchDetails>);

#[derive(Debug)]
struct MismatchDetails {
    field: Option<String>,
    message: String,
}

impl TypeMismatch {
    /// Adds the path to an error that has none yet, so that the innermost path wins.
    #[cold]
    fn at(mut self, path: &FieldPath<'_>) -> Self {
        self.0.field.get_or_insert_with(|| path.to_text());
        self
    }

    fn into_field_error(self) -> FieldError {
        let MismatchDetails { field, message } = *self.0;
        FieldError::new("FieldValueTypeInvalid", field.unwrap_or_default(), explain_base64_error(message))
    }
}

impl fmt::Display for TypeMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.message)
    }
}

impl std::error::Error for TypeMismatch {}

impl de::Error for TypeMismatch {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self(Box::new(MismatchDetails { field: None, message: message.to_string() }))
    }
}

/// A visitor that accepts no value. It produces serde's type error on behalf of another visitor.
struct RejectingVisitor<'e>(&'e dyn Expected);

impl Visitor<'_> for RejectingVisitor<'_> {
    type Value = Infallible;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Expected::fmt(self.0, f)
    }
}

struct RecordingDeserializer<'a, 'p> {
    value: &'a Value,
    path: FieldPath<'p>,
    findings: &'p RefCell<DecodeFindings>,
}

impl<'a> RecordingDeserializer<'a, '_> {
    /// The error for a value that does not have the expected type.
    #[cold]
    fn reject(self, expected: &dyn Expected) -> TypeMismatch {
        let Err(error) = self.visit(RejectingVisitor(expected));
        error
    }

    fn record_unknown_fields(&self, map: &Map<String, Value>, fields: &'static [&'static str]) {
        for key in map.keys().filter(|key| !fields.contains(&key.as_str())) {
            let path = self.path.child(PathSegment::Field(key));
            let mut findings = self.findings.borrow_mut();
            findings.unknown_pointers.push(path.pointer());
            if findings.unknown.len() == MAX_UNKNOWN_FIELDS {
                continue;
            }
            let message = match closest_field(key, fields) {
                Some(guess) => format!("unknown field (did you mean {guess:?}?)"),
                None => "unknown field".to_owned(),
            };
            findings.unknown.push(FieldError::invalid(path.to_text(), message));
        }
    }

    fn visit<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, TypeMismatch> {
        let path = self.path;
        let outcome = match self.value {
            Value::Null => visitor.visit_unit(),
            Value::Bool(value) => visitor.visit_bool(*value),
            Value::Number(number) => number.deserialize_any(visitor).map_err(de::Error::custom),
            Value::String(text) => visitor.visit_borrowed_str(text),
            Value::Array(items) => visitor.visit_seq(ListItems { items, next: 0, parent: &self }),
            Value::Object(map) => visitor.visit_map(MapEntries::new(&self, map, false)),
        };
        outcome.map_err(|error| error.at(&path))
    }

    fn quantity<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, TypeMismatch> {
        let text = match self.value {
            // Go's decoder ignores surrounding whitespace.
            Value::String(text) => text.trim().to_owned(),
            Value::Number(number) => number.to_string(),
            _ => return self.visit(visitor),
        };
        self.findings.borrow_mut().quantities.push(self.path.pointer());
        if let Err(error) = Quantity::parse(&text) {
            return Err(de::Error::custom(error));
        }
        let inner: StringDeserializer<TypeMismatch> = text.into_deserializer();
        visitor.visit_newtype_struct(inner)
    }
}

impl<'a> Deserializer<'a> for RecordingDeserializer<'a, '_> {
    type Error = TypeMismatch;

    fn deserialize_any<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, TypeMismatch> {
        self.visit(visitor)
    }

    /// `k8s-openapi` calls this for bytes and timestamps. Timestamps are never valid base64. Plain
    /// strings use `deserialize_string`.
    fn deserialize_str<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, TypeMismatch> {
        let Some(text) = self.value.as_str().and_then(bytes::canonical) else {
            return self.visit(visitor);
        };
        let path = self.path;
        self.findings.borrow_mut().bytes.push((path.pointer(), text.clone()));
        visitor.visit_string(text).map_err(|error: TypeMismatch| error.at(&path))
    }

    fn deserialize_option<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, TypeMismatch> {
        if self.value.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'a>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, TypeMismatch> {
        let path = self.path;
        let outcome =
            if name == "Quantity" { self.quantity(visitor) } else { visitor.visit_newtype_struct(self) };
        outcome.map_err(|error| error.at(&path))
    }

    fn deserialize_struct<V: Visitor<'a>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, TypeMismatch> {
        let Value::Object(map) = self.value else { return Err(self.reject(&visitor)) };
        self.record_unknown_fields(map, fields);
        match visitor.visit_map(MapEntries::new(&self, map, true)) {
            Err(error) => Err(error.at(&self.path)),
            decoded => decoded,
        }
    }

    fn deserialize_seq<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, TypeMismatch> {
        let Value::Array(items) = self.value else { return Err(self.reject(&visitor)) };
        visitor.visit_seq(ListItems { items, next: 0, parent: &self })
    }

    forward_to_deserialize_any! {
        <V: Visitor<'a>>
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char string bytes byte_buf unit
        unit_struct tuple tuple_struct map enum identifier ignored_any
    }
}

struct ListItems<'a, 'w> {
    items: &'a [Value],
    next: usize,
    parent: &'w RecordingDeserializer<'a, 'w>,
}

impl<'a> SeqAccess<'a> for ListItems<'a, '_> {
    type Error = TypeMismatch;

    fn next_element_seed<T: DeserializeSeed<'a>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, TypeMismatch> {
        let Some(value) = self.items.get(self.next) else { return Ok(None) };
        let path = self.parent.path.child(PathSegment::Index(self.next));
        self.next += 1;
        seed.deserialize(RecordingDeserializer { value, path, findings: self.parent.findings }).map(Some)
    }
}

struct MapEntries<'a, 'w> {
    entries: serde_json::map::Iter<'a>,
    value: Option<(&'a str, &'a Value)>,
    is_struct: bool,
    parent: &'w RecordingDeserializer<'a, 'w>,
}

impl<'a, 'w> MapEntries<'a, 'w> {
    fn new(parent: &'w RecordingDeserializer<'a, 'w>, map: &'a Map<String, Value>, is_struct: bool) -> Self {
        Self { entries: map.iter(), value: None, is_struct, parent }
    }

    /// Moves to the next entry and returns its key.
    fn advance(&mut self) -> Option<&'a str> {
        let (key, value) = self.entries.next()?;
        self.value = Some((key, value));
        Some(key)
    }

    /// A deserializer for the value of the current entry.
    fn value_deserializer(&mut self) -> Result<RecordingDeserializer<'a, 'w>, TypeMismatch> {
        let (key, value) = self.value.take().ok_or_else(|| de::Error::custom("a value without a key"))?;
        let segment = if self.is_struct { PathSegment::Field(key) } else { PathSegment::Key(key) };
        let path = self.parent.path.child(segment);
        Ok(RecordingDeserializer { value, path, findings: self.parent.findings })
    }
}

impl<'a> MapAccess<'a> for MapEntries<'a, '_> {
    type Error = TypeMismatch;

    fn next_key_seed<K: DeserializeSeed<'a>>(&mut self, seed: K) -> Result<Option<K::Value>, TypeMismatch> {
        let Some(key) = self.advance() else { return Ok(None) };
        seed.deserialize(de::value::BorrowedStrDeserializer::new(key)).map(Some)
    }

    fn next_value_seed<V: DeserializeSeed<'a>>(&mut self, seed: V) -> Result<V::Value, TypeMismatch> {
        seed.deserialize(self.value_deserializer()?)
    }
}

/// The known field that is most similar to `key`, if it is similar enough.
fn closest_field(key: &str, fields: &'static [&'static str]) -> Option<&'static str> {
    if key.len() > MAX_FIELD_NAME_BYTES {
        return None;
    }
    let lower = key.to_lowercase();
    let distance = |field: &str| strsim::damerau_levenshtein(&lower, &field.to_lowercase());
    let best = fields.iter().copied().min_by_key(|field| distance(field))?;
    (distance(best) <= key.len().div_ceil(3).min(3)).then_some(best)
}
