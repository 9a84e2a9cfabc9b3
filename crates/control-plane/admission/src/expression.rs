//! The CEL expressions of webhooks and policies, and the names that they can use.

use xebec_cel::{
    AccessCheck, AccessDecision, Activation, CostBudget, Environment, EvalError, MATCH_CONDITIONS_BUDGET,
    Program, Type,
};
use xebec_json::Value;
use xebec_model::field::Items;
use xebec_model::{AdmissionRequest, MatchCondition, admission_request, match_condition};

use crate::RequestView;

/// The values that expressions read.
#[derive(Clone, Copy)]
pub struct ExpressionInput<'a> {
    /// `request`, `object` and `oldObject`.
    pub view: &'a RequestView,
    /// `namespaceObject`; null for cluster scope.
    pub namespace: &'a Value,
    /// `params`; null without a parameter.
    pub params: &'a Value,
    /// Answers the checks of `authorizer`.
    pub authorize: &'a dyn Fn(&AccessCheck) -> AccessDecision,
}

impl<'a> ExpressionInput<'a> {
    pub(crate) fn activation(self) -> Activation<'a> {
        let RequestView { attributes, object, old_object } = self.view;
        let mut activation = Activation::default();
        activation.bind("request", attributes);
        activation.bind("object", object);
        activation.bind("oldObject", old_object);
        activation.bind("namespaceObject", self.namespace);
        activation.bind("params", self.params);
        let request = AdmissionRequest::from_json(attributes);
        let request_resource = AccessCheck {
            group: admission_request::request_resource::GROUP.get(request).into(),
            resource: admission_request::request_resource::RESOURCE.get(request).into(),
            subresource: admission_request::SUB_RESOURCE.get(request).into(),
            namespace: admission_request::NAMESPACE.get(request).into(),
            name: admission_request::NAME.get(request).into(),
            ..AccessCheck::default()
        };
        activation.bind_authorizer(request_resource, self.authorize);
        activation
    }
}

/// The names that all expressions can use, for objects of a type.
pub(crate) fn request_environment(object: &Type) -> Environment {
    Environment::default()
        .with("request", Type::Dyn)
        .with("object", object.clone())
        .with("oldObject", object.clone())
        .with("namespaceObject", Type::Dyn)
        .with_authorizer()
}

/// An expression of a stored object.
#[derive(Debug)]
pub(crate) struct Expression {
    /// The field that holds it, such as `spec.validations[0].expression`.
    pub(crate) path: String,
    pub(crate) source: String,
    pub(crate) program: Result<Program, String>,
}

impl Expression {
    /// Compiles an expression that returns one of `results`, or anything if there are none.
    pub(crate) fn compile(environment: &Environment, path: String, source: &str, results: &[Type]) -> Self {
        let source = source.trim().to_owned();
        let program = match environment.compile(&source) {
            Ok(program) if results.is_empty() || results.iter().any(|ty| program.may_return(ty)) => {
                Ok(program)
            }
            Ok(program) => {
                let names: Vec<String> = results.iter().map(Type::to_string).collect();
                Err(format!("must evaluate to {} but got {}", names.join(" or "), program.result_type()))
            }
            Err(error) => Err(format!("compilation failed: {error}")),
        };
        Self { path, source, program }
    }

    pub(crate) fn evaluate<'a>(
        &'a self,
        activation: &Activation<'a>,
        budget: &mut CostBudget,
    ) -> Result<Value, String> {
        let program = self.program.as_ref().map_err(|error| format!("compilation error: {error}"))?;
        program.evaluate(activation, budget).map_err(|error| match error {
            EvalError::BudgetExhausted => error.to_string(),
            _ => format!("expression '{}' resulted in error: {error}", self.source),
        })
    }

    pub(crate) fn is_true<'a>(
        &'a self,
        activation: &Activation<'a>,
        budget: &mut CostBudget,
    ) -> Result<bool, String> {
        let result = self.evaluate(activation, budget)?.as_bool();
        result.ok_or_else(|| format!("expression '{}' must evaluate to bool", self.source))
    }
}

/// The `matchConditions` of a webhook or policy.
#[derive(Debug)]
pub(crate) struct MatchConditions(pub(crate) Vec<Expression>);

impl MatchConditions {
    /// Compiles the conditions of `parent`, which is at `path`.
    pub(crate) fn compile(
        environment: &Environment,
        path: &str,
        conditions: Items<'_, MatchCondition>,
    ) -> Self {
        let conditions = conditions.enumerate().map(|(index, condition)| {
            let path = format!("{path}.matchConditions[{index}].expression");
            Expression::compile(environment, path, match_condition::EXPRESSION.get(condition), &[Type::Bool])
        });
        Self(conditions.collect())
    }

    /// Whether all conditions are true. A false one outweighs the errors of the others.
    pub(crate) fn hold(&self, input: ExpressionInput<'_>) -> Result<bool, String> {
        let activation = input.activation();
        let mut budget = CostBudget::new(MATCH_CONDITIONS_BUDGET);
        let mut outcome = Ok(true);
        for condition in &self.0 {
            match condition.is_true(&activation, &mut budget) {
                Ok(false) => return Ok(false),
                result => outcome = outcome.and(result),
            }
        }
        outcome
    }
}
