//! Converts paths and schemas from OpenAPI 3 to 2, so that both versions describe the same API.

// Unchecked keys in this file: OpenAPI.

#![allow(clippy::disallowed_methods, reason = "OpenAPI documents are not objects")]

use xebec_json::{Map, SmolStr, Value, json};
use xebec_schema::openapi_schemas::v2_schema;

pub(super) fn convert(mut v3: Value) -> Value {
    let mut v2 = json!({});
    v2["definitions"] = v3["components"]["schemas"].take();
    entries(&mut v2["definitions"]).for_each(|(name, schema)| v2_schema::convert_definition(name, schema));
    v2["paths"] = v3["paths"].take();
    for (_, member) in entries(&mut v2["paths"]).flat_map(|(_, path)| entries(path)) {
        match member {
            Value::Array(parameters) => parameters.iter_mut().for_each(convert_parameter),
            operation => convert_operation(operation),
        }
    }
    v2
}

fn convert_operation(operation: &mut Value) {
    let mut parameters = operation["parameters"].as_array().cloned().unwrap_or_default();
    parameters.iter_mut().for_each(convert_parameter);
    if let Some((media_types, schema)) = take_content(&mut remove(operation, "requestBody")) {
        operation["consumes"] = media_types;
        parameters.push(json!({"name": "body", "in": "body", "schema": schema}));
    }
    operation["parameters"] = parameters.into();
    let mut produces = json!([]);
    for (_, response) in entries(&mut operation["responses"]) {
        if let Some(content) = take_content(response) {
            (produces, response["schema"]) = content;
        }
    }
    operation["produces"] = produces;
}

fn convert_parameter(parameter: &mut Value) {
    parameter["type"] = remove(parameter, "schema")["type"].take();
}

/// Removes the content of a request or response. Returns its media types, and the schema that they share.
fn take_content(body: &mut Value) -> Option<(Value, Value)> {
    let Value::Object(content) = remove(body, "content") else { return None };
    let mut schema = content.values().next()?["schema"].clone();
    v2_schema::convert(&mut schema);
    Some((content.keys().cloned().collect(), schema))
}

fn remove(map: &mut Value, key: &str) -> Value {
    map.as_object_mut().and_then(|map| map.remove(key)).unwrap_or_default()
}

fn entries(map: &mut Value) -> impl Iterator<Item = (&SmolStr, &mut Value)> {
    map.as_object_mut().into_iter().flat_map(Map::iter_mut)
}
