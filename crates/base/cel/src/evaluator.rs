//! Walks the syntax tree. Every node costs something, and no operator absorbs the end of the budget.

mod comprehension;

use crate::activation::Activation;
use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::functions::{self, conversions};
use crate::syntax::parser::MAX_NESTING;
use crate::syntax::{AccessMode, Expr, ExprKind, FunctionCall, LiteralItem};
use crate::value::map::MapValue;
use crate::value::{Value, device};

/// The cost of allocating a list.
const LIST_UNITS: usize = 4;

/// Evaluates an expression. For a variable, `depth` is the nesting of the expressions that use it.
pub(crate) fn evaluate<'a>(
    root: &Expr,
    activation: &Activation<'a>,
    budget: &mut CostBudget,
    depth: usize,
) -> EvalResult<Value<'a>> {
    Evaluator { activation, budget, locals: Vec::new(), depth }.evaluate(root)
}

struct Evaluator<'e, 'a> {
    activation: &'e Activation<'a>,
    budget: &'e mut CostBudget,
    locals: Vec<(&'e str, Value<'a>)>,
    depth: usize,
}

impl<'e, 'a> Evaluator<'e, 'a> {
    fn evaluate(&mut self, expr: &'e Expr) -> EvalResult<Value<'a>> {
        self.enter(expr)?;
        let result = match &*expr.kind {
            ExprKind::Literal(value) => Ok(value.clone()),
            ExprKind::Ident(name) => self.resolve(name),
            ExprKind::Select(operand, field, mode) => self.select(operand, field, *mode),
            ExprKind::Index(operand, key, mode) => self.index(operand, key, *mode),
            ExprKind::Logic { decisive, terms } => {
                decide(*decisive, terms.iter().map(|term| self.evaluate(term)))
            }
            ExprKind::Conditional(parts) => self.choose(parts),
            ExprKind::Call(call) => self.call(call),
            ExprKind::List(items) => self.build_list(items),
            ExprKind::Map { entries, .. } => self.build_map(entries),
            ExprKind::Comprehension(parts) => self.run_macro(parts),
        };
        self.depth -= 1;
        result
    }

    fn enter(&mut self, expr: &Expr) -> EvalResult<()> {
        match &*expr.kind {
            // These are free in Kubernetes.
            ExprKind::Literal(_)
            | ExprKind::Logic { .. }
            | ExprKind::Conditional(_)
            | ExprKind::Select(.., AccessMode::Presence) => self.budget.charge_bytes(1),
            _ => self.budget.charge(1),
        }?;
        if self.depth > MAX_NESTING {
            return Err(EvalError::failed("variables are nested too deeply"));
        }
        self.depth += 1;
        Ok(())
    }

    fn resolve(&mut self, name: &str) -> EvalResult<Value<'a>> {
        self.budget.charge_scan(name.len() * (self.locals.len() + 1))?;
        match self.locals.iter().rev().find(|(local, _)| *local == name) {
            Some((_, value)) => Ok(value.clone()),
            None => self.activation.resolve(name, self.budget),
        }
    }

    fn choose(&mut self, [condition, then, otherwise]: &'e [Expr; 3]) -> EvalResult<Value<'a>> {
        let branch = if self.evaluate(condition)?.to_bool()? { then } else { otherwise };
        self.evaluate(branch)
    }

    fn select(&mut self, operand: &'e Expr, field: &str, mode: AccessMode) -> EvalResult<Value<'a>> {
        self.budget.charge_scan(field.len())?;
        let (operand, mode) = open_optional(self.evaluate(operand)?, mode);
        let found = match operand {
            Value::Map(map) => map.field(field, self.budget),
            Value::Variables => self.activation.resolve_variable(field, self.budget, self.depth).transpose(),
            Value::Check(_) if field == "requestResource" => Ok(self
                .activation
                .authorizer
                .as_ref()
                .map(|authorizer| Value::Check(authorizer.request.clone()))),
            _ => Ok(None),
        }?;
        finish_access(found, mode, "no such key", &Value::borrowed(field))
    }

    fn index(&mut self, operand: &'e Expr, key: &'e Expr, mode: AccessMode) -> EvalResult<Value<'a>> {
        let (operand, mode) = open_optional(self.evaluate(operand)?, mode);
        let key = self.evaluate(key)?;
        look_up(&operand, &key, mode, self.budget)
    }

    fn call(&mut self, call: &'e FunctionCall) -> EvalResult<Value<'a>> {
        let mut args = Vec::new();
        for arg in &call.args {
            // The alternative to an optional is evaluated only if it is needed.
            match (args.as_slice(), call.name.as_str()) {
                ([present @ Value::Optional(Some(_))], "or") => return Ok(present.clone()),
                ([Value::Optional(Some(value))], "orValue") => return Ok(Value::clone(value)),
                _ => args.push(self.evaluate(arg)?),
            }
        }
        match (args.first(), &self.activation.authorizer) {
            (Some(Value::Check(_) | Value::Decision(_)), Some(authorizer)) if call.is_method => {
                authorizer.call(&call.name, &args, self.budget)
            }
            _ => functions::call(call, &args, self.budget),
        }
    }

    fn evaluate_item(&mut self, item: &'e LiteralItem) -> EvalResult<Option<Value<'a>>> {
        let value = self.evaluate(&item.value)?;
        if item.is_optional { value.to_option() } else { Ok(Some(value)) }
    }

    fn build_list(&mut self, items: &'e [LiteralItem]) -> EvalResult<Value<'a>> {
        self.budget.charge(LIST_UNITS + items.len())?;
        let mut values = Vec::with_capacity(items.len());
        for item in items {
            values.extend(self.evaluate_item(item)?);
        }
        Value::list(values)
    }

    fn build_map(&mut self, entries: &'e [(Expr, LiteralItem)]) -> EvalResult<Value<'a>> {
        let mut pairs = Vec::new();
        for (key, item) in entries {
            let key = self.evaluate(key)?;
            pairs.extend(self.evaluate_item(item)?.map(|value| (key, value)));
        }
        MapValue::new(pairs, self.budget).map(Value::Map)
    }
}

/// The result of `&&`, `||`, `all` and `exists`: a decisive term wins over the failure of any other.
fn decide<'a>(decisive: bool, terms: impl Iterator<Item = EvalResult<Value<'a>>>) -> EvalResult<Value<'a>> {
    let mut failure = None;
    for term in terms {
        match term.and_then(|term| term.to_bool()) {
            Ok(term) if term == decisive => return Ok(Value::Bool(decisive)),
            Ok(_) => {}
            Err(error @ EvalError::Failed(_)) => failure = failure.or(Some(error)),
            Err(error) => return Err(error),
        }
    }
    failure.map_or(Ok(Value::Bool(!decisive)), Err)
}

/// Every access to an optional is optional. An empty one has no fields, like null.
fn open_optional(operand: Value<'_>, mode: AccessMode) -> (Value<'_>, AccessMode) {
    let Value::Optional(content) = operand else { return (operand, mode) };
    let mode = if mode == AccessMode::Required { AccessMode::Optional } else { mode };
    (content.as_deref().cloned().unwrap_or(Value::Null), mode)
}

fn look_up<'a>(
    operand: &Value<'a>,
    key: &Value<'a>,
    mode: AccessMode,
    budget: &mut CostBudget,
) -> EvalResult<Value<'a>> {
    match operand {
        Value::List(list) => {
            let index = usize::try_from(key.as_integer().ok_or_else(EvalError::no_overload)?).ok();
            let found = index.filter(|index| *index < list.len()).map(|index| list.item(index, budget));
            finish_access(found.transpose()?, mode, "index out of bounds", key)
        }
        Value::Map(map) => {
            let found = map
                .get(key, budget)?
                .map_or_else(|| device::unknown_domain(map, budget), |it| Ok(Some(it)))?;
            finish_access(found, mode, "no such key", key)
        }
        _ => finish_access(None, mode, "no such key", key),
    }
}

fn finish_access<'a>(
    found: Option<Value<'a>>,
    mode: AccessMode,
    problem: &str,
    key: &Value<'_>,
) -> EvalResult<Value<'a>> {
    match mode {
        AccessMode::Presence => Ok(Value::Bool(found.is_some())),
        AccessMode::Optional => Value::optional(found),
        AccessMode::Required => found.ok_or_else(|| match key {
            Value::String(name) => EvalError::with_subject(problem, name),
            _ => EvalError::with_subject(problem, &conversions::to_text(key).unwrap_or_default()),
        }),
    }
}
