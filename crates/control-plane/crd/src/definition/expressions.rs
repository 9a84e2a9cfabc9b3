//! Checks `x-kubernetes-validations`: types, the use of `oldSelf`, and the estimated cost.

use xebec_cel::{Environment, Program, Type, max_occurrences};
use xebec_model::field::{self, Text};
use xebec_model::json_schema::VALIDATIONS;
use xebec_model::validation_rule::{
    FIELD_PATH, MESSAGE, MESSAGE_EXPRESSION, OPTIONAL_OLD_SELF, REASON, RULE,
};
use xebec_model::{JsonSchema, ValidationRule};
use xebec_schema::field_path::FieldPath;
use xebec_schema::field_path::PathSegment::{Field, Index};

use super::{SchemaChecker, SchemaScope, is_used};
use crate::findings::Violation;
use crate::validation::rules::resolve_field_path;

const MAX_RULE_COST: u64 = 10_000_000;
const MAX_SCHEMA_COST: u64 = 100_000_000;
const REASONS: [&str; 4] =
    ["FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired"];

impl SchemaChecker {
    pub(super) fn check_rules(
        &mut self,
        schema: &JsonSchema,
        self_type: &Type,
        scope: SchemaScope<'_>,
        path: &FieldPath<'_>,
    ) {
        let rules = VALIDATIONS.get(schema);
        if rules.is_empty() {
            return;
        }
        let occurrences = scope.occurrences.unwrap_or_else(|| max_occurrences(schema));
        let path = path.child(Field(VALIDATIONS.name()));
        for (index, rule) in rules.enumerate() {
            let path = path.child(Index(index));
            self.check_reporting(rule, schema, &path);
            if let Some(program) = self.compile(rule, RULE, self_type, &Type::Bool, &path) {
                self.check_old_self(rule, &program, scope, &path);
                self.add_cost(RULE.name(), program.estimated_cost().saturating_mul(occurrences), &path);
            }
            if is_used(rule, MESSAGE_EXPRESSION)
                && let Some(program) = self.compile(rule, MESSAGE_EXPRESSION, self_type, &Type::String, &path)
            {
                self.add_cost(MESSAGE_EXPRESSION.name(), program.estimated_cost(), &path);
            }
        }
    }

    pub(super) fn check_total_cost(&mut self, path: &FieldPath<'_>) {
        let subject = "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema";
        self.check_cost(subject, self.total_cost, MAX_SCHEMA_COST, path);
    }

    fn compile(
        &mut self,
        rule: &ValidationRule,
        field: field::Field<ValidationRule, Text>,
        self_type: &Type,
        result: &Type,
        path: &FieldPath<'_>,
    ) -> Option<Program> {
        let old_type =
            if OPTIONAL_OLD_SELF.get(rule) { Type::optional(self_type.clone()) } else { self_type.clone() };
        let environment = Environment::default().with("self", self_type.clone()).with("oldSelf", old_type);
        let source = field.get(rule);
        let detail = match environment.compile(source) {
            Ok(program) if program.may_return(result) => return Some(program),
            Ok(_) => format!("cel expression must evaluate to a {result}"),
            Err(_) if source.trim().is_empty() => format!("{field} is not specified"),
            Err(error) => format!("compilation failed: {error}"),
        };
        self.reject(rule, field, path, &detail);
        None
    }

    /// Checks the fields that shape a rule's error.
    fn check_reporting(&mut self, rule: &ValidationRule, schema: &JsonSchema, path: &FieldPath<'_>) {
        let has_lines = |field: field::Field<_, Text>| field.get(rule).trim().contains(['\n', '\r']);
        let has_message = is_used(rule, MESSAGE);
        if has_message && MESSAGE.get(rule).trim().is_empty() {
            self.reject(rule, MESSAGE, path, "must be non-empty if specified");
        } else if has_lines(MESSAGE) {
            self.reject(rule, MESSAGE, path, "must not contain line breaks");
        } else if has_lines(RULE) && !has_message {
            self.reject(rule, MESSAGE, path, "message must be specified if rule contains line breaks");
        }
        self.check_choice(rule, REASON, path, &REASONS);
        if resolve_field_path(FIELD_PATH.get(rule), schema).is_none() {
            self.reject(rule, FIELD_PATH, path, "must be a valid path, such as .limits['cpu']");
        }
    }

    fn check_old_self(
        &mut self,
        rule: &ValidationRule,
        program: &Program,
        scope: SchemaScope<'_>,
        path: &FieldPath<'_>,
    ) {
        match (program.uses("oldSelf"), scope.uncorrelated) {
            (true, Some(list)) => {
                let detail = "oldSelf cannot be used on the uncorrelatable portion of the schema within";
                self.reject(rule, RULE, path, &format!("{detail} {}", list.to_text()));
            }
            (false, _) if OPTIONAL_OLD_SELF.is_set(rule) => {
                self.reject(rule, OPTIONAL_OLD_SELF, path, "may not be set if oldSelf is not used in rule");
            }
            _ => {}
        }
    }

    fn add_cost(&mut self, field: &str, cost: u64, path: &FieldPath<'_>) {
        self.total_cost = self.total_cost.saturating_add(cost);
        self.check_cost(&format!("estimated {field} cost"), cost, MAX_RULE_COST, &path.child(Field(field)));
    }

    fn check_cost(&mut self, subject: &str, cost: u64, limit: u64, path: &FieldPath<'_>) {
        if cost > limit {
            let factor = (cost / limit).min(100);
            let detail = format!(
                "{subject} exceeds budget by factor of more than {factor}x (try simplifying the rule, or adding \
                 maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared)"
            );
            self.findings.add(path, Violation::forbidden(&detail));
        }
    }
}
