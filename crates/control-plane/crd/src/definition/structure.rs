//! What makes a schema structural: every value has a type, and resources keep their implicit fields.

use xebec_cel::EvalError;
use xebec_json::Value;
use xebec_model::JsonSchema;
use xebec_model::json_schema::{
    self, ADDITIONAL_ITEMS, ADDITIONAL_PROPERTIES, DEFAULT, DEFINITIONS, DEPENDENCIES, DESCRIPTION,
    EMBEDDED_RESOURCE, EXAMPLE, EXTERNAL_DOCS, ID, INT_OR_STRING, ITEMS, MAP_TYPE, NULLABLE, PATTERN,
    PATTERN_PROPERTIES, PRESERVE_UNKNOWN_FIELDS, PROPERTIES, REF, TYPE, UNIQUE_ITEMS,
};
use xebec_schema::field_path::FieldPath;
use xebec_schema::field_path::PathSegment::{Field, Key};

use super::{SchemaChecker, SchemaScope, is_set, is_used};
use crate::findings::Violation;
use crate::schema_node::{JSON_TYPES, RESOURCE_FIELDS};

impl SchemaChecker {
    pub(super) fn check_root(&mut self, schema: &JsonSchema, path: &FieldPath<'_>) {
        if is_used(schema, TYPE) {
            self.require_type(schema, "object", path, "at the root");
        }
        self.forbid(schema, NULLABLE, path, "nullable cannot be true at the root");
        self.forbid(schema, ADDITIONAL_PROPERTIES, path, "must not be used at the root");
        self.check_resource_fields(schema, path);
        if restricts_more_than_names(json_schema::property(schema, "metadata")) {
            let detail = "must not specify anything other than name and generateName, but metadata is implicitly specified";
            self.findings.add(&path.child(Field("properties[metadata]")), Violation::forbidden(detail));
        }
    }

    /// The checks that also hold inside branches.
    pub(super) fn check_keywords(&mut self, schema: &JsonSchema, path: &FieldPath<'_>) {
        for keyword in [
            REF.untyped(),
            ADDITIONAL_ITEMS,
            DEFINITIONS.untyped(),
            DEPENDENCIES.untyped(),
            ID.untyped(),
            PATTERN_PROPERTIES.untyped(),
        ] {
            if keyword.is_set(schema) {
                self.forbid(schema, keyword, path, &format!("{keyword} is not supported"));
            }
        }
        let quadratic = "uniqueItems cannot be set to true since the runtime complexity becomes quadratic";
        self.forbid(schema, UNIQUE_ITEMS, path, quadratic);
        if ITEMS.get(schema).is_array() {
            self.forbid(schema, ITEMS, path, "items must be a schema object and not an array");
        }
        if let Some(Err(error)) =
            PATTERN.find(schema).map(|pattern| self.pattern_budget.is_match(pattern, ""))
        {
            let detail = match error {
                EvalError::Failed(why) => format!("must be a valid regular expression, but isn't: {why}"),
                _ => "the patterns of this schema are too large together: use fewer repetitions".to_owned(),
            };
            self.reject(schema, PATTERN, path, &detail);
        }
    }

    pub(super) fn check_structure(
        &mut self,
        schema: &JsonSchema,
        scope: SchemaScope<'_>,
        path: &FieldPath<'_>,
    ) {
        self.check_choice(schema, TYPE, path, &JSON_TYPES);
        if EMBEDDED_RESOURCE.get(schema) {
            self.check_embedded(schema, scope, path);
        } else if !(is_used(schema, TYPE)
            || is_used(schema, INT_OR_STRING)
            || is_used(schema, PRESERVE_UNKNOWN_FIELDS))
        {
            self.reject(schema, TYPE, path, &format!("must not be empty {}", scope.place));
        }
        if TYPE.get(schema) == "array" && !ITEMS.is_set(schema) {
            self.reject(schema, ITEMS, path, "must be specified");
        }
        if is_used(schema, PROPERTIES)
            && matches!(ADDITIONAL_PROPERTIES.get(schema), Value::Bool(false) | Value::Object(_))
        {
            let violation = Violation::forbidden("additionalProperties and properties are mutual exclusive");
            self.findings.add(&path.child(Field(ADDITIONAL_PROPERTIES.name())), violation);
        }
        self.check_extensions(schema, path);
    }

    fn check_extensions(&mut self, schema: &JsonSchema, path: &FieldPath<'_>) {
        if PRESERVE_UNKNOWN_FIELDS.find(schema) == Some(false) {
            self.reject(schema, PRESERVE_UNKNOWN_FIELDS, path, "must be true or undefined");
        }
        for keyword in [PRESERVE_UNKNOWN_FIELDS, EMBEDDED_RESOURCE] {
            if INT_OR_STRING.get(schema) && keyword.get(schema) {
                self.reject(schema, keyword, path, "must be false if x-kubernetes-int-or-string is true");
            }
        }
        if is_used(schema, MAP_TYPE) {
            self.check_choice(schema, MAP_TYPE, path, &["atomic", "granular"]);
            self.require_type(schema, "object", path, "if x-kubernetes-map-type is specified");
        }
    }

    fn check_embedded(&mut self, schema: &JsonSchema, scope: SchemaScope<'_>, path: &FieldPath<'_>) {
        let condition = "if x-kubernetes-embedded-resource is true";
        self.require_type(schema, "object", path, condition);
        self.forbid(schema, ADDITIONAL_PROPERTIES, path, &format!("must not be used {condition}"));
        if !is_used(schema, PROPERTIES) && !PRESERVE_UNKNOWN_FIELDS.get(schema) {
            self.reject(
                schema,
                PROPERTIES,
                path,
                &format!("must not be empty {condition} without {PRESERVE_UNKNOWN_FIELDS}"),
            );
        }
        if scope.in_metadata {
            self.forbid(schema, EMBEDDED_RESOURCE, path, "must not be used inside of resource meta");
        }
        self.check_resource_fields(schema, path);
    }

    fn check_resource_fields(&mut self, schema: &JsonSchema, path: &FieldPath<'_>) {
        for (name, field) in
            json_schema::properties(schema).filter(|(name, _)| RESOURCE_FIELDS.contains(name))
        {
            let expected = if name == "metadata" { "object" } else { "string" };
            self.require_type(field, expected, &path.child(Field(PROPERTIES.name())).child(Key(name)), "");
        }
    }
}

fn restricts_more_than_names(metadata: &JsonSchema) -> bool {
    let harmless = [
        TYPE.name(),
        DEFAULT.name(),
        DESCRIPTION.name(),
        EXAMPLE.name(),
        EXTERNAL_DOCS.name(),
        PROPERTIES.name(),
    ];
    let mut keywords = metadata.json().as_object().into_iter().flatten();
    keywords.any(|(keyword, value)| !harmless.contains(&keyword.as_str()) && is_set(value))
        || PROPERTIES.get(metadata).keys().any(|name| name != "name" && name != "generateName")
}
