//! The values of the names in an expression. They are borrowed, so binding an object copies nothing.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use xebec_json::Value as Json;

use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::evaluator;
use crate::functions::authorizer::{AccessCheck, AccessDecision, Authorizer};
use crate::program::Program;
use crate::types::{TYPE_NAMES, Type};
use crate::value::Value;

pub(crate) const AUTHORIZER: &str = "authorizer";
pub(crate) const VARIABLES: &str = "variables";

/// The inputs of evaluations.
#[derive(Default)]
pub struct Activation<'a> {
    bindings: BTreeMap<&'a str, JsonBinding<'a>>,
    variables: BTreeMap<&'a str, LazyVariable<'a>>,
    pub(crate) authorizer: Option<Authorizer<'a>>,
}

enum JsonBinding<'a> {
    Required(&'a Json, &'a Type),
    Optional(Option<&'a Json>, &'a Type),
}

struct LazyVariable<'a> {
    program: Result<&'a Program, &'a str>,
    result: OnceCell<EvalResult<Value<'a>>>,
}

impl<'a> Activation<'a> {
    /// Binds a name to plain JSON.
    pub fn bind(&mut self, name: &'a str, value: &'a Json) {
        self.bind_typed(name, value, &Type::Dyn);
    }

    /// Binds a name to JSON that is read as its type says.
    pub fn bind_typed(&mut self, name: &'a str, value: &'a Json, ty: &'a Type) {
        self.bindings.insert(name, JsonBinding::Required(value, ty));
    }

    /// Binds a name to an optional value.
    pub fn bind_optional(&mut self, name: &'a str, value: Option<&'a Json>, ty: &'a Type) {
        self.bindings.insert(name, JsonBinding::Optional(value, ty));
    }

    /// Binds `variables.NAME` to a program, which runs once, at its first use, or to its compile error.
    pub fn bind_variable(&mut self, name: &'a str, program: Result<&'a Program, &'a str>) {
        self.variables.insert(name, LazyVariable { program, result: OnceCell::new() });
    }

    /// Binds `authorizer`. `request` is `authorizer.requestResource`.
    pub fn bind_authorizer(
        &mut self,
        request: AccessCheck,
        authorize: &'a dyn Fn(&AccessCheck) -> AccessDecision,
    ) {
        self.authorizer = Some(Authorizer { request: Arc::new(request), authorize });
    }

    pub(crate) fn resolve(&self, name: &str, budget: &mut CostBudget) -> EvalResult<Value<'a>> {
        match self.bindings.get(name) {
            Some(JsonBinding::Required(json, ty)) => Value::from_json(json, ty, budget),
            Some(JsonBinding::Optional(json, ty)) => {
                Value::optional(json.map(|json| Value::from_json(json, ty, budget)).transpose()?)
            }
            None if name == AUTHORIZER && self.authorizer.is_some() => Ok(Value::Check(Arc::default())),
            None if name == VARIABLES => Ok(Value::Variables),
            None if TYPE_NAMES.contains(&name) => Ok(Value::Type(name.into())),
            None => Err(EvalError::with_subject("no such attribute(s)", name)),
        }
    }

    pub(crate) fn resolve_variable(
        &self,
        name: &str,
        budget: &mut CostBudget,
        depth: usize,
    ) -> Option<EvalResult<Value<'a>>> {
        let variable = self.variables.get(name)?;
        if let Some(result) = variable.result.get() {
            return Some(result.clone());
        }
        let failure = |step, why: &str| {
            EvalError::with_subject(&format!("composited variable {name:?} fails to {step}"), why)
        };
        let result = variable.program.map_err(|why| failure("compile", why)).and_then(|program| match budget
            .for_expression(|budget| evaluator::evaluate(&program.root, self, budget, depth + 1))
        {
            Err(EvalError::Failed(why)) => Err(failure("evaluate", &why)),
            other => other,
        });
        Some(variable.result.get_or_init(|| result).clone())
    }
}
