//! The validations and audit annotations of a ValidatingAdmissionPolicy.

use serde_json::Value;
use xebec_api::error::Reason;
use xebec_cel::{Activation, CostBudget, Environment, Type};

use crate::expression::Expression;
use crate::fields::text;

/// A longer result of a `messageExpression` is not used, as in Kubernetes.
const MAX_MESSAGE_BYTES: usize = 5 * 1024;
/// A longer annotation is cut.
const MAX_ANNOTATION_CHARS: usize = 10 * 1024;

#[derive(Debug)]
pub(super) struct Validation {
    condition: Expression,
    message_expression: Option<Expression>,
    message: String,
    pub(super) reason: Reason,
}

impl Validation {
    pub(super) fn compile(environment: &Environment, path: &str, validation: &Value) -> Self {
        let compile = |field: &str, result: Type| {
            Expression::compile(environment, format!("{path}.{field}"), &validation[field], &[result])
        };
        let condition = compile("expression", Type::Bool);
        let has_message_expression = !text(&validation["messageExpression"]).is_empty();
        let message_expression = has_message_expression.then(|| compile("messageExpression", Type::String));
        let message = match text(&validation["message"]).trim() {
            "" => format!("failed expression: {}", condition.source),
            message => message.to_owned(),
        };
        let reasons = [Reason::Forbidden, Reason::Unauthorized, Reason::RequestEntityTooLarge];
        let reason = reasons.into_iter().find(|reason| validation["reason"] == reason.as_str());
        Self { condition, message_expression, message, reason: reason.unwrap_or(Reason::Invalid) }
    }

    pub(super) fn expressions(&self) -> impl Iterator<Item = &Expression> {
        [&self.condition].into_iter().chain(&self.message_expression)
    }

    /// The message for the user, if the request violates the condition.
    pub(super) fn find_violation<'a>(
        &'a self,
        activation: &Activation<'a>,
        budget: &mut CostBudget,
    ) -> Result<Option<String>, String> {
        if self.condition.is_true(activation, budget)? {
            return Ok(None);
        }
        let computed =
            self.message_expression.as_ref().and_then(|message| message.evaluate(activation, budget).ok());
        let computed = computed.as_ref().map_or("", text).trim();
        let is_usable = (1..=MAX_MESSAGE_BYTES).contains(&computed.len()) && !computed.contains('\n');
        Ok(Some(if is_usable { computed.to_owned() } else { self.message.clone() }))
    }
}

#[derive(Debug)]
pub(super) struct AuditAnnotation {
    pub(super) key: String,
    pub(super) value: Expression,
}

impl AuditAnnotation {
    pub(super) fn compile(environment: &Environment, path: &str, annotation: &Value) -> Self {
        let (path, source) = (format!("{path}.valueExpression"), &annotation["valueExpression"]);
        let value = Expression::compile(environment, path, source, &[Type::String, Type::Null]);
        Self { key: text(&annotation["key"]).to_owned(), value }
    }

    /// The value to record; `""` for none.
    pub(super) fn evaluate<'a>(
        &'a self,
        activation: &Activation<'a>,
        budget: &mut CostBudget,
    ) -> Result<String, String> {
        match self.value.evaluate(activation, budget)? {
            Value::Null => Ok(String::new()),
            Value::String(value) => Ok(value.trim().chars().take(MAX_ANNOTATION_CHARS).collect()),
            _ => Err(format!("valueExpression '{}' must evaluate to string or null", self.value.source)),
        }
    }
}
