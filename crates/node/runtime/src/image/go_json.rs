//! Reads JSON as Go's `encoding/json` reads it into a struct, since the tools that make and check images do.
//!
//! - A key matches a field in any case.
//! - Repeated keys apply in order. A later object or list is merged into the earlier one.
//! - `null` empties a list, a map or a pointer, and leaves anything else as it is.
//! - A missing field has its zero value.
//! - Invalid UTF-8 and lone surrogates become U+FFFD.
//!
//! Fields that the shape does not name are only checked for their syntax, and take no memory.

use std::fmt;

use serde::de::{Deserialize, DeserializeOwned, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::Error;
use serde_json::value::RawValue;
use xebec_json::{Map, Value};

/// The items of one list or object. Each takes up to a kilobyte of memory for three bytes of input.
const MAX_ITEMS: usize = 10_000;

/// A Go type.
pub(super) enum JsonShape {
    Text,
    Number,
    TextMap,
    /// A map whose values mean nothing. Any other type counts as empty, as it does in earlier releases.
    KeySet,
    List(&'static JsonShape),
    Struct(&'static [(&'static str, JsonShape)]),
    /// A pointer, or a list that may be nil. Its zero value is `null`.
    Optional(&'static JsonShape),
}

/// Where a document comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DocumentSource {
    /// A registry or an archive. A field of the wrong type is an error.
    Outside,
    /// The store. An earlier release may have accepted the document, so it has no limits, and a field of the
    /// wrong type is ignored.
    Store,
}

/// Reads the fields that `shape` names, and passes them to `T` in its spelling.
pub(super) fn parse<T: DeserializeOwned>(
    bytes: &[u8],
    shape: &JsonShape,
    source: DocumentSource,
) -> Result<T, Error> {
    let mut value = shape.zero();
    shape.merge(serde_json::from_str(&String::from_utf8_lossy(bytes))?, &mut value, source)?;
    xebec_json::from_value(&value)
}

impl JsonShape {
    fn zero(&self) -> Value {
        match self {
            Self::Text => "".into(),
            Self::Number => 0.into(),
            Self::TextMap | Self::KeySet => Map::new().into(),
            Self::List(_) => Value::Array(Vec::new()),
            Self::Struct(fields) => fields.iter().map(|(name, shape)| (*name, shape.zero())).collect(),
            Self::Optional(_) => Value::Null,
        }
    }

    /// `target` has this shape before and after.
    fn merge(&self, json: &RawValue, target: &mut Value, source: DocumentSource) -> Result<(), Error> {
        if json.get() == "null" {
            if matches!(self, Self::TextMap | Self::KeySet | Self::List(_) | Self::Optional(_)) {
                *target = self.zero();
            }
            return Ok(());
        }
        let mut input = serde_json::Deserializer::from_str(json.get());
        match self {
            Self::Text => *target = GoString::deserialize(&mut input)?.0.into(),
            Self::Number => *target = u64::deserialize(&mut input)?.into(),
            Self::TextMap => {
                for (key, json) in input.deserialize_map(RawItems(source))? {
                    target[&key] = Self::Text.zero();
                    Self::Text.merge(json, &mut target[&key], source)?;
                }
            }
            Self::KeySet if !json.get().starts_with('{') => {}
            Self::KeySet => {
                for (key, _) in input.deserialize_map(RawItems(source))? {
                    target[&key] = Map::new().into();
                }
            }
            Self::List(shape) => {
                let items = input.deserialize_seq(RawItems(source))?;
                let list = target.as_array_mut().expect("the target has the shape of a list");
                list.resize_with(items.len(), || shape.zero());
                for ((_, json), item) in items.into_iter().zip(list) {
                    shape.merge(json, item, source)?;
                }
            }
            Self::Struct(fields) => {
                for (key, json) in input.deserialize_map(RawItems(source))? {
                    let Some((name, shape)) = fields.iter().find(|(name, _)| is_field(&key, name)) else {
                        continue;
                    };
                    let merged = shape.merge(json, &mut target[*name], source);
                    if source == DocumentSource::Outside {
                        merged.map_err(|error| Error::custom(format!("{name}: {error}")))?;
                    }
                }
            }
            Self::Optional(shape) => {
                if target.is_null() {
                    *target = shape.zero();
                }
                shape.merge(json, target, source)?;
            }
        }
        Ok(())
    }
}

/// Go folds case by Unicode's rules, in which the long s and the Kelvin sign are forms of ASCII letters.
fn is_field(key: &str, name: &str) -> bool {
    let fold = |letter: char| match letter {
        '\u{17f}' => 's',
        '\u{212a}' => 'k',
        _ => letter.to_ascii_lowercase(),
    };
    key.chars().map(fold).eq(name.chars().map(fold))
}

/// Splits an object into its keys and unparsed values. The items of a list get empty keys.
struct RawItems(DocumentSource);

impl RawItems {
    fn collect<T, E: serde::de::Error>(
        self,
        mut next: impl FnMut() -> Result<Option<T>, E>,
    ) -> Result<Vec<T>, E> {
        let mut items = Vec::new();
        while let Some(item) = next()? {
            if items.len() == MAX_ITEMS && self.0 == DocumentSource::Outside {
                return Err(E::custom(format!("more than {MAX_ITEMS} items")));
            }
            items.push(item);
        }
        Ok(items)
    }
}

impl<'de> Visitor<'de> for RawItems {
    type Value = Vec<(String, &'de RawValue)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the list or object that the specification defines")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        self.collect(|| Ok(list.next_element()?.map(|json| (String::new(), json))))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Self::Value, A::Error> {
        self.collect(|| Ok(object.next_entry()?.map(|(GoString(key), json)| (key, json))))
    }
}

/// A string that may have lone surrogates, which `serde_json` accepts only in bytes.
struct GoString(String);

impl<'de> Deserialize<'de> for GoString {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<GoString, D::Error> {
        input.deserialize_bytes(GoString(String::new()))
    }
}

impl Visitor<'_> for GoString {
    type Value = GoString;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_bytes<E>(mut self, bytes: &[u8]) -> Result<GoString, E> {
        for chunk in bytes.utf8_chunks() {
            self.0.push_str(chunk.valid());
            // A surrogate arrives as three invalid bytes, of which this is the first.
            if chunk.invalid() == [0xed] {
                self.0.push(char::REPLACEMENT_CHARACTER);
            }
        }
        Ok(self)
    }
}
