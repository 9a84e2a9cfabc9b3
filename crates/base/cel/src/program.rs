//! Declarations, and the expressions that are compiled against them.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::activation::{AUTHORIZER, Activation, VARIABLES};
use crate::cost::CostBudget;
use crate::error::{CompileError, EvalError};
use crate::syntax::{Expr, parser};
use crate::types::Type;
use crate::{checker, evaluator};

/// The names that an expression may use.
#[derive(Clone, Debug, Default)]
pub struct Environment {
    pub(crate) names: BTreeMap<String, Type>,
    has_patch_types: bool,
}

impl Environment {
    /// Declares a name, or changes its type.
    #[must_use]
    pub fn with(mut self, name: &str, ty: Type) -> Self {
        self.names.insert(name.to_owned(), ty);
        self
    }

    /// Declares `authorizer` and `authorizer.requestResource`.
    #[must_use]
    pub fn with_authorizer(self) -> Self {
        self.with(AUTHORIZER, Type::Opaque("Authorizer"))
    }

    /// Allows `Object{…}`, `Object.spec{…}` and `JSONPatch{…}`, which evaluate to JSON objects.
    #[must_use]
    pub fn with_patch_types(self) -> Self {
        Self { has_patch_types: true, ..self }
    }

    /// Declares `variables.NAME`.
    pub fn declare_variable(&mut self, name: &str, ty: Type) {
        let mut fields = match self.names.remove(VARIABLES) {
            Some(Type::Object(fields)) => fields,
            _ => Arc::default(),
        };
        // Kubernetes keeps only simple types, and accepts any use of the others.
        Arc::make_mut(&mut fields).insert(name.to_owned(), simplify(&ty));
        self.names.insert(VARIABLES.to_owned(), Type::Object(fields));
    }

    pub(crate) fn declares_type(&self, name: &str) -> bool {
        self.has_patch_types && (matches!(name, "JSONPatch" | "Object") || name.starts_with("Object."))
    }

    /// Parses an expression and checks its types.
    ///
    /// # Errors
    /// The first mistake in the expression.
    pub fn compile(&self, source: &str) -> Result<Program, CompileError> {
        let program = Program::parse(source)?;
        let (result_type, estimated_cost) = checker::check(self, source, &program.root)?;
        let result_type = if program.uses(VARIABLES) { simplify(&result_type) } else { result_type };
        Ok(Program { result_type, estimated_cost, ..program })
    }
}

/// The type without objects. It holds no reference to the type of `variables`, which keeps growing.
fn simplify(ty: &Type) -> Type {
    match ty {
        Type::Object(_) | Type::Optional(_) | Type::Opaque(_) => Type::Dyn,
        Type::List(list) => Type::list(simplify(&list.item)),
        Type::Map(map) => Type::map(simplify(&map.key), simplify(&map.item)),
        _ => ty.clone(),
    }
}

/// A compiled expression.
#[derive(Debug)]
pub struct Program {
    source: String,
    pub(crate) root: Expr,
    result_type: Type,
    estimated_cost: u64,
}

impl Program {
    /// Parses an expression that was checked before it was stored. Wrong types fail at evaluation.
    ///
    /// # Errors
    /// The first syntax error.
    pub fn parse(source: &str) -> Result<Self, CompileError> {
        Ok(Self {
            root: parser::parse(source)?,
            source: source.to_owned(),
            result_type: Type::Dyn,
            estimated_cost: 0,
        })
    }

    /// The text of the expression.
    #[must_use]
    pub fn source(&self) -> &str {
        &self.source
    }

    /// The type of the result.
    #[must_use]
    pub fn result_type(&self) -> &Type {
        &self.result_type
    }

    /// Whether the result can be of this type.
    #[must_use]
    pub fn may_return(&self, ty: &Type) -> bool {
        match (&self.result_type, ty) {
            (Type::Null, other) | (other, Type::Null) => matches!(other, Type::Null | Type::Dyn),
            (result, _) => result.unify(ty).is_some(),
        }
    }

    /// A lower bound of the cost, in units, if all inputs are as large as their types allow.
    #[must_use]
    pub fn estimated_cost(&self) -> u64 {
        self.estimated_cost
    }

    /// Whether the expression mentions this name.
    #[must_use]
    pub fn uses(&self, name: &str) -> bool {
        self.root.mentions(name)
    }

    /// Evaluates the expression.
    ///
    /// # Errors
    /// The expression fails, costs too much, or has a result that JSON cannot hold.
    pub fn evaluate(
        &self,
        activation: &Activation<'_>,
        budget: &mut CostBudget,
    ) -> Result<xebec_json::Value, EvalError> {
        budget
            .for_expression(|budget| evaluator::evaluate(&self.root, activation, budget, 0)?.to_json(budget))
    }
}
