//! [`Policy`]: a ValidatingAdmissionPolicy or a MutatingAdmissionPolicy. They differ only in what they
//! do with a request that matches.

pub(crate) mod binding;
pub(crate) mod mutation;
mod validation;
pub(crate) mod verdict;

use xebec_apimachinery::object::Object;
use xebec_cel::{Activation, Environment, Type};
use xebec_model::admission_policy::spec;
use xebec_model::field::{Field, FieldType, List};
use xebec_model::{
    FailurePolicy, ReinvocationPolicy, Variable, mutating_admission_policy, param_kind,
    validating_admission_policy, variable,
};

use self::mutation::Mutation;
use self::validation::{AuditAnnotation, Validation};
use crate::expression::{Expression, MatchConditions, request_environment};
use crate::{ExpressionInput, RequestMatcher};

/// A compiled policy.
#[derive(Debug)]
pub struct Policy {
    /// Its name.
    pub name: String,
    /// The requests that it can be bound to.
    pub matcher: RequestMatcher,
    /// The `apiVersion` and `kind` of its parameters.
    pub param_kind: Option<(String, String)>,
    /// Whether a request goes on if an expression or a binding is faulty.
    pub ignores_failures: bool,
    /// Whether it runs again if others change the object after it.
    pub is_reinvoked: bool,
    /// Its mutations, in their order.
    pub mutations: Vec<Mutation>,
    conditions: MatchConditions,
    variables: Vec<(String, Expression)>,
    validations: Vec<Validation>,
    annotations: Vec<AuditAnnotation>,
}

impl Policy {
    /// Compiles a policy for objects of any type.
    #[must_use]
    pub fn compile(policy: &Object) -> Self {
        Self::compile_typed(policy, &Type::Dyn, &Type::Dyn)
    }

    pub(crate) fn compile_typed(policy: &Object, object: &Type, params: &Type) -> Self {
        use mutating_admission_policy::spec::{MUTATIONS, REINVOCATION_POLICY};
        use validating_admission_policy::spec::{AUDIT_ANNOTATIONS, VALIDATIONS};
        let mut environment = request_environment(object);
        let param_kind = spec::PARAM_KIND.find(policy);
        if param_kind.is_some() {
            environment = environment.with("params", params.clone());
        }
        let conditions = MatchConditions::compile(&environment, "spec", spec::MATCH_CONDITIONS.get(policy));
        if MUTATIONS.is_set(policy) {
            environment = environment.with_patch_types();
        }
        let variables = compile_list(policy, spec::VARIABLES, |path, item| {
            compile_variable(&mut environment, path, item)
        });
        Self {
            name: policy.name().to_owned(),
            matcher: RequestMatcher::for_policy(spec::MATCH_CONSTRAINTS.get(policy)),
            param_kind: param_kind
                .map(|kind| (param_kind::API_VERSION.get(kind).into(), param_kind::KIND.get(kind).into())),
            ignores_failures: spec::FAILURE_POLICY.is(policy, FailurePolicy::Ignore),
            is_reinvoked: REINVOCATION_POLICY.is(policy, ReinvocationPolicy::IfNeeded),
            mutations: compile_list(policy, MUTATIONS, |path, item| {
                Mutation::compile(&environment, path, item)
            }),
            conditions,
            variables,
            validations: compile_list(policy, VALIDATIONS, |path, item| {
                Validation::compile(&environment, path, item)
            }),
            annotations: compile_list(policy, AUDIT_ANNOTATIONS, |path, item| {
                AuditAnnotation::compile(&environment, path, item)
            }),
        }
    }

    /// Whether its match conditions are true.
    ///
    /// # Errors
    /// Why a condition failed.
    pub fn conditions_hold(&self, input: ExpressionInput<'_>) -> Result<bool, String> {
        self.conditions.hold(input)
    }

    pub(crate) fn expressions(&self) -> impl Iterator<Item = &Expression> {
        let variables = self.variables.iter().map(|(_, expression)| expression);
        let validations = self.validations.iter().flat_map(Validation::expressions);
        let annotations = self.annotations.iter().map(|annotation| &annotation.value);
        let mutations = self.mutations.iter().map(|mutation| &mutation.expression);
        self.conditions.0.iter().chain(variables).chain(validations).chain(annotations).chain(mutations)
    }

    fn activation<'a>(&'a self, input: ExpressionInput<'a>) -> Activation<'a> {
        let mut activation = input.activation();
        for (name, expression) in &self.variables {
            activation.bind_variable(name, expression.program.as_ref().map_err(String::as_str));
        }
        activation
    }
}

/// Compiles each item of a list in the spec, given its path.
fn compile_list<'a, I: FieldType, T>(
    policy: &'a Object,
    list: Field<Object, List<I>>,
    mut compile: impl FnMut(&str, I::Read<'a>) -> T,
) -> Vec<T> {
    list.get(policy).enumerate().map(|(index, item)| compile(&format!("{list}[{index}]"), item)).collect()
}

/// Compiles a variable, and declares it for the expressions that follow.
fn compile_variable(environment: &mut Environment, path: &str, variable: &Variable) -> (String, Expression) {
    let name = variable::NAME.get(variable);
    let expression = Expression::compile(
        environment,
        format!("{path}.expression"),
        variable::EXPRESSION.get(variable),
        &[],
    );
    let result = expression.program.as_ref().map_or(Type::Dyn, |program| program.result_type().clone());
    environment.declare_variable(name, result);
    (name.to_owned(), expression)
}

#[cfg(test)]
mod tests;
