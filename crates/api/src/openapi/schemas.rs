//! The schemas of types and of all types that they refer to, from the schema table.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::{descriptions, paths};
use crate::facts::{self, Field, Kind, List, Scalar, Shape, Type};
use crate::resource::Resource;

/// The prefix of type names outside the schema table.
pub(super) const PREFIX: &str = "io.k8s.";

/// The body of a delete.
pub(super) const DELETE_OPTIONS: &str = "apimachinery.pkg.apis.meta.v1.DeleteOptions";
/// The response of operations that return no object.
pub(super) const STATUS: &str = "apimachinery.pkg.apis.meta.v1.Status";
const LIST_META: &str = "apimachinery.pkg.apis.meta.v1.ListMeta";
/// The schemas that every document needs.
const COMMON_TYPES: &[&str] = &[DELETE_OPTIONS, STATUS, LIST_META];
/// The body of a patch, which can be any object.
pub(super) const PATCH: &str = "apimachinery.pkg.apis.meta.v1.Patch";

/// The schemas of these resources, their lists and patches, and all types that they refer to.
pub(super) fn for_resources(rows: &[&Resource]) -> Map<String, Value> {
    let mut pending: Vec<&Type> = COMMON_TYPES.iter().filter_map(|name| facts::get(name)).collect();
    let mut schemas = Map::new();
    for row in rows {
        let Some(definition) = facts::of_kind(&row.api_version(), row.kind) else { continue };
        pending.push(definition);
        pending.extend(paths::bodies(row).filter_map(|(version, kind)| facts::of_kind(version, kind)));
        schemas.insert(format!("{PREFIX}{}List", definition.name), list_schema(row, definition));
    }
    schemas.insert(
        format!("{PREFIX}{PATCH}"),
        with_description(descriptions::describe(PATCH, ""), json!({"type": "object"})),
    );
    let mut seen = BTreeSet::new();
    while let Some(definition) = pending.pop() {
        if seen.insert(definition.name) {
            schemas.insert(format!("{PREFIX}{}", definition.name), type_schema(definition));
            pending.extend(definition.fields.iter().filter_map(|field| facts::get(field.shape.reference()?)));
        }
    }
    schemas
}

/// A reference to the schema of a type.
pub(super) fn reference(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{PREFIX}{name}")})
}

/// The value of the extension `x-kubernetes-group-version-kind`.
pub(super) fn kind(kind: Kind) -> Value {
    json!({"group": kind.group, "version": kind.version, "kind": kind.kind})
}

fn list_schema(row: &Resource, definition: &Type) -> Value {
    let name = format!("{}List", row.kind);
    let kind = json!([{"group": row.group, "version": row.versions[0], "kind": name}]);
    json!({
        "type": "object",
        "description": format!("A list of {} objects.", row.kind),
        "required": ["items"],
        "properties": {
            "apiVersion": {"type": "string"},
            "kind": {"type": "string"},
            "metadata": reference(LIST_META),
            "items": {"type": "array", "items": reference(definition.name)},
        },
        "x-kubernetes-group-version-kind": kind,
    })
}

fn type_schema(definition: &Type) -> Value {
    let mut schema = match &definition.scalar {
        Some(shape) => scalar_type(definition, shape),
        None => json!({"type": "object"}),
    };
    let required: Vec<&str> =
        definition.fields.iter().filter(|field| field.required).map(|field| field.name).collect();
    if !definition.fields.is_empty() {
        let fields =
            definition.fields.iter().map(|field| (field.name.to_owned(), property(definition, field)));
        schema["properties"] = Value::Object(fields.collect());
    }
    if !required.is_empty() {
        schema["required"] = required.into();
    }
    if !definition.kinds.is_empty() {
        schema["x-kubernetes-group-version-kind"] = definition.kinds.iter().copied().map(kind).collect();
    }
    if definition.atomic {
        schema["x-kubernetes-map-type"] = "atomic".into();
    }
    with_description(descriptions::describe(definition.name, ""), schema)
}

/// Scalars that have several JSON types.
fn scalar_type(definition: &Type, shape: &Shape) -> Value {
    match definition.name {
        facts::QUANTITY => json!({"oneOf": [{"type": "string"}, {"type": "number"}]}),
        facts::INT_OR_STRING => {
            json!({"format": "int-or-string", "oneOf": [{"type": "integer"}, {"type": "string"}]})
        }
        facts::TIME | facts::MICRO_TIME => json!({"type": "string", "format": "date-time"}),
        _ => shape_schema(shape),
    }
}

fn property(definition: &Type, field: &Field) -> Value {
    let mut keywords = Map::new();
    let default = field.default.and_then(|json| serde_json::from_str(json).ok());
    let values: Vec<&str> = field.values().collect();
    for (key, value) in [
        ("description", descriptions::describe(definition.name, field.name).map(Value::from)),
        ("default", default),
        ("enum", (!values.is_empty()).then(|| values.into()).filter(|_| !is_collection(&field.shape))),
        ("x-kubernetes-patch-merge-key", non_empty(field.merge_key)),
        ("x-kubernetes-patch-strategy", non_empty(field.patch_strategy)),
        ("x-kubernetes-map-type", field.atomic.then(|| "atomic".into())),
        ("x-kubernetes-list-type", field.list.map(list_type)),
        ("x-kubernetes-list-map-keys", field.list.map(list_keys).filter(|keys| *keys != json!([]))),
    ] {
        keywords.extend(value.map(|value| (key.to_owned(), value)));
    }
    let mut property = shape_schema(&field.shape);
    // OpenAPI does not allow other keywords next to a reference.
    if !keywords.is_empty() && property.get("$ref").is_some() {
        property = json!({"allOf": [property]});
    }
    if let Value::Object(map) = &mut property {
        map.append(&mut keywords);
    }
    property
}

fn non_empty(text: &str) -> Option<Value> {
    (!text.is_empty()).then(|| text.into())
}

fn is_collection(shape: &Shape) -> bool {
    matches!(shape, Shape::List(_) | Shape::Map(_))
}

fn list_type(list: List) -> Value {
    match list {
        List::Atomic => "atomic",
        List::Set => "set",
        List::Map(_) => "map",
    }
    .into()
}

fn list_keys(list: List) -> Value {
    list.keys().collect()
}

fn shape_schema(shape: &Shape) -> Value {
    match shape {
        Shape::Type(name) => reference(name),
        Shape::List(inner) => json!({"type": "array", "items": shape_schema(inner)}),
        Shape::Map(inner) => json!({"type": "object", "additionalProperties": shape_schema(inner)}),
        Shape::Scalar(scalar) => match scalar {
            Scalar::String => json!({"type": "string"}),
            Scalar::Bool => json!({"type": "boolean"}),
            Scalar::Int32 => json!({"type": "integer", "format": "int32"}),
            Scalar::Int64 => json!({"type": "integer", "format": "int64"}),
            Scalar::Double => json!({"type": "number", "format": "double"}),
            Scalar::Bytes => json!({"type": "string", "format": "byte"}),
            Scalar::Object => json!({"type": "object"}),
            Scalar::Any => json!({}),
        },
    }
}

fn with_description(text: Option<String>, mut schema: Value) -> Value {
    if let Some(text) = text {
        schema["description"] = text.into();
    }
    schema
}
