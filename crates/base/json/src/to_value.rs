//! Turns a Rust type into the [`Value`] whose text serde_json would write for it.

use serde::ser::{self, Error as _};
use serde::{Serialize, Serializer};
use serde_json::{Error, Result};
use smol_str::SmolStr;

use crate::{Map, Value};

/// Turns a Rust type into a value.
///
/// # Errors
/// It has no JSON form, such as a map whose keys are structs.
pub fn to_value(source: impl Serialize) -> Result<Value> {
    source.serialize(ValueWriter)
}

struct ValueWriter;

/// Collects the items of a sequence, a tuple or a tuple variant.
struct ListWriter {
    variant: Option<&'static str>,
    items: Vec<Value>,
}

/// Collects the entries of a map, a struct or a struct variant.
struct MapWriter {
    variant: Option<&'static str>,
    entries: Map,
    next_key: SmolStr,
}

/// The content of an enum's variant is wrapped in a map, with the variant's name as its key.
fn in_variant(variant: Option<&str>, content: Value) -> Value {
    match variant {
        Some(name) => Value::from_iter([(name, content)]),
        None => content,
    }
}

macro_rules! write_with_from {
    ($($method:ident: $source:ty),*) => {$(
        fn $method(self, source: $source) -> Result<Value> {
            Ok(source.into())
        }
    )*};
}

impl Serializer for ValueWriter {
    type Ok = Value;
    type Error = Error;
    type SerializeSeq = ListWriter;
    type SerializeTuple = ListWriter;
    type SerializeTupleStruct = ListWriter;
    type SerializeTupleVariant = ListWriter;
    type SerializeMap = MapWriter;
    type SerializeStruct = MapWriter;
    type SerializeStructVariant = MapWriter;

    write_with_from!(serialize_i8: i8, serialize_i16: i16, serialize_i32: i32, serialize_i64: i64);
    write_with_from!(serialize_u8: u8, serialize_u16: u16, serialize_u32: u32, serialize_u64: u64);
    write_with_from!(serialize_bool: bool, serialize_f64: f64, serialize_str: &str, serialize_bytes: &[u8]);

    fn serialize_i128(self, number: i128) -> Result<Value> {
        serde_json::Number::from_i128(number)
            .map(Value::Number)
            .ok_or_else(|| Error::custom("number out of range"))
    }

    fn serialize_u128(self, number: u128) -> Result<Value> {
        self.serialize_i128(number.try_into().unwrap_or(i128::MAX))
    }

    fn serialize_f32(self, number: f32) -> Result<Value> {
        self.serialize_f64(number.into())
    }

    fn serialize_char(self, character: char) -> Result<Value> {
        self.serialize_str(character.encode_utf8(&mut [0; 4]))
    }

    fn serialize_none(self) -> Result<Value> {
        Ok(Value::Null)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, content: &T) -> Result<Value> {
        to_value(content)
    }

    fn serialize_unit(self) -> Result<Value> {
        Ok(Value::Null)
    }

    fn serialize_unit_struct(self, _: &str) -> Result<Value> {
        Ok(Value::Null)
    }

    fn serialize_unit_variant(self, _: &str, _: u32, variant: &str) -> Result<Value> {
        Ok(variant.into())
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, content: &T) -> Result<Value> {
        to_value(content)
    }

    fn serialize_newtype_variant<T>(self, _: &str, _: u32, variant: &str, content: &T) -> Result<Value>
    where
        T: Serialize + ?Sized,
    {
        Ok(in_variant(Some(variant), to_value(content)?))
    }

    fn serialize_seq(self, length: Option<usize>) -> Result<ListWriter> {
        Ok(ListWriter { variant: None, items: Vec::with_capacity(length.unwrap_or(0)) })
    }

    fn serialize_tuple(self, length: usize) -> Result<ListWriter> {
        self.serialize_seq(Some(length))
    }

    fn serialize_tuple_struct(self, _: &str, length: usize) -> Result<ListWriter> {
        self.serialize_seq(Some(length))
    }

    fn serialize_tuple_variant(
        self,
        _: &str,
        _: u32,
        variant: &'static str,
        length: usize,
    ) -> Result<ListWriter> {
        Ok(ListWriter { variant: Some(variant), ..self.serialize_seq(Some(length))? })
    }

    fn serialize_map(self, length: Option<usize>) -> Result<MapWriter> {
        Ok(MapWriter {
            variant: None,
            entries: Map::with_capacity(length.unwrap_or(0)),
            next_key: SmolStr::default(),
        })
    }

    fn serialize_struct(self, _: &str, length: usize) -> Result<MapWriter> {
        self.serialize_map(Some(length))
    }

    fn serialize_struct_variant(
        self,
        _: &str,
        _: u32,
        variant: &'static str,
        length: usize,
    ) -> Result<MapWriter> {
        Ok(MapWriter { variant: Some(variant), ..self.serialize_map(Some(length))? })
    }
}

macro_rules! write_items {
    ($($kind:ident::$method:ident),*) => {$(
        impl ser::$kind for ListWriter {
            type Ok = Value;
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, item: &T) -> Result<()> {
                self.items.push(to_value(item)?);
                Ok(())
            }

            fn end(self) -> Result<Value> {
                Ok(in_variant(self.variant, Value::Array(self.items)))
            }
        }
    )*};
}

write_items!(SerializeSeq::serialize_element, SerializeTuple::serialize_element);
write_items!(SerializeTupleStruct::serialize_field, SerializeTupleVariant::serialize_field);

impl ser::SerializeMap for MapWriter {
    type Ok = Value;
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<()> {
        self.next_key = match to_value(key)? {
            Value::String(text) => text,
            scalar @ (Value::Bool(_) | Value::Number(_)) => scalar.to_string().into(),
            other => return Err(Error::custom(format!("the key {other} is not a string"))),
        };
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        self.entries.insert(std::mem::take(&mut self.next_key), to_value(value)?);
        Ok(())
    }

    fn end(self) -> Result<Value> {
        Ok(in_variant(self.variant, Value::Object(self.entries)))
    }
}

macro_rules! write_fields {
    ($($kind:ident),*) => {$(
        impl ser::$kind for MapWriter {
            type Ok = Value;
            type Error = Error;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Result<()> {
                self.entries.insert(SmolStr::new_static(name), to_value(value)?);
                Ok(())
            }

            fn end(self) -> Result<Value> {
                ser::SerializeMap::end(self)
            }
        }
    )*};
}

write_fields!(SerializeStruct, SerializeStructVariant);
