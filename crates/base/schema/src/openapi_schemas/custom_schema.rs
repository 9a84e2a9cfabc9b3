//! The published schema of a custom kind: that of its definition, and the fields that every object has.
//!
//! One unreadable schema makes clients reject a whole document, and earlier releases stored definitions
//! unvalidated. So what a client could not read is left out.

use xebec_json::{Value, json};

use super::{descriptions, for_each_child, reference};
use crate::schema_table::{self, OBJECT_META};

const TYPES: [&str; 6] = ["array", "boolean", "integer", "number", "object", "string"];
const UNSUPPORTED_KEYWORDS: [&str; 7] =
    ["$ref", "$schema", "additionalItems", "definitions", "dependencies", "id", "patternProperties"];

/// The OpenAPI 3 schema for the `openAPIV3Schema` of a definition.
#[must_use]
pub fn from_definition(mut schema: Value) -> Value {
    if !schema.is_object() {
        schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    }
    publish(&mut schema);
    add_object_fields(&mut schema);
    schema
}

fn publish(schema: &mut Value) {
    let Value::Object(keywords) = schema else { return };
    keywords.retain(|keyword, value| match keyword.as_str() {
        "type" => TYPES.iter().any(|name| value == name),
        "items" | "properties" => value.is_object(),
        other => !UNSUPPORTED_KEYWORDS.contains(&other),
    });
    for_each_child(keywords, publish);
    if schema["x-kubernetes-embedded-resource"] == true {
        add_object_fields(schema);
    }
}

fn add_object_fields(schema: &mut Value) {
    let properties = &mut schema["properties"];
    for name in ["apiVersion", "kind"] {
        properties[name] = json!({"type": "string", "description": descriptions::shared_text(name)});
    }
    let text = schema_table::get(OBJECT_META).and_then(descriptions::for_type);
    properties["metadata"] = json!({"allOf": [reference(OBJECT_META)], "description": text});
}
