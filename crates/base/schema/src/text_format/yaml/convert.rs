//! Converts a tree to JSON by the types of its fields: a plain `no` is false in a boolean field and
//! a string in a string field.
//!
//! The size of an alias is checked before it is expanded.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use xebec_files::text_file::{explain_stray_character, has_stray_space};
use xebec_json::{Map, Number, Value};

use super::super::ParsedValue;
use super::super::budget::ByteBudget;
use super::super::duplicates::DuplicateFields;
use super::YamlError;
use super::node::{MappingEntry, Node, Scalar};
use super::scalar::{PlainScalar, is_yaml_1_1_only, resolve};
use crate::field_path::{FieldPath, PathSegment};
use crate::schema_table::{self, Shape, TypeSchema};

/// Whole floating-point numbers below this limit are exact integers.
const MAX_EXACT: f64 = 9_007_199_254_740_992.0;

/// Converts a document to JSON. It has this type unless it names its kind.
pub(super) fn to_json(
    root: &Node,
    object_type: Option<&'static TypeSchema>,
    budget: &ByteBudget,
) -> Result<ParsedValue, YamlError> {
    let duplicates = DuplicateFields::default();
    let converter = Converter { budget, duplicates: &duplicates };
    let value = converter.value(
        root,
        &FieldPath::ROOT,
        object_type.map_or(ExpectedType::Anything, ExpectedType::Fields),
    )?;
    Ok(duplicates.with_value(value))
}

/// The expected type of a value.
#[derive(Clone, Copy)]
enum ExpectedType {
    /// Unknown. An object may still name its kind.
    Anything,
    /// An object with these fields.
    Fields(&'static TypeSchema),
    /// A list with objects of this type, such as the items of a `DeploymentList`.
    Items(&'static TypeSchema),
    List(&'static Shape),
    Map(&'static Shape),
    Text,
    /// A number. Also a quantity, and the name or number of a port.
    Number,
}

impl ExpectedType {
    fn from_shape(shape: &'static Shape) -> Self {
        match shape {
            Shape::List(item) => Self::List(item),
            Shape::Map(value) => Self::Map(value),
            Shape::Type(schema_table::QUANTITY | schema_table::INT_OR_STRING) => Self::Number,
            Shape::Type(name) => match schema_table::get(name) {
                Some(TypeSchema { scalar: Some(scalar), .. }) => Self::from_shape(scalar),
                Some(fields) => Self::Fields(fields),
                None => Self::Anything,
            },
            Shape::Scalar(schema_table::Scalar::String | schema_table::Scalar::Bytes) => Self::Text,
            Shape::Scalar(
                schema_table::Scalar::Int32 | schema_table::Scalar::Int64 | schema_table::Scalar::Double,
            ) => Self::Number,
            Shape::Scalar(
                schema_table::Scalar::Bool | schema_table::Scalar::Object | schema_table::Scalar::Any,
            ) => Self::Anything,
        }
    }

    /// The expected type of a map with these entries, which may name its kind.
    fn with_kind(self, entries: &[MappingEntry]) -> Self {
        let Self::Anything = self else { return self };
        let word = |key: &str| {
            let entry = entries.iter().find(|entry| entry.key == key)?;
            if let Node::Scalar(scalar) = entry.value.target() { Some(scalar.text.as_str()) } else { None }
        };
        let (Some(api_version), Some(kind)) = (word("apiVersion"), word("kind")) else { return self };
        match (schema_table::for_kind(api_version, kind), kind.strip_suffix("List")) {
            (Some(fields), _) => Self::Fields(fields),
            (None, Some(item)) => schema_table::for_kind(api_version, item).map_or(self, Self::Items),
            (None, None) => self,
        }
    }

    fn field(self, name: &str) -> Self {
        match self {
            Self::Fields(all) => {
                all.field(name).map_or(Self::Anything, |field| Self::from_shape(&field.shape))
            }
            Self::Items(item) if name == "items" => Self::Items(item),
            Self::Map(value) => Self::from_shape(value),
            _ => Self::Anything,
        }
    }

    fn item(self) -> Self {
        match self {
            Self::List(item) => Self::from_shape(item),
            Self::Items(item) => Self::Fields(item),
            _ => Self::Anything,
        }
    }

    /// Whether the value is a map or a list.
    fn is_collection(self) -> bool {
        matches!(self, Self::Fields(_) | Self::Items(_) | Self::List(_) | Self::Map(_))
    }
}

struct Converter<'a> {
    budget: &'a ByteBudget,
    duplicates: &'a DuplicateFields,
}

impl Converter<'_> {
    fn value(&self, node: &Node, path: &FieldPath<'_>, expected: ExpectedType) -> Result<Value, YamlError> {
        match node.target() {
            Node::Scalar(scalar) => {
                self.budget.take(scalar.text.len())?;
                let value = scalar_value(scalar, expected)?;
                // Strings have quotes in JSON.
                self.budget.take(if value.is_string() { 2 } else { 0 })?;
                Ok(value)
            }
            Node::Sequence(items) => {
                self.budget.take(2)?;
                let mut list = Vec::new();
                for (index, item) in items.iter().enumerate() {
                    self.budget.take(1)?;
                    list.push(self.value(item, &path.child(PathSegment::Index(index)), expected.item())?);
                }
                Ok(Value::Array(list))
            }
            Node::Mapping(entries) => {
                self.budget.take(2)?;
                let mut map = Map::new();
                self.fill(&mut map, entries, path, expected.with_kind(entries))?;
                Ok(Value::Object(map))
            }
            Node::Shared(_) => unreachable!("target() resolves all anchors"),
        }
    }

    /// Adds the entries of a map, then the merged entries that it does not have itself.
    fn fill(
        &self,
        map: &mut Map,
        entries: &[MappingEntry],
        path: &FieldPath<'_>,
        expected: ExpectedType,
    ) -> Result<(), YamlError> {
        for entry in entries.iter().filter(|entry| !entry.is_merge) {
            let child = path.child(PathSegment::Field(&entry.key));
            if map.contains_key(&entry.key) {
                self.duplicates.record(&child);
                self.duplicates.record_line(entry.line, &entry.key);
            }
            self.add(map, entry, &child, expected)?;
        }
        for entry in entries.iter().filter(|entry| entry.is_merge) {
            match entry.value.target() {
                Node::Sequence(sources) => {
                    for source in sources {
                        self.merge(map, source, entry.line, path, expected)?;
                    }
                }
                _ => self.merge(map, &entry.value, entry.line, path, expected)?,
            }
        }
        Ok(())
    }

    fn merge(
        &self,
        map: &mut Map,
        source: &Node,
        line: usize,
        path: &FieldPath<'_>,
        expected: ExpectedType,
    ) -> Result<(), YamlError> {
        let Node::Mapping(entries) = source.target() else {
            return Err(YamlError::new(line, "<<: expected a map, or a list of maps, to merge"));
        };
        let mut merged = Map::new();
        self.fill(&mut merged, entries, path, expected)?;
        for (key, value) in merged {
            map.entry(key).or_insert(value);
        }
        Ok(())
    }

    fn add(
        &self,
        map: &mut Map,
        entry: &MappingEntry,
        path: &FieldPath<'_>,
        expected: ExpectedType,
    ) -> Result<(), YamlError> {
        // No valid key contains such a space. It looks like a normal space, but does not separate tokens.
        if entry.is_plain && has_stray_space(&entry.key) {
            let why = explain_stray_character(&entry.key).unwrap_or_default();
            return Err(YamlError::new(entry.line, format!("{:?} is not a valid key: {why}", entry.key)));
        }
        self.budget.take(entry.key.len() + 4)?;
        let value = self.value(&entry.value, path, expected.field(&entry.key))?;
        map.insert(entry.key.clone(), value);
        Ok(())
    }
}

fn scalar_value(scalar: &Scalar, expected: ExpectedType) -> Result<Value, YamlError> {
    let text = scalar.text.as_str();
    let error = |why: String| Err(YamlError::new(scalar.line, why));
    let resolved = match scalar.tag.as_deref().map(|tag| tag.trim_start_matches("tag:yaml.org,2002:")) {
        None if !scalar.is_plain => return Ok(text.into()),
        None => resolve(text),
        Some("binary") => {
            let bytes = STANDARD.decode(text.replace(char::is_whitespace, "")).ok();
            return match bytes.and_then(|bytes| String::from_utf8(bytes).ok()) {
                Some(decoded) => Ok(decoded.into()),
                None => {
                    error("!!binary: expected base64-encoded text; remove the tag to keep the base64".into())
                }
            };
        }
        Some(tag @ ("int" | "float" | "bool" | "null")) => {
            let resolved = resolve(text);
            let fits = match &resolved {
                PlainScalar::Integer(_) => matches!(tag, "int" | "float"),
                PlainScalar::Float(_) => tag == "float",
                PlainScalar::Bool(_) => tag == "bool",
                PlainScalar::Null => tag == "null",
                PlainScalar::Text => false,
            };
            if !fits {
                return error(format!("{text:?} is not a valid !!{tag}"));
            }
            resolved
        }
        // `!!str`, and tags of other applications.
        Some(_) => return Ok(text.into()),
    };
    if expected.is_collection() && matches!(resolved, PlainScalar::Text) && has_stray_space(text) {
        let why = explain_stray_character(text).unwrap_or_default();
        return error(format!("{text:?} is parsed as a single string: {why}"));
    }
    let stays_text = match expected {
        ExpectedType::Text => is_yaml_1_1_only(text),
        ExpectedType::Number => matches!(resolved, PlainScalar::Bool(_)) && is_yaml_1_1_only(text),
        _ => false,
    };
    Ok(match resolved {
        _ if stays_text => text.into(),
        PlainScalar::Null => Value::Null,
        PlainScalar::Bool(value) => value.into(),
        PlainScalar::Integer(value) => value.into(),
        PlainScalar::Float(value) => match float(value, expected) {
            Some(number) => number.into(),
            None => {
                return error(format!(
                    "JSON cannot represent the number {text}: quote it to make it a string"
                ));
            }
        },
        PlainScalar::Text => text.into(),
    })
}

/// Converts a number without a fraction to an integer, as Go does: `1e3` replicas are 1000.
fn float(value: f64, expected: ExpectedType) -> Option<Number> {
    let is_integer =
        value.fract() == 0.0 && value.abs() < MAX_EXACT && !matches!(expected, ExpectedType::Text);
    #[allow(clippy::cast_possible_truncation, reason = "the value is an integer within range")]
    if is_integer { Some((value as i64).into()) } else { Number::from_f64(value) }
}
