//! The validations and audit annotations of a ValidatingAdmissionPolicy.

use xebec_apimachinery::error::Reason;
use xebec_cel::{Activation, CostBudget, Environment, Type};
use xebec_json::Value;
use xebec_model::audit_annotation::{KEY, VALUE_EXPRESSION};
use xebec_model::field::{Field, Text};
use xebec_model::validation::{EXPRESSION, MESSAGE, MESSAGE_EXPRESSION, REASON};

use crate::expression::Expression;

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
    pub(super) fn compile(
        environment: &Environment,
        path: &str,
        validation: &xebec_model::Validation,
    ) -> Self {
        let compile = |field: Field<xebec_model::Validation, Text>, result: Type| {
            Expression::compile(environment, format!("{path}.{field}"), field.get(validation), &[result])
        };
        let condition = compile(EXPRESSION, Type::Bool);
        let message_expression =
            MESSAGE_EXPRESSION.non_empty(validation).map(|_| compile(MESSAGE_EXPRESSION, Type::String));
        let message = match MESSAGE.get(validation).trim() {
            "" => format!("failed expression: {}", condition.source),
            message => message.to_owned(),
        };
        let reasons = [Reason::Forbidden, Reason::Unauthorized, Reason::RequestEntityTooLarge];
        let reason = reasons.into_iter().find(|reason| REASON.get(validation) == reason.as_str());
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
        let computed = computed.as_ref().and_then(Value::as_str).unwrap_or_default().trim();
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
    pub(super) fn compile(
        environment: &Environment,
        path: &str,
        annotation: &xebec_model::AuditAnnotation,
    ) -> Self {
        let path = format!("{path}.{VALUE_EXPRESSION}");
        let source = VALUE_EXPRESSION.get(annotation);
        let value = Expression::compile(environment, path, source, &[Type::String, Type::Null]);
        Self { key: KEY.get(annotation).to_owned(), value }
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
