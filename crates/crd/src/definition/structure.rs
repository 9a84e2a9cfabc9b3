//! What makes a schema structural: every value has a type, and resources keep their implicit fields.

use serde_json::Value;
use xebec_cel::EvalError;
use xebec_schema::field_path::FieldPath;
use xebec_schema::field_path::PathSegment::{Field, Key};

use super::{SchemaChecker, SchemaScope, is_set};
use crate::findings::Violation;
use crate::schema_node::{
    EMBEDDED_RESOURCE, INT_OR_STRING, JSON_TYPES, MAP_TYPE, PRESERVE_UNKNOWN, RESOURCE_FIELDS, properties,
};

impl SchemaChecker {
    pub(super) fn check_root(&mut self, schema: &Value, path: &FieldPath<'_>) {
        if is_set(&schema["type"]) {
            self.require_type(schema, "object", path, "at the root");
        }
        self.forbid(schema, "nullable", path, "nullable cannot be true at the root");
        self.forbid(schema, "additionalProperties", path, "must not be used at the root");
        self.check_resource_fields(schema, path);
        if restricts_more_than_names(&schema["properties"]["metadata"]) {
            let detail = "must not specify anything other than name and generateName, but metadata is implicitly specified";
            self.findings.add(&path.child(Field("properties[metadata]")), Violation::forbidden(detail));
        }
    }

    /// The checks that also hold inside branches.
    pub(super) fn check_keywords(&mut self, schema: &Value, path: &FieldPath<'_>) {
        for keyword in ["$ref", "additionalItems", "definitions", "dependencies", "id", "patternProperties"] {
            if schema.get(keyword).is_some() {
                self.forbid(schema, keyword, path, &format!("{keyword} is not supported"));
            }
        }
        let quadratic = "uniqueItems cannot be set to true since the runtime complexity becomes quadratic";
        self.forbid(schema, "uniqueItems", path, quadratic);
        if schema["items"].is_array() {
            self.forbid(schema, "items", path, "items must be a schema object and not an array");
        }
        if let Some(Err(error)) =
            schema["pattern"].as_str().map(|pattern| self.pattern_budget.is_match(pattern, ""))
        {
            let detail = match error {
                EvalError::Failed(why) => format!("must be a valid regular expression, but isn't: {why}"),
                _ => "the patterns of this schema are too large together: use fewer repetitions".to_owned(),
            };
            self.reject(schema, "pattern", path, &detail);
        }
    }

    pub(super) fn check_structure(&mut self, schema: &Value, scope: SchemaScope<'_>, path: &FieldPath<'_>) {
        self.check_choice(schema, "type", path, &JSON_TYPES);
        if schema[EMBEDDED_RESOURCE] == true {
            self.check_embedded(schema, scope, path);
        } else if !["type", INT_OR_STRING, PRESERVE_UNKNOWN].iter().any(|keyword| is_set(&schema[keyword])) {
            self.reject(schema, "type", path, &format!("must not be empty {}", scope.place));
        }
        if schema["type"] == "array" && schema["items"].is_null() {
            self.reject(schema, "items", path, "must be specified");
        }
        if is_set(&schema["properties"])
            && matches!(schema["additionalProperties"], Value::Bool(false) | Value::Object(_))
        {
            let violation = Violation::forbidden("additionalProperties and properties are mutual exclusive");
            self.findings.add(&path.child(Field("additionalProperties")), violation);
        }
        self.check_extensions(schema, path);
    }

    fn check_extensions(&mut self, schema: &Value, path: &FieldPath<'_>) {
        if schema[PRESERVE_UNKNOWN] == false {
            self.reject(schema, PRESERVE_UNKNOWN, path, "must be true or undefined");
        }
        for keyword in [PRESERVE_UNKNOWN, EMBEDDED_RESOURCE] {
            if schema[INT_OR_STRING] == true && schema[keyword] == true {
                self.reject(schema, keyword, path, "must be false if x-kubernetes-int-or-string is true");
            }
        }
        if is_set(&schema[MAP_TYPE]) {
            self.check_choice(schema, MAP_TYPE, path, &["atomic", "granular"]);
            self.require_type(schema, "object", path, "if x-kubernetes-map-type is specified");
        }
    }

    fn check_embedded(&mut self, schema: &Value, scope: SchemaScope<'_>, path: &FieldPath<'_>) {
        let condition = "if x-kubernetes-embedded-resource is true";
        self.require_type(schema, "object", path, condition);
        self.forbid(schema, "additionalProperties", path, &format!("must not be used {condition}"));
        if !is_set(&schema["properties"]) && schema[PRESERVE_UNKNOWN] != true {
            self.reject(
                schema,
                "properties",
                path,
                &format!("must not be empty {condition} without {PRESERVE_UNKNOWN}"),
            );
        }
        if scope.in_metadata {
            self.forbid(schema, EMBEDDED_RESOURCE, path, "must not be used inside of resource meta");
        }
        self.check_resource_fields(schema, path);
    }

    fn check_resource_fields(&mut self, schema: &Value, path: &FieldPath<'_>) {
        for (name, field) in properties(schema).filter(|(name, _)| RESOURCE_FIELDS.contains(&name.as_str())) {
            let expected = if name == "metadata" { "object" } else { "string" };
            self.require_type(field, expected, &path.child(Field("properties")).child(Key(name)), "");
        }
    }
}

fn restricts_more_than_names(metadata: &Value) -> bool {
    metadata.as_object().into_iter().flatten().any(|(keyword, value)| match keyword.as_str() {
        "properties" => properties(metadata).any(|(name, _)| name != "name" && name != "generateName"),
        "type" | "default" | "description" | "example" | "externalDocs" => false,
        _ => is_set(value),
    })
}
