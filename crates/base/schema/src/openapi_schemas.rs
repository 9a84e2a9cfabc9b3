//! The OpenAPI schemas of types and of all types that they refer to, from the schema table.

pub mod custom_schema;
mod descriptions;
pub mod v2_protobuf;
pub mod v2_schema;

use std::collections::BTreeSet;

use xebec_json::{Map, Value, json};

use crate::schema_table::{self, FieldSchema, GroupVersionKind, ListType, Scalar, Shape, TypeSchema};

/// The prefix of type names outside the schema table.
pub const PREFIX: &str = "io.k8s.";
/// The extension by which clients find the schema of a kind.
pub const GROUP_VERSION_KIND: &str = "x-kubernetes-group-version-kind";

/// The schemas of these types and of all types that they refer to, by name.
#[must_use]
pub fn reachable_from(roots: Vec<&TypeSchema>) -> Map {
    let mut pending = roots;
    let mut schemas = Map::new();
    let mut seen = BTreeSet::new();
    while let Some(definition) = pending.pop() {
        if seen.insert(definition.name) {
            schemas.insert(format!("{PREFIX}{}", definition.name), type_schema(definition));
            pending.extend(
                definition.fields.iter().filter_map(|field| schema_table::get(field.shape.reference()?)),
            );
        }
    }
    schemas
}

/// A reference to the schema of a type.
#[must_use]
pub fn reference(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{PREFIX}{name}")})
}

/// The value of the extension `x-kubernetes-group-version-kind`.
#[must_use]
pub fn kind(kind: GroupVersionKind) -> Value {
    json!({"group": kind.group, "version": kind.version, "kind": kind.kind})
}

/// Visits the schemas directly below a schema.
fn for_each_child(keywords: &mut Map, visit: fn(&mut Value)) {
    for (keyword, value) in keywords {
        match (keyword.as_str(), value) {
            ("properties", Value::Object(fields)) => fields.values_mut().for_each(visit),
            ("allOf" | "anyOf" | "oneOf", Value::Array(schemas)) => schemas.iter_mut().for_each(visit),
            ("items" | "additionalProperties" | "not", schema) => visit(schema),
            _ => {}
        }
    }
}

fn type_schema(definition: &TypeSchema) -> Value {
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
        schema[GROUP_VERSION_KIND] = definition.kinds.iter().copied().map(kind).collect();
    }
    if definition.atomic {
        schema["x-kubernetes-map-type"] = "atomic".into();
    }
    with_description(descriptions::for_type(definition), schema)
}

/// Scalars that have several JSON types.
fn scalar_type(definition: &TypeSchema, shape: &Shape) -> Value {
    match definition.name {
        schema_table::QUANTITY => json!({"oneOf": [{"type": "string"}, {"type": "number"}]}),
        schema_table::INT_OR_STRING => {
            json!({"format": "int-or-string", "oneOf": [{"type": "integer"}, {"type": "string"}]})
        }
        schema_table::TIME | schema_table::MICRO_TIME => json!({"type": "string", "format": "date-time"}),
        _ => shape_schema(shape),
    }
}

fn property(definition: &TypeSchema, field: &FieldSchema) -> Value {
    let mut keywords = Map::new();
    let default = field.default.and_then(|json| xebec_json::parse(json.as_bytes()).ok());
    let values: Vec<&str> = field.values().collect();
    for (key, value) in [
        ("description", descriptions::for_field(definition, field).map(Value::from)),
        ("default", default),
        ("enum", (!values.is_empty() && !is_collection(&field.shape)).then(|| values.into())),
        ("x-kubernetes-patch-merge-key", non_empty(field.merge_key)),
        ("x-kubernetes-patch-strategy", non_empty(field.patch_strategy)),
        (
            "x-kubernetes-map-type",
            field.atomic.map(|is_atomic| if is_atomic { "atomic" } else { "granular" }.into()),
        ),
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
        map.extend(keywords);
    }
    property
}

fn non_empty(text: &str) -> Option<Value> {
    (!text.is_empty()).then(|| text.into())
}

fn is_collection(shape: &Shape) -> bool {
    matches!(shape, Shape::List(_) | Shape::Map(_))
}

fn list_type(list: ListType) -> Value {
    match list {
        ListType::Atomic => "atomic",
        ListType::Set => "set",
        ListType::Map(_) => "map",
    }
    .into()
}

fn list_keys(list: ListType) -> Value {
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

fn with_description(text: Option<&str>, mut schema: Value) -> Value {
    if let Some(text) = text {
        schema["description"] = text.into();
    }
    schema
}
