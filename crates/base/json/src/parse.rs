//! Reads a [`Value`] from text, or from any format that serde knows.
//!
//! No key has a special meaning, so whatever a master has stored reads back the same everywhere. serde_json's own
//! `Value` takes a map with the key `$serde_json::private::RawValue` for JSON inside a string.

use std::fmt;
use std::str::FromStr;

use serde::de::{DeserializeOwned, DeserializeSeed, Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use smol_str::SmolStr;

use crate::{Map, Value};

/// The room that a map finds in [`OpenMaps`], so that it seldom grows.
const RESERVED_ENTRIES: usize = 16;

/// Parses one JSON value.
///
/// # Errors
/// The position and the reason.
pub fn parse(json: &[u8]) -> serde_json::Result<Value> {
    parse_as(json)
}

/// Like [`parse`], for any type.
///
/// # Errors
/// The position and the reason.
pub fn parse_as<T: DeserializeOwned>(json: &[u8]) -> serde_json::Result<T> {
    // One check of the whole text is faster than one of each string.
    str::from_utf8(json).map_or_else(|_| serde_json::from_slice(json), serde_json::from_str)
}

impl FromStr for Value {
    type Err = serde_json::Error;

    fn from_str(json: &str) -> serde_json::Result<Self> {
        serde_json::from_str(json)
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        ValueReader(&mut OpenMaps::new()).deserialize(deserializer)
    }
}

impl<'de> Deserialize<'de> for Map {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(MapReader(&mut OpenMaps::new()))
    }
}

/// The entries of the maps that have begun and not ended, the innermost last. Text does not tell the size of a map
/// in advance, so each is built at its end, with one allocation that fits.
type OpenMaps = Vec<(SmolStr, Value)>;

struct MapReader<'a>(&'a mut OpenMaps);

impl<'de> Visitor<'de> for MapReader<'_> {
    type Value = Map;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Map, A::Error> {
        let open = self.0;
        let start = open.len();
        open.reserve(RESERVED_ENTRIES);
        while let Some(key) = members.next_key()? {
            let value = members.next_value_seed(ValueReader(open))?;
            open.push((key, value));
        }
        Ok(open.drain(start..).collect())
    }
}

struct ValueReader<'a>(&'a mut OpenMaps);

impl<'de> DeserializeSeed<'de> for ValueReader<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for ValueReader<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any valid JSON value")
    }

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_some<D: Deserializer<'de>>(self, content: D) -> Result<Value, D::Error> {
        self.deserialize(content)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(item) = items.next_element_seed(ValueReader(self.0))? {
            list.push(item);
        }
        Ok(Value::Array(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, members: A) -> Result<Value, A::Error> {
        MapReader(self.0).visit_map(members).map(Value::Object)
    }
}
