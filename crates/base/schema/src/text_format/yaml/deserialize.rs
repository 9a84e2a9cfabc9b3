//! Reads a tree into a Rust type, for files that are not Kubernetes objects. As in an object, the type of a field
//! decides what a plain scalar means: `no` and `1.50` stay as they are in a string.

use std::collections::HashSet;
use std::fmt;

use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{self, DeserializeOwned, Deserializer, IntoDeserializer, Visitor};
use serde::forward_to_deserialize_any;

use super::YamlError;
use super::node::{MappingEntry, Node, Scalar};
use super::scalar::{PlainScalar, is_yaml_1_1_only, resolve};
use crate::field_path::{FieldPath, PathSegment};

/// What a plain scalar means where any type is allowed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PlainScalars {
    /// A number or a boolean, if all versions of YAML agree on that.
    Typed,
    /// A string.
    Verbatim,
}

pub(super) fn from_tree<T: DeserializeOwned>(
    root: Option<Node>,
    scalars: PlainScalars,
) -> Result<T, YamlError> {
    let empty = || Node::Scalar(Scalar { text: String::new(), is_plain: true, tag: None, line: 0 });
    let node = &root.unwrap_or_else(empty);
    let path = FieldPath::ROOT;
    T::deserialize(NodeReader { node, path, line: 0, scalars }).map_err(|error| error.inner)
}

/// An error, and whether it names its field yet.
#[derive(Debug, thiserror::Error)]
#[error("{inner}")]
struct ReadError {
    inner: YamlError,
    is_located: bool,
}

impl de::Error for ReadError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self { inner: YamlError::new(0, message.to_string()), is_located: false }
    }
}

#[derive(Clone, Copy)]
struct NodeReader<'a> {
    node: &'a Node,
    path: FieldPath<'a>,
    /// The line of the nearest key.
    line: usize,
    scalars: PlainScalars,
}

impl<'a> NodeReader<'a> {
    fn scalar(self) -> Option<&'a Scalar> {
        if let Node::Scalar(scalar) = self.node.target() { Some(scalar) } else { None }
    }

    /// The value of a scalar. Quotes or the tag `!!str` make it text.
    fn resolve(self) -> Option<PlainScalar> {
        let scalar = self.scalar()?;
        let is_text = !scalar.is_plain || scalar.tag.as_ref().is_some_and(|tag| tag.ends_with(":str"));
        Some(if is_text { PlainScalar::Text } else { resolve(&scalar.text) })
    }

    fn is_null(self) -> bool {
        self.resolve() == Some(PlainScalar::Null)
    }

    fn locate<T>(self, result: Result<T, ReadError>) -> Result<T, ReadError> {
        result.map_err(|error| {
            if error.is_located {
                return error;
            }
            let path = self.path.to_text();
            let colon = if path.is_empty() { "" } else { ": " };
            let line = self.scalar().map_or(self.line, |scalar| scalar.line);
            ReadError {
                inner: YamlError::new(line, format!("{path}{colon}{}", error.inner)),
                is_located: true,
            }
        })
    }

    fn visit_list<'de, V: Visitor<'de>>(&self, items: &[Node], visitor: V) -> Result<V::Value, ReadError> {
        let item =
            |(index, node)| NodeReader { node, path: self.path.child(PathSegment::Index(index)), ..*self };
        visitor.visit_seq(SeqDeserializer::new(items.iter().enumerate().map(item)))
    }

    fn visit_map<'de, V: Visitor<'de>>(
        &self,
        own: &[MappingEntry],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        let mut entries = Vec::new();
        let mut keys = HashSet::new();
        if let Some(again) = own.iter().find(|entry| !entry.is_merge && !keys.insert(&entry.key)) {
            let error = YamlError::new(again.line, "the map has this key twice");
            return Err(ReadError { inner: error, is_located: true });
        }
        collect_entries(own, &mut entries)?;
        keys.clear();
        let first_of_each = entries.into_iter().filter(|entry| keys.insert(&entry.key));
        visitor.visit_map(MapDeserializer::new(first_of_each.map(
            |MappingEntry { key, line, value, .. }| {
                let path = self.path.child(PathSegment::Field(key));
                (key.as_str(), NodeReader { node: value, path, line: *line, ..*self })
            },
        )))
    }

    fn visit_scalar<'de, V: Visitor<'de>>(self, text: &str, visitor: V) -> Result<V::Value, ReadError> {
        match self.resolve() {
            Some(PlainScalar::Null) => visitor.visit_unit(),
            _ if self.scalars == PlainScalars::Verbatim || is_yaml_1_1_only(text) => visitor.visit_str(text),
            Some(PlainScalar::Bool(value)) => visitor.visit_bool(value),
            Some(PlainScalar::Integer(number)) => number.deserialize_any(visitor).map_err(de::Error::custom),
            Some(PlainScalar::Float(number)) => visitor.visit_f64(number),
            _ => visitor.visit_str(text),
        }
    }
}

/// The entries of a map, and after them those that it merges with `<<`.
fn collect_entries<'a>(own: &'a [MappingEntry], all: &mut Vec<&'a MappingEntry>) -> Result<(), ReadError> {
    all.extend(own.iter().filter(|entry| !entry.is_merge));
    for merged in own.iter().filter(|entry| entry.is_merge).map(|entry| entry.value.target()) {
        for source in
            if let Node::Sequence(sources) = merged { sources } else { std::slice::from_ref(merged) }
        {
            let Node::Mapping(entries) = source.target() else {
                return Err(de::Error::custom("`<<` needs a map or a list of maps"));
            };
            collect_entries(entries, all)?;
        }
    }
    Ok(())
}

impl<'de> Deserializer<'de> for NodeReader<'_> {
    type Error = ReadError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        self.locate(match self.node.target() {
            Node::Scalar(scalar) => self.visit_scalar(&scalar.text, visitor),
            Node::Sequence(items) => self.visit_list(items, visitor),
            Node::Mapping(entries) => self.visit_map(entries, visitor),
            Node::Shared(_) => unreachable!("target() resolves all anchors"),
        })
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        match self.scalar() {
            Some(scalar) => self.locate(visitor.visit_str(&scalar.text)),
            None => self.deserialize_any(visitor),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        self.deserialize_str(visitor)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        match self.resolve() {
            Some(PlainScalar::Bool(value)) => visitor.visit_bool(value),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        if self.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        if self.is_null() {
            self.locate(self.visit_list(&[], visitor))
        } else {
            self.deserialize_any(visitor)
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        if self.is_null() { self.locate(self.visit_map(&[], visitor)) } else { self.deserialize_any(visitor) }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        _: &[&str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        self.deserialize_map(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        _: &[&str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        match self.scalar() {
            Some(scalar) => self.locate(visitor.visit_enum(scalar.text.as_str().into_deserializer())),
            None => self.deserialize_any(visitor),
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        visitor.visit_unit()
    }

    forward_to_deserialize_any! {
        i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char bytes byte_buf unit unit_struct newtype_struct tuple tuple_struct
        identifier
    }
}

impl IntoDeserializer<'_, ReadError> for NodeReader<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde::Deserialize;
    use xebec_json::{Value, json};

    use super::super::{PlainScalars, deserialize, deserialize_with};

    #[derive(Debug, Default, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    #[allow(dead_code, reason = "read by Debug")]
    struct Entry {
        name: String,
        is_on: bool,
        port: Option<u16>,
        children: Vec<Entry>,
    }

    #[test]
    fn the_type_of_a_field_decides_what_a_scalar_means() {
        let texts = [
            "",
            "{name: 1.50, is_on: yes, port: 80, children: null}",
            "children:\n- &first {name: no, port: 1}\n- {<<: *first, port: ~}",
            "children:\n- name: a\n  port: http",
            "children:\n- {}\n- nme: a",
            "name: a\nname: b",
            "<<: text",
        ];
        let results = texts.map(|text| match deserialize::<Entry>(text) {
            Ok(entry) => format!("{entry:?}\n"),
            Err(error) => format!("{error}\n"),
        });
        expect![[r#"
            Entry { name: "", is_on: false, port: None, children: [] }
            Entry { name: "1.50", is_on: true, port: Some(80), children: [] }
            Entry { name: "", is_on: false, port: None, children: [Entry { name: "no", is_on: false, port: Some(1), children: [] }, Entry { name: "no", is_on: false, port: None, children: [] }] }
            children[0].port: invalid type: string "http", expected u16 at line 3
            children[1]: unknown field `nme`, expected one of `name`, `is_on`, `port`, `children` at line 1
            the map has this key twice at line 2
            `<<` needs a map or a list of maps
        "#]].assert_eq(&results.concat());
    }

    #[test]
    fn untyped_scalars_keep_their_text_if_the_versions_of_yaml_differ() {
        let text = "[no, 010, true, 7, '7', !!str 7, 1.50, ~]";
        assert_eq!(deserialize(text), Ok(json!(["no", "010", true, 7, "7", "7", 1.5, null])));
        let verbatim = deserialize_with::<Value>(text, PlainScalars::Verbatim);
        assert_eq!(verbatim, Ok(json!(["no", "010", "true", "7", "7", "7", "1.50", null])));
    }
}
