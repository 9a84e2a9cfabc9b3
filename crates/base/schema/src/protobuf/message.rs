//! Decodes a protobuf message into a JSON map.
//!
//! A field can have several numbers, which form a path: where JSON flattens an embedded struct into
//! the outer one, protobuf nests a message.

use xebec_apimachinery::json_size::{MAP_BYTES, VALUE_BYTES};
use xebec_json::{Map, Value};

use super::scalars;
use super::wire::{FieldReader, Payload};
use super::{MAX_DEPTH, ProtobufError};
use crate::normal_form::is_omitted;
use crate::schema_table::{self, FieldSchema, JSON_SCHEMA, Scalar, Shape, TypeSchema};
use crate::text_format::budget::ByteBudget;

/// Decodes a message of a type.
pub(super) fn decode(schema: &TypeSchema, bytes: &[u8], budget: ByteBudget) -> Result<Map, ProtobufError> {
    MessageDecoder { depth: 0, budget }.fields(schema, bytes)
}

struct MessageDecoder {
    depth: usize,
    /// The memory that is left. Four bytes of a message can become a map.
    budget: ByteBudget,
}

impl MessageDecoder {
    fn fields(&mut self, schema: &TypeSchema, bytes: &[u8]) -> Result<Map, ProtobufError> {
        let mut map = Map::new();
        self.decode_into(schema, &mut Vec::new(), bytes, &mut map)?;
        self.budget.take(if map.is_empty() { 0 } else { MAP_BYTES })?;
        Ok(map)
    }

    /// Decodes a message with the fields of `schema` below the number path `numbers`.
    fn decode_into(
        &mut self,
        schema: &TypeSchema,
        numbers: &mut Vec<u32>,
        bytes: &[u8],
        map: &mut Map,
    ) -> Result<(), ProtobufError> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(ProtobufError::new("messages are nested too deeply"));
        }
        for field in FieldReader::new(bytes) {
            let (number, payload) = field?;
            numbers.push(number);
            if let Some(field) = schema.fields.iter().find(|field| field.numbers == *numbers) {
                self.add(field, payload, map).map_err(|error| error.with_parent(field.name))?;
            } else if schema.fields.iter().any(|field| field.numbers.starts_with(&numbers[..])) {
                self.decode_into(schema, numbers, payload.bytes()?, map)?;
            }
            numbers.pop();
        }
        self.depth -= 1;
        Ok(())
    }

    fn add(&mut self, field: &FieldSchema, payload: Payload<'_>, map: &mut Map) -> Result<(), ProtobufError> {
        match &field.shape {
            Shape::List(inner) => {
                let list = map.entry(field.name).or_insert_with(|| Value::Array(Vec::new()));
                let Value::Array(items) = list else { return Ok(()) };
                self.push(inner, payload, items)
            }
            Shape::Map(inner) => {
                let (key, value) = self.entry(inner, payload.bytes()?)?;
                let values = map.entry(field.name).or_insert_with(|| Value::Object(Map::new()));
                if let Value::Object(values) = values {
                    self.budget.take(if values.is_empty() { MAP_BYTES } else { 0 })?;
                    values.insert(key, value);
                }
                Ok(())
            }
            shape => {
                let value = self.value(shape, payload)?;
                // Clients always send the zero of fields that are not pointers in Go.
                if !is_omitted(field, &value) {
                    map.insert(field.name.to_owned(), value);
                }
                Ok(())
            }
        }
    }

    /// Adds an item to a list, or several if numbers are packed.
    fn push(
        &mut self,
        shape: &Shape,
        payload: Payload<'_>,
        items: &mut Vec<Value>,
    ) -> Result<(), ProtobufError> {
        if let (Shape::Scalar(scalar), Payload::Bytes(bytes)) = (shape, payload)
            && scalars::is_number(*scalar)
        {
            self.budget.take(bytes.len() * VALUE_BYTES)?;
            items.extend(scalars::decode_packed(*scalar, bytes)?);
            return Ok(());
        }
        items.push(self.value(shape, payload)?);
        Ok(())
    }

    /// Decodes a map entry: field 1 is the key, field 2 the value.
    fn entry(&mut self, shape: &Shape, bytes: &[u8]) -> Result<(String, Value), ProtobufError> {
        let mut key = String::new();
        let mut value = None;
        for field in FieldReader::new(bytes) {
            match field? {
                (1, payload) => key = payload.text()?.to_owned(),
                (2, payload) => value = Some(self.value(shape, payload)?),
                _ => {}
            }
        }
        let value = match value {
            Some(value) => value,
            None => self.value(shape, Payload::Bytes(&[]))?,
        };
        Ok((key, value))
    }

    fn value(&mut self, shape: &Shape, payload: Payload<'_>) -> Result<Value, ProtobufError> {
        self.budget.take(VALUE_BYTES)?;
        match shape {
            Shape::Scalar(Scalar::Object | Scalar::Any) => scalars::json(payload.bytes()?, &self.budget),
            Shape::Scalar(scalar) => scalars::decode_scalar(*scalar, payload),
            Shape::Type(name) => self.decode_type(name, payload.bytes()?),
            // Protobuf maps cannot contain lists, so a message with the list as field 1 wraps it.
            Shape::List(inner) => {
                let mut items = Vec::new();
                for field in FieldReader::new(payload.bytes()?) {
                    if let (1, payload) = field? {
                        self.push(inner, payload, &mut items)?;
                    }
                }
                Ok(items.into())
            }
            Shape::Map(_) => {
                Err(ProtobufError::new("protobuf does not support a map inside a list or a map"))
            }
        }
    }

    fn decode_type(&mut self, name: &str, bytes: &[u8]) -> Result<Value, ProtobufError> {
        if let Some(value) = scalars::decode_special_type(name, bytes, &self.budget)? {
            return Ok(value);
        }
        if let Some(alternatives) = SchemaAlternatives::for_type(name) {
            return self.alternative(alternatives, bytes);
        }
        let schema =
            schema_table::get(name).ok_or_else(|| ProtobufError::new(format!("unknown type {name}")))?;
        Ok(Value::Object(self.fields(schema, bytes)?))
    }

    fn alternative(
        &mut self,
        alternatives: SchemaAlternatives,
        bytes: &[u8],
    ) -> Result<Value, ProtobufError> {
        let mut found = Value::Null;
        let mut items = Vec::new();
        for field in FieldReader::new(bytes) {
            match (field?, alternatives) {
                ((1, payload), SchemaAlternatives::Bool) => found = Value::Bool(payload.varint()? != 0),
                ((2, payload), SchemaAlternatives::Bool)
                | ((1, payload), SchemaAlternatives::Schemas | SchemaAlternatives::Strings) => {
                    found = self.decode_type(JSON_SCHEMA, payload.bytes()?)?;
                }
                ((2, payload), SchemaAlternatives::Schemas) => {
                    items.push(self.decode_type(JSON_SCHEMA, payload.bytes()?)?)
                }
                ((2, payload), SchemaAlternatives::Strings) => items.push(payload.text()?.into()),
                _ => {}
            }
        }
        Ok(if items.is_empty() { found } else { items.into() })
    }
}

/// Parts of a custom resource's schema that are either a schema or the alternative named here.
#[derive(Clone, Copy)]
enum SchemaAlternatives {
    Bool,
    Schemas,
    Strings,
}

impl SchemaAlternatives {
    fn for_type(name: &str) -> Option<Self> {
        Some(match name.strip_prefix(JSON_SCHEMA)? {
            "OrBool" => Self::Bool,
            "OrArray" => Self::Schemas,
            "OrStringArray" => Self::Strings,
            _ => return None,
        })
    }
}
