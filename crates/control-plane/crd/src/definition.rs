//! Checks the schema of a definition: it is structural, its defaults are valid and its rules compile.

mod branches;
mod expressions;
mod list_types;
mod structure;

use xebec_apimachinery::error::FieldError;
use xebec_cel::{CostBudget, REQUEST_BUDGET};
use xebec_json::Value;
use xebec_model::JsonSchema;
use xebec_model::field::{self, Part};
use xebec_model::json_schema::{
    self, ADDITIONAL_PROPERTIES, DEFAULT, ITEMS, LIST_TYPE, MAX_ITEMS, MAX_PROPERTIES, PROPERTIES, TYPE,
};
use xebec_schema::field_path::FieldPath;
use xebec_schema::field_path::PathSegment::{Field, Key};

use crate::findings::{Findings, Violation, quote_text};
use crate::pruning;
use crate::schema_node::{RESOURCE_FIELDS, SchemaNode};
use crate::validation::Validator;

/// What is wrong with an `openAPIV3Schema` at this path of its definition.
#[must_use]
pub fn check_schema(schema: &Value, path: &str) -> Vec<FieldError> {
    let path = FieldPath::ROOT.child(Field(path));
    let mut checker = SchemaChecker {
        findings: Findings::default(),
        defaults: Validator::new(),
        pattern_budget: CostBudget::new(REQUEST_BUDGET),
        total_cost: 0,
    };
    let scope = SchemaScope {
        place: "at the root",
        in_metadata: false,
        uncorrelated: None,
        occurrences: Some(1),
        root_field: None,
    };
    let root = SchemaNode::compile_root(schema);
    let schema = JsonSchema::from_json(schema);
    checker.check_root(schema, &path);
    checker.visit(schema, &root, scope, &path);
    checker.check_total_cost(&path);
    checker.findings.errors
}

struct SchemaChecker {
    findings: Findings,
    defaults: Validator,
    pattern_budget: CostBudget,
    /// The estimated cost of the rules so far.
    total_cost: u64,
}

/// What a schema inherits from those around it.
#[derive(Clone, Copy)]
struct SchemaScope<'a> {
    /// Where the schema is, for messages.
    place: &'static str,
    /// Whether it is inside the implicit fields of a resource.
    in_metadata: bool,
    /// The top-level field that it is inside.
    root_field: Option<&'a str>,
    /// The outermost list whose items have no old value.
    uncorrelated: Option<&'a FieldPath<'a>>,
    /// How many such values an object can have, if the schema bounds that.
    occurrences: Option<u64>,
}

impl SchemaScope<'_> {
    fn repeated(self, max: Option<u64>) -> Self {
        Self { occurrences: self.occurrences.zip(max).map(|(outer, max)| outer.saturating_mul(max)), ..self }
    }
}

impl SchemaChecker {
    fn visit(
        &mut self,
        schema: &JsonSchema,
        node: &SchemaNode,
        scope: SchemaScope<'_>,
        path: &FieldPath<'_>,
    ) {
        let errors_before = self.findings.errors.len();
        self.check_keywords(schema, path);
        self.check_structure(schema, scope, path);
        self.check_list_type(schema, path);
        self.check_junctors(schema, node.is_root.then_some(schema), path);
        self.visit_children(schema, node, scope, path);
        // With a broken schema, these would only repeat its errors.
        if self.findings.errors.len() == errors_before {
            self.check_rules(schema, &node.self_type, scope, path);
            self.check_default(node, scope, &path.child(Field(DEFAULT.name())));
        }
    }

    fn visit_children(
        &mut self,
        schema: &JsonSchema,
        node: &SchemaNode,
        scope: SchemaScope<'_>,
        path: &FieldPath<'_>,
    ) {
        let fields = SchemaScope { place: "for specified object fields", ..scope };
        for (name, child) in &node.properties {
            let is_implicit = (node.is_root || node.is_embedded) && RESOURCE_FIELDS.contains(&name.as_str());
            let scope = SchemaScope {
                in_metadata: scope.in_metadata || is_implicit,
                root_field: scope.root_field.or(Some(name)),
                ..fields
            };
            self.visit(
                json_schema::property(schema, name),
                child,
                scope,
                &path.child(Field(PROPERTIES.name())).child(Key(name)),
            );
        }
        let uncorrelated = scope.uncorrelated.or((LIST_TYPE.get(schema) != "map").then_some(path));
        let items = SchemaScope { place: "for specified array items", uncorrelated, ..scope };
        for (keyword, child, scope) in [
            (
                ADDITIONAL_PROPERTIES,
                &node.additional,
                fields.repeated(json_schema::max_size(schema, MAX_PROPERTIES)),
            ),
            (ITEMS, &node.items, items.repeated(json_schema::max_size(schema, MAX_ITEMS))),
        ] {
            if keyword.get(schema).is_object()
                && let Some(child) = child.as_ref()
            {
                self.visit(
                    JsonSchema::from_json(keyword.get(schema)),
                    child,
                    scope,
                    &path.child(Field(keyword.name())),
                );
            }
        }
    }

    fn check_default(&mut self, node: &SchemaNode, scope: SchemaScope<'_>, path: &FieldPath<'_>) {
        let Some((default, _)) = &node.default else { return };
        if let Some(field) = scope.root_field.filter(|field| RESOURCE_FIELDS.contains(field)) {
            return self
                .findings
                .add(path, Violation::forbidden(&format!("must not be set in top-level {field}")));
        }
        // Kubernetes tolerates unknown metadata: a later release may know it.
        let unknown = pruning::prune(node, &mut default.clone());
        if let Some(field) = unknown.iter().find(|field| !scope.in_metadata && !field.contains("metadata.")) {
            self.findings
                .add(path, Violation::invalid(default, &format!("must not have unknown fields: {field}")));
        }
        self.findings.extend(self.defaults.validate(node, default, None, path));
    }

    /// Reports a keyword as missing or invalid.
    fn reject<S, T>(
        &mut self,
        schema: &Part<S>,
        keyword: field::Field<Part<S>, T>,
        path: &FieldPath<'_>,
        detail: &str,
    ) {
        let value = keyword.untyped().get(schema);
        let violation =
            if value.is_null() { Violation::required(detail) } else { Violation::invalid(value, detail) };
        self.findings.add(&path.child(Field(keyword.name())), violation);
    }

    /// Reports a keyword if it is set.
    fn forbid<S, T>(
        &mut self,
        schema: &Part<S>,
        keyword: field::Field<Part<S>, T>,
        path: &FieldPath<'_>,
        detail: &str,
    ) {
        if is_used(schema, keyword) {
            self.findings.add(&path.child(Field(keyword.name())), Violation::forbidden(detail));
        }
    }

    fn require_type(&mut self, schema: &JsonSchema, expected: &str, path: &FieldPath<'_>, condition: &str) {
        if TYPE.get(schema) != expected {
            self.reject(schema, TYPE, path, format!("must be {expected} {condition}").trim_end());
        }
    }

    fn check_choice<S, T>(
        &mut self,
        schema: &Part<S>,
        keyword: field::Field<Part<S>, T>,
        path: &FieldPath<'_>,
        choices: &[&str],
    ) {
        let value = keyword.untyped().get(schema);
        if is_set(value) && !choices.contains(&keyword.text(schema)) {
            let choices: Vec<_> = choices.iter().copied().map(quote_text).collect();
            self.findings
                .add(&path.child(Field(keyword.name())), Violation::unsupported(value, &choices.join(", ")));
        }
    }
}

/// Whether a keyword has more than the zero value, which Go does not tell from absence.
fn is_set(value: &Value) -> bool {
    *value != false && !field::is_empty(value)
}

/// Whether a keyword [is set](is_set), whatever the type of its value.
fn is_used<S, T>(schema: &Part<S>, keyword: field::Field<Part<S>, T>) -> bool {
    keyword.json(schema).is_some_and(is_set)
}
