//! Validates a value: first by OpenAPI, then by the rules, which rely on types and sizes.

pub(crate) mod constraints;
mod correlation;
mod formats;
mod openapi;
pub(crate) mod rules;

use xebec_apimachinery::error::FieldError;
use xebec_cel::{CostBudget, REQUEST_BUDGET};
use xebec_json::Value;
use xebec_schema::field_path::FieldPath;

use crate::findings::{Findings, Violation};
use crate::schema_node::SchemaNode;
use correlation::CorrelatedValue;
use openapi::OpenApiPass;
use rules::RulePass;

/// Branches and patterns multiply with the size of an object. Real schemas stay far below this.
const OPENAPI_BUDGET: u64 = 3 * REQUEST_BUDGET;
const TOO_COSTLY: &str =
    "validation costs too much: make the object smaller, or simplify the patterns and branches of its schema";
const RULES_SKIPPED: &str = "some validation rules were not checked because the object was invalid; \
                             correct the existing errors to complete validation";

/// The budgets of one request.
pub(crate) struct Validator {
    openapi_budget: CostBudget,
    rule_budget: CostBudget,
}

impl Validator {
    pub(crate) fn new() -> Self {
        Self { openapi_budget: CostBudget::new(OPENAPI_BUDGET), rule_budget: CostBudget::new(REQUEST_BUDGET) }
    }

    pub(crate) fn validate(
        &mut self,
        node: &SchemaNode,
        value: &Value,
        old: Option<&Value>,
        path: &FieldPath<'_>,
    ) -> Vec<FieldError> {
        let subject = CorrelatedValue { node, value, old };
        let mut findings = Findings::default();
        let mut openapi = OpenApiPass { budget: &mut self.openapi_budget, findings: &mut findings };
        if openapi.visit(subject, path).is_err() {
            findings.add(path, Violation::forbidden(TOO_COSTLY));
        } else if node.has_rules && findings.errors.iter().any(blocks_rules) {
            findings.add(path, Violation::invalid(&Value::Null, RULES_SKIPPED));
        } else {
            // The pass reports why it stops.
            let _ = RulePass { budget: &mut self.rule_budget, findings: &mut findings }
                .visit(subject, false, path);
        }
        findings.errors
    }
}

fn blocks_rules(error: &FieldError) -> bool {
    !matches!(error.reason.as_str(), "FieldValueInvalid" | "FieldValueDuplicate")
}
