//! Static types. They also tell the evaluator how to read JSON: as a timestamp, a double or a set.

pub(crate) mod openapi;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

pub(crate) const DURATION: &str = "google.protobuf.Duration";
pub(crate) const TIMESTAMP: &str = "google.protobuf.Timestamp";
/// The identifiers that name types, as in `type(self) == string`.
pub(crate) const TYPE_NAMES: [&str; 11] =
    ["bool", "bytes", "double", "int", "list", "map", "null_type", "optional_type", "string", "type", "uint"];
pub(crate) const QUALIFIED_TYPE_NAMES: [&str; 7] =
    [DURATION, TIMESTAMP, "net.IP", "net.CIDR", "kubernetes.Quantity", "kubernetes.Semver", "kubernetes.URL"];

/// The type of an expression.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Type {
    /// Unknown until evaluation.
    #[default]
    Dyn,
    /// The type of `null`.
    Null,
    /// True or false.
    Bool,
    /// A signed integer of 64 bits.
    Int,
    /// An unsigned integer of 64 bits.
    Uint,
    /// A floating-point number.
    Double,
    /// Text.
    String,
    /// Bytes; base64 in JSON.
    Bytes,
    /// A span of time.
    Duration,
    /// A point in time.
    Timestamp,
    /// A list.
    List(Arc<CollectionType>),
    /// A map.
    Map(Arc<CollectionType>),
    /// A value that may be absent.
    Optional(Arc<Type>),
    /// Fields by their JSON names.
    Object(Arc<BTreeMap<String, Type>>),
    /// A type of a library, such as a quantity.
    Opaque(&'static str),
}

/// What is known of a list or map.
#[derive(Debug, Default, PartialEq)]
pub struct CollectionType {
    pub(crate) key: Type,
    pub(crate) item: Type,
    /// The greatest length that the schema allows; zero without a schema.
    pub(crate) max_len: u64,
    /// For a list whose order does not matter, the fields that identify an item. A set has none.
    pub(crate) list_keys: Option<Vec<String>>,
}

impl Type {
    pub(crate) fn list(item: Self) -> Self {
        Self::List(Arc::new(CollectionType { key: Self::Int, item, ..CollectionType::default() }))
    }

    pub(crate) fn map(key: Self, item: Self) -> Self {
        // With nested keys, a type could double in size at each step of an expression.
        let key = if key.depth() == 0 { key } else { Self::Dyn };
        Self::Map(Arc::new(CollectionType { key, item, ..CollectionType::default() }))
    }

    /// The type of a value that may be absent.
    #[must_use]
    pub fn optional(item: Self) -> Self {
        Self::Optional(Arc::new(item))
    }

    /// The type of the values in a list, map or optional.
    #[must_use]
    pub fn item(&self) -> &Self {
        match self {
            Self::List(collection) | Self::Map(collection) => &collection.item,
            Self::Optional(item) => item,
            _ => &Self::Dyn,
        }
    }

    /// The type of a field of an object or map.
    #[must_use]
    pub fn field(&self, name: &str) -> &Self {
        match self {
            Self::Object(fields) => fields.get(name).unwrap_or(&Self::Dyn),
            _ => self.item(),
        }
    }

    pub(crate) fn key(&self) -> &Self {
        match self {
            Self::List(collection) | Self::Map(collection) => &collection.key,
            _ => &Self::Dyn,
        }
    }

    /// How many lists, maps and optionals enclose each other.
    pub(crate) fn depth(&self) -> usize {
        if matches!(self, Self::List(_) | Self::Map(_) | Self::Optional(_)) {
            self.item().depth() + 1
        } else {
            0
        }
    }

    /// The type that covers both, unless they conflict.
    pub(crate) fn unify(&self, other: &Self) -> Option<Self> {
        match (self, other) {
            (Self::Null, Self::Null) => Some(Self::Null),
            (Self::Object(one), Self::Object(two)) if Arc::ptr_eq(one, two) => Some(self.clone()),
            (Self::Dyn | Self::Null, _)
            | (_, Self::Dyn | Self::Null)
            | (Self::Object(_), Self::Object(_)) => Some(Self::Dyn),
            (Self::List(one), Self::List(two)) => one.item.unify(&two.item).map(Self::list),
            (Self::Map(one), Self::Map(two)) => {
                Some(Self::map(one.key.unify(&two.key)?, one.item.unify(&two.item)?))
            }
            (Self::Optional(one), Self::Optional(two)) => one.unify(two).map(Self::optional),
            _ => (self == other).then(|| self.clone()),
        }
    }

    /// The type with this name, among those without parameters.
    pub(crate) fn from_name(name: &'static str) -> Self {
        match name {
            "dyn" => Self::Dyn,
            "bool" => Self::Bool,
            "int" => Self::Int,
            "uint" => Self::Uint,
            "double" => Self::Double,
            "string" => Self::String,
            "bytes" => Self::Bytes,
            "duration" => Self::Duration,
            "timestamp" => Self::Timestamp,
            _ => Self::Opaque(name),
        }
    }
}

impl fmt::Display for Type {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match self {
            Self::Dyn => "dyn",
            Self::Null => "null",
            Self::Bool => "bool",
            Self::Int => "int",
            Self::Uint => "uint",
            Self::Double => "double",
            Self::String => "string",
            Self::Bytes => "bytes",
            Self::Duration => "duration",
            Self::Timestamp => "timestamp",
            Self::Object(_) => "object",
            Self::Opaque(name) => name,
            Self::List(list) => return write!(formatter, "list({})", list.item),
            Self::Map(map) => return write!(formatter, "map({}, {})", map.key, map.item),
            Self::Optional(item) => return write!(formatter, "optional_type({item})"),
        };
        formatter.write_str(name)
    }
}

/// The JSON name of a field that is no identifier: `x__dash__y` is `x-y`, and `__in__` is `in`.
pub(crate) fn unescape(name: &str) -> Cow<'_, str> {
    const ESCAPES: [(&str, &str); 4] =
        [("__dash__", "-"), ("__dot__", "."), ("__slash__", "/"), ("__underscores__", "__")];
    if !name.contains("__") {
        return name.into();
    }
    let mut plain = String::new();
    let mut rest = name;
    while let Some(start) = rest.find("__") {
        let (escape, text) =
            ESCAPES.into_iter().find(|(escape, _)| rest[start..].starts_with(escape)).unwrap_or(("_", "_"));
        plain.extend([&rest[..start], text]);
        rest = &rest[start + escape.len()..];
    }
    plain.push_str(rest);
    let keyword = name.strip_prefix("__").and_then(|name| name.strip_suffix("__"));
    match keyword {
        Some(keyword) if plain == name => Cow::Borrowed(keyword),
        _ => plain.into(),
    }
}
