//! Reads JSON into a [`Value`], so that whatever a master has stored reads back the same everywhere.
//!
//! serde_json's own `Deserialize` for `Value` and `Map` does not do that. It takes a map whose first key is
//! `$serde_json::private::RawValue` for JSON inside a string, and users choose the keys of many maps.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Deref;

use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

/// The levels that remain of JSON that cannot be read whole. Each costs a pass over the text.
const SALVAGED_LEVELS: usize = 32;

/// Any JSON, as a part of a type that derives `Deserialize`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct JsonTree(#[serde(deserialize_with = "deserialize")] pub Value);

impl Deref for JsonTree {
    type Target = Value;

    fn deref(&self) -> &Value {
        &self.0
    }
}

/// Parses one JSON value.
///
/// # Errors
/// The position and the reason.
pub fn parse(json: &[u8]) -> serde_json::Result<Value> {
    serde_json::from_slice::<JsonTree>(json).map(|tree| tree.0)
}

/// Reads a `Value`, for `#[serde(deserialize_with)]`.
///
/// # Errors
/// Those of the format.
pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
    deserializer.deserialize_any(ValueVisitor)
}

/// Reads a `Map`, for `#[serde(deserialize_with)]`.
///
/// # Errors
/// Those of the format, or the value is no map.
pub fn deserialize_map<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Map<String, Value>, D::Error> {
    deserializer.deserialize_map(MapVisitor)
}

/// Parses JSON with `null` in place of each value that cannot be read.
pub(crate) fn salvage(json: &str) -> Value {
    salvage_levels(json.trim_start(), SALVAGED_LEVELS).unwrap_or_default()
}

fn salvage_levels(json: &str, levels: usize) -> Option<Value> {
    // A `RawValue` may have any depth, and its numbers and escapes are not interpreted.
    let salvage_child = |child: &RawValue| salvage_levels(child.get(), levels - 1).unwrap_or_default();
    match json.as_bytes().first()? {
        b'{' | b'[' if levels == 0 => None,
        b'{' => {
            let members = serde_json::from_str::<BTreeMap<String, &RawValue>>(json).ok()?;
            Some(members.into_iter().map(|(key, child)| (key, salvage_child(child))).collect())
        }
        b'[' => {
            Some(serde_json::from_str::<Vec<&RawValue>>(json).ok()?.into_iter().map(salvage_child).collect())
        }
        _ => parse(json.as_bytes()).ok(),
    }
}

struct MapVisitor;

impl<'de> Visitor<'de> for MapVisitor {
    type Value = Map<String, Value>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Self::Value, A::Error> {
        let mut map = Map::new();
        while let Some((key, JsonTree(value))) = members.next_entry()? {
            map.insert(key, value);
        }
        Ok(map)
    }
}

struct ValueVisitor;

impl<'de> Visitor<'de> for ValueVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any valid JSON value")
    }

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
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
        while let Some(JsonTree(item)) = items.next_element()? {
            list.push(item);
        }
        Ok(Value::Array(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, members: A) -> Result<Value, A::Error> {
        MapVisitor.visit_map(members).map(Value::Object)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::object::Object;

    #[test]
    fn a_number_keeps_its_last_digit() {
        for text in
            ["0.9313225746154785", "51.248178375505404", "-93.31137037688033", "2.2250738585072014e-308"]
        {
            assert_eq!(parse(text.as_bytes()).expect("JSON").as_f64(), text.parse().ok(), "{text}");
        }
    }

    #[test]
    fn the_private_keys_of_serde_json_are_ordinary_keys() {
        for key in ["$serde_json::private::RawValue", "$serde_json::private::Number"] {
            for content in [json!("x"), json!("1"), json!(r#"{"other":true}"#), json!([null, -1, 0.5])] {
                let value = json!({key: content, "list": [{key: content}]});
                let text = value.to_string();
                assert_eq!(parse(text.as_bytes()).expect("JSON"), value);
                assert_eq!(Object::from_json(text.as_bytes()).expect("an object").into_value(), value);
                assert_eq!(JsonTree::deserialize(&value).expect("a tree").0, value);
                assert_eq!(salvage(&text), value);
            }
        }
    }

    #[test]
    fn the_most_extreme_numbers_stay_readable() {
        for step in 0..1000 {
            let largest = f64::from_bits(f64::MAX.to_bits() - step);
            let text = json!([largest, -largest, f64::from_bits(step), u64::MAX, i64::MIN]).to_string();
            assert!(parse(text.as_bytes()).is_ok(), "{text}");
        }
    }

    #[test]
    fn an_unreadable_value_leaves_the_others() {
        let nested = |levels| format!("{}null{}", "[".repeat(levels), "]".repeat(levels));
        for (unreadable, rest) in [
            ("1e999", "null"),
            (r#""\ud800""#, "null"),
            (nested(5000).as_str(), nested(SALVAGED_LEVELS - 1).as_str()),
        ] {
            let text = format!(r#"{{"a":{unreadable},"b":[1]}}"#);
            assert!(parse(text.as_bytes()).is_err());
            assert_eq!(salvage(&text).to_string(), format!(r#"{{"a":{rest},"b":[1]}}"#));
        }
        assert_eq!(salvage("{no JSON"), Value::Null);
    }
}
