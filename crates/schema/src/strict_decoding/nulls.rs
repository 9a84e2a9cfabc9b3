//! Resolves `null` as Go does.
//!
//! A field that is `null` is not set. A `null` in a list, or under a user-defined key, is an empty
//! string: the key `app.conf:` of a ConfigMap without a value is an empty file.

use serde_json::{Map, Value};

use crate::schema_table::{self, Scalar, Shape};

/// Removes or replaces every `null` in a map.
pub(super) fn resolve(schema: impl FnOnce() -> Option<&'static schema_table::TypeSchema>, value: &mut Value) {
    if !has_null(value) {
        return;
    }
    if let (Some(schema), Value::Object(map)) = (schema(), &mut *value) {
        fill_fields(schema, map);
    }
    drop_nulls(value);
}

fn has_null(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Object(map) => map.values().any(has_null),
        Value::Array(items) => items.iter().any(has_null),
        _ => false,
    }
}

fn fill_fields(schema: &schema_table::TypeSchema, map: &mut Map<String, Value>) {
    for (name, value) in map {
        if let Some(field) = schema.field(name) {
            fill(&field.shape, value);
        }
    }
}

fn fill(shape: &Shape, value: &mut Value) {
    match (shape, value) {
        (Shape::Type(name), Value::Object(map)) => {
            if let Some(schema) = schema_table::get(name) {
                fill_fields(schema, map);
            }
        }
        (Shape::List(inner), Value::Array(items)) => items.iter_mut().for_each(|item| fill_item(inner, item)),
        (Shape::Map(inner), Value::Object(map)) => map.values_mut().for_each(|item| fill_item(inner, item)),
        _ => {}
    }
}

fn fill_item(shape: &Shape, item: &mut Value) {
    match shape {
        Shape::Scalar(Scalar::String | Scalar::Bytes) if item.is_null() => *item = "".into(),
        _ => fill(shape, item),
    }
}

fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.retain(|_, value| !value.is_null());
            map.values_mut().for_each(drop_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}
