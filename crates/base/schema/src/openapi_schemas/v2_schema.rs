//! Converts schemas from OpenAPI 3 to 2. Clients validate with the result, so where version 2 cannot express
//! a rule, it allows more and never less.

use xebec_json::{Map, Value, json};

use super::{GROUP_VERSION_KIND, PREFIX, for_each_child};
use crate::schema_table::{INT_OR_STRING, QUANTITY};

const PRESERVES_UNKNOWN: &str = "x-kubernetes-preserve-unknown-fields";

/// Converts a named schema.
pub fn convert_definition(name: &str, schema: &mut Value) {
    if schema[PRESERVES_UNKNOWN] == true {
        *schema = json!({"type": "object", GROUP_VERSION_KIND: schema[GROUP_VERSION_KIND]});
    }
    if matches!(name.strip_prefix(PREFIX), Some(QUANTITY | INT_OR_STRING)) {
        schema["type"] = "string".into();
    }
    convert(schema);
}

/// Converts a schema and all schemas in it.
pub fn convert(schema: &mut Value) {
    let is_open = schema["nullable"] == true || schema[PRESERVES_UNKNOWN] == true;
    let lacks_items = schema["type"] == "array" && schema["items"].is_null();
    let target = schema["$ref"].as_str().or(schema["allOf"][0]["$ref"].as_str());
    let target = target.map(|target| target.replace("#/components/schemas/", "#/definitions/"));
    let is_nullable = |name: &str| {
        schema["properties"][name]["nullable"] == true || schema["additionalProperties"]["nullable"] == true
    };
    let required = schema["required"].as_array().into_iter().flatten();
    let required: Vec<Value> =
        required.filter(|name| !name.as_str().is_some_and(is_nullable)).cloned().collect();

    let Value::Object(keywords) = schema else { return };
    remove(keywords, &["allOf", "anyOf", "oneOf", "not", "nullable", "default", "required"]);
    if is_open || lacks_items {
        remove(keywords, &["type", "items", "properties"]);
    }
    keywords.extend(target.map(|target| ("$ref".to_owned(), target.into())));
    if !required.is_empty() {
        keywords.insert("required".to_owned(), required.into());
    }
    for_each_child(keywords, convert);
}

fn remove(keywords: &mut Map, names: &[&str]) {
    keywords.retain(|keyword, _| !names.contains(&keyword.as_str()));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::openapi_schemas::custom_schema;

    #[test]
    fn what_clients_cannot_read_allows_any_value() {
        let mut schema = custom_schema::from_definition(json!({"required": ["a", "b"], "properties": {
            "a": {"type": "string", "nullable": true}, "b": {"type": "array"},
            "c": {"type": "text", "$ref": "#/x"}, "d": {"allOf": [{"$ref": "#/x"}]}}}));
        convert_definition("a.v1.B", &mut schema);
        assert_eq!(schema["required"], json!(["b"]));
        for name in ["a", "b", "c", "d"] {
            assert_eq!(schema["properties"][name], json!({}), "{name}");
        }
    }
}
