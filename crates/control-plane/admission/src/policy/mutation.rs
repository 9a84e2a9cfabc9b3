//! The mutations of a MutatingAdmissionPolicy: expressions that return a patch.

use xebec_cel::{CostBudget, Environment, REQUEST_BUDGET};
use xebec_json::Value;
use xebec_model::mutation::{PATCH_TYPE, apply_configuration, json_patch};

use crate::expression::Expression;
use crate::{ExpressionInput, Policy};

/// A compiled mutation.
#[derive(Debug)]
pub struct Mutation {
    is_json_patch: bool,
    pub(super) expression: Expression,
}

/// The change that a mutation asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ObjectPatch {
    /// A list of JSON patch operations.
    Json(Value),
    /// A part of the object, to merge as server-side apply does.
    ApplyConfiguration(Value),
}

impl Mutation {
    pub(super) fn compile(environment: &Environment, path: &str, mutation: &xebec_model::Mutation) -> Self {
        let is_json_patch = PATCH_TYPE.get(mutation) == "JSONPatch";
        let field = if is_json_patch { json_patch::EXPRESSION } else { apply_configuration::EXPRESSION };
        let path = format!("{path}.{field}");
        let source = field.get(mutation);
        Self { is_json_patch, expression: Expression::compile(environment, path, source, &[]) }
    }

    /// Evaluates this mutation of `policy`.
    ///
    /// # Errors
    /// Why the expression failed or did not return a patch.
    pub fn evaluate(&self, policy: &Policy, input: ExpressionInput<'_>) -> Result<ObjectPatch, String> {
        let patch =
            self.expression.evaluate(&policy.activation(input), &mut CostBudget::new(REQUEST_BUDGET))?;
        match (self.is_json_patch, &patch) {
            (true, Value::Array(_)) => Ok(ObjectPatch::Json(patch)),
            (true, _) => Err(format!("{} must evaluate to list(JSONPatch)", self.expression.path)),
            (false, Value::Object(_)) => Ok(ObjectPatch::ApplyConfiguration(patch)),
            (false, _) => Err(format!("{} must evaluate to Object", self.expression.path)),
        }
    }
}
