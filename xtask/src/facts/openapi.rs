//! Reads types and fields from Kubernetes' OpenAPI v3 description.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};
use xebec_json::Value;

/// The prefix of all type names. The table omits it.
const PREFIX: &str = "io.k8s.";

/// The schema of a named type.
#[derive(Debug)]
pub(crate) struct TypeSchema {
    pub(crate) kinds: Vec<GroupVersionKind>,
    /// Set if the type is a scalar instead of a struct.
    pub(crate) scalar: Option<ValueShape>,
    /// Applied as a whole, never field by field.
    pub(crate) atomic: bool,
    pub(crate) fields: Vec<FieldSchema>,
}

/// A group, version and kind that a type is sent as.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct GroupVersionKind {
    pub(crate) group: String,
    pub(crate) version: String,
    pub(crate) kind: String,
}

impl GroupVersionKind {
    pub(crate) fn is_stable(&self) -> bool {
        !self.version.contains("alpha") && !self.version.contains("beta")
    }
}

/// The schema of a struct field.
#[derive(Debug)]
pub(crate) struct FieldSchema {
    pub(crate) name: String,
    pub(crate) shape: ValueShape,
    pub(crate) required: bool,
    /// As JSON; zero values are left out.
    pub(crate) default: Option<String>,
    pub(crate) patch_strategy: Option<String>,
    pub(crate) merge_key: Option<String>,
    pub(crate) list_type: Option<String>,
    pub(crate) list_map_keys: Vec<String>,
    pub(crate) map_type: Option<String>,
}

/// The type of a value.
#[derive(Debug)]
pub(crate) enum ValueShape {
    /// `string`, `bool`, `int32`, `int64`, `double`, `bytes`, `object` or `any`.
    Scalar(&'static str),
    /// Another type, without the common prefix.
    Type(String),
    List(Box<ValueShape>),
    Map(Box<ValueShape>),
}

impl ValueShape {
    /// The named type of the value or of its elements.
    pub(crate) fn reference(&self) -> Option<&str> {
        match self {
            Self::Scalar(_) => None,
            Self::Type(name) => Some(name),
            Self::List(inner) | Self::Map(inner) => inner.reference(),
        }
    }
}

/// Reads all types from a folder with one file per group version.
///
/// # Errors
/// When a file has an unexpected format.
pub(crate) fn read(folder: &Path) -> Result<BTreeMap<String, TypeSchema>> {
    let mut schemas = BTreeMap::new();
    for file in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = file?.path();
        let document: Value = serde_json::from_slice(&fs::read(&path)?)?;
        let types = document["components"]["schemas"].as_object();
        for (name, value) in types.into_iter().flatten() {
            let schema = parse_type(value).with_context(|| format!("{name} in {}", path.display()))?;
            schemas.insert(short_name(name).to_owned(), schema);
        }
    }
    Ok(schemas)
}

fn short_name(name: &str) -> &str {
    name.strip_prefix(PREFIX).unwrap_or(name)
}

fn parse_type(value: &Value) -> Result<TypeSchema> {
    let kinds = items(value, "x-kubernetes-group-version-kind").map(|kind| GroupVersionKind {
        group: text(kind, "group").unwrap_or_default(),
        version: text(kind, "version").unwrap_or_default(),
        kind: text(kind, "kind").unwrap_or_default(),
    });
    let required: Vec<&str> = items(value, "required").filter_map(Value::as_str).collect();
    let properties = value["properties"].as_object();
    let fields = properties.into_iter().flatten().map(|(name, property)| {
        parse_field(name, property, required.contains(&name.as_str())).with_context(|| name.clone())
    });
    Ok(TypeSchema {
        kinds: kinds.collect(),
        scalar: if properties.is_some() { None } else { Some(parse_shape(value)?) },
        atomic: value["x-kubernetes-map-type"] == "atomic",
        fields: fields.collect::<Result<_>>()?,
    })
}

fn parse_field(name: &str, value: &Value, required: bool) -> Result<FieldSchema> {
    Ok(FieldSchema {
        name: name.to_owned(),
        shape: parse_shape(value)?,
        required,
        default: value.get("default").filter(|value| !is_zero(value)).map(Value::to_string),
        patch_strategy: text(value, "x-kubernetes-patch-strategy"),
        merge_key: text(value, "x-kubernetes-patch-merge-key"),
        list_type: text(value, "x-kubernetes-list-type"),
        list_map_keys: items(value, "x-kubernetes-list-map-keys")
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .collect(),
        map_type: text(value, "x-kubernetes-map-type"),
    })
}

/// The description has a zero default for every field without `omitempty`. These are not real defaults.
fn is_zero(value: &Value) -> bool {
    *value == "" || *value == 0 || *value == false || value.as_object().is_some_and(|map| map.is_empty())
}

fn parse_shape(value: &Value) -> Result<ValueShape> {
    let all_of = &value["allOf"][0];
    if let Some(reference) = text(value, "$ref").or_else(|| text(all_of, "$ref")) {
        let (_, name) = reference.rsplit_once('/').context("malformed $ref")?;
        return Ok(ValueShape::Type(short_name(name).to_owned()));
    }
    let kind = value["type"].as_str();
    let format = value["format"].as_str();
    Ok(match (kind, format) {
        (Some("array"), _) => ValueShape::List(Box::new(parse_shape(&value["items"])?)),
        (Some("object"), _) if value["additionalProperties"].is_object() => {
            ValueShape::Map(Box::new(parse_shape(&value["additionalProperties"])?))
        }
        (Some("object"), _) => ValueShape::Scalar("object"),
        (Some("string"), Some("byte")) => ValueShape::Scalar("bytes"),
        (Some("string"), _) => ValueShape::Scalar("string"),
        (Some("boolean"), _) => ValueShape::Scalar("bool"),
        (Some("integer"), Some("int32")) => ValueShape::Scalar("int32"),
        (Some("integer"), _) => ValueShape::Scalar("int64"),
        (Some("number"), _) => ValueShape::Scalar("double"),
        (None, _) => ValueShape::Scalar("any"),
        other => bail!("unknown type: {other:?}"),
    })
}

fn text(value: &Value, key: &str) -> Option<String> {
    Some(value.get(key)?.as_str()?.to_owned())
}

fn items<'a>(value: &'a Value, key: &str) -> impl Iterator<Item = &'a Value> {
    value[key].as_array().into_iter().flatten()
}
