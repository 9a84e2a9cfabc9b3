//! Parses JSON: one object, or several in sequence.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use xebec_apimachinery::json_size::{MAP_BYTES, VALUE_BYTES};
use xebec_json::{Map, Number, SmolStr, Value};

use super::ParsedValue;
use super::budget::ByteBudget;
use super::duplicates::DuplicateFields;
use crate::field_path::{FieldPath, PathSegment};

/// Parses a single JSON value.
///
/// # Errors
/// The position and the reason.
pub fn parse(bytes: &[u8]) -> serde_json::Result<ParsedValue> {
    parse_within(bytes, usize::MAX)
}

/// Like [`parse`], with as much memory as a document of `max_bytes` may take.
///
/// # Errors
/// The position and the reason.
pub fn parse_within(bytes: &[u8], max_bytes: usize) -> serde_json::Result<ParsedValue> {
    parse_from(bytes, &ByteBudget::for_tree(max_bytes))
}

/// Like [`parse`], and takes the memory from a budget.
pub(crate) fn parse_from(bytes: &[u8], budget: &ByteBudget) -> serde_json::Result<ParsedValue> {
    let mut json = serde_json::Deserializer::from_slice(bytes);
    let parsed = read(&mut json, budget)?;
    json.end()?;
    Ok(parsed)
}

/// Parses a sequence of JSON values. Each comes with the byte offset at which the previous one ended.
/// The first error is the last item.
pub fn parse_stream(text: &str) -> impl Iterator<Item = (usize, serde_json::Result<ParsedValue>)> + '_ {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<ParsedValue>();
    std::iter::from_fn(move || {
        let offset = values.byte_offset();
        values.next().map(|value| (offset, value))
    })
}

impl<'de> serde::Deserialize<'de> for ParsedValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        read(deserializer, &ByteBudget::new(usize::MAX))
    }
}

fn read<'de, D: Deserializer<'de>>(deserializer: D, budget: &ByteBudget) -> Result<ParsedValue, D::Error> {
    let duplicates = DuplicateFields::default();
    let value =
        ValueReader { path: FieldPath::ROOT, duplicates: &duplicates, budget }.deserialize(deserializer)?;
    Ok(duplicates.with_value(value))
}

/// Parses the value at a position.
struct ValueReader<'a> {
    path: FieldPath<'a>,
    duplicates: &'a DuplicateFields,
    budget: &'a ByteBudget,
}

impl ValueReader<'_> {
    fn child<'b>(&'b self, segment: PathSegment<'b>) -> ValueReader<'b> {
        ValueReader { path: self.path.child(segment), duplicates: self.duplicates, budget: self.budget }
    }
}

impl<'de> DeserializeSeed<'de> for ValueReader<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        self.budget.take(VALUE_BYTES).map_err(Error::custom)?;
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for ValueReader<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any valid JSON value")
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
        Ok(Number::from_f64(value).map_or(Value::Null, Value::Number))
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_string<E: Error>(self, value: String) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(item) = items.next_element_seed(self.child(PathSegment::Index(list.len())))? {
            list.push(item);
        }
        Ok(Value::Array(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Value, A::Error> {
        let mut map = Map::new();
        while let Some(name) = fields.next_key::<SmolStr>()? {
            if map.is_empty() {
                self.budget.take(MAP_BYTES).map_err(Error::custom)?;
            }
            let child = self.child(PathSegment::Field(&name));
            if map.contains_key(&name) {
                self.duplicates.record(&child.path);
            }
            let value = fields.next_value_seed(child)?;
            map.insert(name, value);
        }
        Ok(Value::Object(map))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use xebec_json::json;

    use super::super::duplicates::MAX_RECORDED;
    use super::*;

    fn read(text: &str) -> ParsedValue {
        parse(text.as_bytes()).expect("JSON")
    }

    #[test]
    fn duplicate_fields_are_reported_and_the_last_one_wins() {
        let text = r#"{"a": 1, "a": 2, "b": [{"c": 1}, {"c": 1, "c": null}], "d": {"e/f": {}, "e/f": {"g": 1, "g": 2}}}"#;
        let parsed = read(text);
        assert_eq!(parsed.duplicates, ["a", "b[1].c", "d.e/f", "d.e/f.g"]);
        assert_eq!(parsed.value, json!({"a": 2, "b": [{"c": 1}, {"c": null}], "d": {"e/f": {"g": 2}}}));
        assert_eq!(read(r#"{"a": 1, "a": 2, "a": 3}"#).duplicates, ["a"], "a path is reported once");
        let many: Vec<String> = (0..100).map(|number| format!("\"{number}\": 1, \"{number}\": 2")).collect();
        assert_eq!(read(&format!("{{{}}}", many.join(","))).duplicates.len(), MAX_RECORDED);
    }

    #[test]
    fn many_duplicate_fields_are_cheap() {
        let long = "x".repeat(1 << 20);
        let often = "\"a\": 1,".repeat(250_000);
        let parsed = read(&format!("{{\"{long}\": {{{often}\"b\": 1, \"b\": 2}}}}"));
        let [only] = parsed.duplicates.as_slice() else {
            panic!("{} paths are reported", parsed.duplicates.len())
        };
        assert!(only.starts_with("xxx") && only.len() < 300, "the path has {} bytes", only.len());
        assert_eq!(parsed.value[&long], json!({"a": 1, "b": 2}));
    }

    #[test]
    fn strings_are_unchanged() {
        let text = "{\"a\": \"\\ud83c\\udf89 x\u{85}y \u{2028} z\u{7f}\"}";
        assert_eq!(read(text).value, json!({"a": "🎉 x\u{85}y \u{2028} z\u{7f}"}));
    }

    #[test]
    fn streams_are_parsed_up_to_the_first_error() {
        let stream = |text| -> Vec<String> {
            let output = |(offset, parsed): (usize, serde_json::Result<ParsedValue>)| match parsed {
                Ok(parsed) => format!("{offset} {}", parsed.value),
                Err(error) => format!("{offset} error in line {}", error.line()),
            };
            parse_stream(text).map(output).collect()
        };
        assert_eq!(stream("{\"a\":1}{}\n{\"b\": 2} \n"), ["0 {\"a\":1}", "7 {}", "9 {\"b\":2}"]);
        assert_eq!(stream("{}\n{,}\n{}"), ["0 {}", "2 error in line 2"]);
        assert_eq!(stream(" \n"), [""; 0]);
    }

    fn value() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            any::<i64>().prop_map(Value::from),
            any::<u64>().prop_map(Value::from),
            any::<f64>().prop_map(Value::from),
            ".{0,4}".prop_map(Value::from),
        ];
        leaf.prop_recursive(4, 32, 4, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
                prop::collection::btree_map(r"[a-d]|\$serde_json::private::RawValue", inner, 0..4)
                    .prop_map(|map| Value::Object(map.into_iter().collect())),
            ]
        })
    }

    proptest! {
        #[test]
        fn values_are_unchanged(value in value()) {
            let text = value.to_string();
            let parsed = read(&text);
            prop_assert_eq!(&parsed.value, &xebec_json::parse(text.as_bytes()).expect("JSON"));
            prop_assert!(parsed.duplicates.is_empty());
        }
    }
}
