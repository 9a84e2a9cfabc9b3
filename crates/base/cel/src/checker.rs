//! The type checker, which also estimates the cost of the worst case.
//!
//! Both err on the side of accepting. A doubtful type is `dyn`, and the estimate counts only variables
//! and iterations, so it stays below that of Kubernetes.

pub(crate) mod signatures;

use crate::cost::{CostBudget, REQUEST_BUDGET};
use crate::error::{CompileError, EvalError};
use crate::functions;
use crate::program::Environment;
use crate::syntax::{AccessMode, Comprehension, Expr, ExprKind, FunctionCall, LiteralItem, MacroKind};
use crate::types::{self, TYPE_NAMES, Type};
use crate::value::Value;

/// A deeper type becomes `dyn`.
const MAX_TYPE_DEPTH: usize = 16;
/// Keeps the time for checking literals in proportion to the source.
const LITERAL_UNITS_PER_BYTE: u64 = 64;

type CheckResult = Result<Type, CompileError>;

/// The type of an expression, and its estimated cost.
pub(crate) fn check(
    environment: &Environment,
    source: &str,
    root: &Expr,
) -> Result<(Type, u64), CompileError> {
    let literal_budget = CostBudget::new((source.len() as u64 * LITERAL_UNITS_PER_BYTE).min(REQUEST_BUDGET));
    let mut checker = TypeChecker { environment, source, locals: Vec::new(), cost: 0, literal_budget };
    Ok((checker.check(root)?, checker.cost))
}

struct TypeChecker<'e> {
    environment: &'e Environment,
    source: &'e str,
    locals: Vec<(&'e str, Type)>,
    cost: u64,
    literal_budget: CostBudget,
}

impl<'e> TypeChecker<'e> {
    fn check(&mut self, expr: &'e Expr) -> CheckResult {
        let ty = match &*expr.kind {
            ExprKind::Literal(value) => Ok(literal_type(value)),
            ExprKind::Ident(name) => self.check_ident(expr, name),
            ExprKind::Select(operand, field, mode) => self.check_select(expr, operand, field, *mode),
            ExprKind::Index(operand, key, mode) => self.check_index(expr, operand, key, *mode),
            ExprKind::Logic { terms, .. } => {
                terms.iter().try_fold(Type::Bool, |_, term| self.check_bool(term))
            }
            ExprKind::Conditional(parts) => self.check_conditional(expr, parts),
            ExprKind::Call(call) => self.check_call(expr, call),
            ExprKind::List(items) => self.check_list(items),
            ExprKind::Map { type_name, entries } => self.check_map(expr, type_name.as_deref(), entries),
            ExprKind::Comprehension(parts) => self.check_comprehension(parts),
        }?;
        Ok(if ty.depth() > MAX_TYPE_DEPTH { Type::Dyn } else { ty })
    }

    fn check_bool(&mut self, expr: &'e Expr) -> CheckResult {
        match self.check(expr)? {
            Type::Bool | Type::Dyn => Ok(Type::Bool),
            other => Err(self.error(expr, &format!("expected type 'bool' but found '{other}'"))),
        }
    }

    fn check_ident(&mut self, expr: &Expr, name: &str) -> CheckResult {
        let local = self.locals.iter().rev().find(|(local, _)| *local == name).map(|(_, ty)| ty);
        if let Some(ty) = local.or_else(|| self.environment.names.get(name)) {
            self.cost = self.cost.saturating_add(1);
            return Ok(ty.clone());
        }
        if TYPE_NAMES.contains(&name) { Ok(Type::Opaque("type")) } else { Err(self.undeclared(expr, name)) }
    }

    fn check_select(&mut self, expr: &Expr, operand: &'e Expr, field: &str, mode: AccessMode) -> CheckResult {
        let operand = self.check(operand)?;
        let found = match without_optional(&operand) {
            Type::Object(fields) => {
                let ty = fields.get(field).or_else(|| fields.get(&*types::unescape(field)));
                ty.ok_or_else(|| self.error(expr, &format!("undefined field '{field}'")))?
            }
            Type::Opaque("Authorizer") if field == "requestResource" => &Type::Opaque("ResourceCheck"),
            map @ (Type::Map(_) | Type::Dyn) => map.item(),
            other => {
                return Err(self.error(expr, &format!("type '{other}' does not support field selection")));
            }
        };
        Ok(access_type(&operand, found, mode))
    }

    fn check_index(
        &mut self,
        expr: &Expr,
        operand: &'e Expr,
        key: &'e Expr,
        mode: AccessMode,
    ) -> CheckResult {
        let operand = self.check(operand)?;
        let key = self.check(key)?;
        let collection = without_optional(&operand);
        if matches!(collection, Type::List(_) | Type::Map(_) | Type::Dyn)
            && collection.key().unify(&key).is_some()
        {
            return Ok(access_type(&operand, collection.item(), mode));
        }
        Err(self.no_overload(expr, "_[_]", false, &[operand, key]))
    }

    fn check_conditional(&mut self, expr: &Expr, [condition, then, otherwise]: &'e [Expr; 3]) -> CheckResult {
        self.check_bool(condition)?;
        let before = self.cost;
        let then = self.check(then)?;
        let with_then = std::mem::replace(&mut self.cost, before);
        let otherwise = self.check(otherwise)?;
        self.cost = self.cost.max(with_then);
        then.unify(&otherwise)
            .ok_or_else(|| self.no_overload(expr, "_?_:_", false, &[Type::Bool, then, otherwise]))
    }

    fn check_call(&mut self, expr: &Expr, call: &'e FunctionCall) -> CheckResult {
        let mut args = Vec::new();
        for arg in &call.args {
            args.push(self.check(arg)?);
        }
        if !signatures::is_declared(&call.name) {
            return Err(self.undeclared(expr, &call.name));
        }
        self.check_literal_argument(call)?;
        signatures::result_type(&call.name, call.is_method, &args)
            .ok_or_else(|| self.no_overload(expr, &call.name, call.is_method, &args))
    }

    /// Finds malformed regular expressions, durations and timestamps. Costly ones are left to evaluation.
    fn check_literal_argument(&mut self, call: &FunctionCall) -> Result<(), CompileError> {
        let Some(last) = call.args.last() else { return Ok(()) };
        let ExprKind::Literal(value @ Value::String(text)) = &*last.kind else { return Ok(()) };
        let budget = &mut self.literal_budget;
        let error = match call.name.as_str() {
            "matches" | "find" | "findAll" => budget.is_match(text, "").err(),
            "duration" | "timestamp" => functions::call(call, std::slice::from_ref(value), budget).err(),
            _ => None,
        };
        match error {
            Some(EvalError::Failed(why)) => {
                Err(self.error(last, &format!("invalid {} argument: {why}", call.name)))
            }
            _ => Ok(()),
        }
    }

    fn check_item(&mut self, item: &'e LiteralItem) -> CheckResult {
        self.check(&item.value).map(|ty| if item.is_optional { ty.item().clone() } else { ty })
    }

    fn check_list(&mut self, items: &'e [LiteralItem]) -> CheckResult {
        let mut types = Vec::new();
        for item in items {
            types.push(self.check_item(item)?);
        }
        Ok(Type::list(common_type(types)))
    }

    fn check_map(
        &mut self,
        expr: &Expr,
        type_name: Option<&str>,
        entries: &'e [(Expr, LiteralItem)],
    ) -> CheckResult {
        let mut keys = Vec::new();
        let mut values = Vec::new();
        for (key, item) in entries {
            keys.push(self.check(key)?);
            values.push(self.check_item(item)?);
        }
        match type_name {
            None => Ok(Type::map(common_type(keys), common_type(values))),
            Some(name) if self.environment.declares_type(name) => Ok(Type::Dyn),
            Some(name) => Err(self.undeclared(expr, name)),
        }
    }

    fn check_comprehension(&mut self, parts: &'e Comprehension) -> CheckResult {
        let range = self.check(&parts.range)?;
        let iterations = self.declare_locals(parts, &range)?;
        let outside = std::mem::replace(&mut self.cost, 1);
        if let Some(filter) = &parts.filter {
            self.check_bool(filter)?;
        }
        let body = match parts.kind {
            MacroKind::All | MacroKind::Exists | MacroKind::ExistsOne | MacroKind::Filter => {
                self.check_bool(&parts.body)
            }
            _ => self.check(&parts.body),
        }?;
        self.cost = outside.saturating_add(self.cost.saturating_mul(iterations));
        self.locals.truncate(self.locals.len() - parts.names.len());
        Ok(match parts.kind {
            MacroKind::Filter | MacroKind::SortBy => Type::list(element_type(&range).clone()),
            MacroKind::TransformList => Type::list(body),
            MacroKind::TransformMap => Type::map(range.key().clone(), body),
            MacroKind::OptMap => Type::optional(body),
            _ => body,
        })
    }

    /// Declares the variables of a macro, and returns how often its body may run.
    fn declare_locals(&mut self, parts: &'e Comprehension, range: &Type) -> Result<u64, CompileError> {
        let first = if parts.names.len() == 1 { element_type(range) } else { range.key() };
        self.locals.extend(parts.names.iter().map(String::as_str).zip([first.clone(), range.item().clone()]));
        match (range, matches!(parts.kind, MacroKind::OptMap | MacroKind::OptFlatMap)) {
            (Type::List(collection) | Type::Map(collection), false) => Ok(collection.max_len),
            (Type::Optional(_), true) | (Type::Dyn, _) => Ok(0),
            _ => Err(self.error(
                &parts.range,
                &format!("expression of type '{range}' cannot be range of a comprehension"),
            )),
        }
    }

    fn error(&self, expr: &Expr, message: &str) -> CompileError {
        CompileError::new(self.source, expr.offset, message)
    }

    fn undeclared(&self, expr: &Expr, name: &str) -> CompileError {
        self.error(expr, &format!("undeclared reference to '{name}' (in container '')"))
    }

    fn no_overload(&self, expr: &Expr, name: &str, is_method: bool, args: &[Type]) -> CompileError {
        let mut args: Vec<String> = args.iter().map(Type::to_string).collect();
        let receiver = if is_method { args.remove(0) + "." } else { String::new() };
        let args = args.join(", ");
        self.error(expr, &format!("found no matching overload for '{name}' applied to '{receiver}({args})'"))
    }
}

fn literal_type(value: &Value<'_>) -> Type {
    match value {
        Value::Null => Type::Null,
        Value::Bool(_) => Type::Bool,
        Value::Int(_) => Type::Int,
        Value::Uint(_) => Type::Uint,
        Value::Double(_) => Type::Double,
        Value::String(_) => Type::String,
        Value::Bytes(_) => Type::Bytes,
        _ => Type::Dyn,
    }
}

/// The type of a macro's only variable.
fn element_type(range: &Type) -> &Type {
    if matches!(range, Type::Map(_)) { range.key() } else { range.item() }
}

fn common_type(types: Vec<Type>) -> Type {
    types.into_iter().reduce(|one, other| one.unify(&other).unwrap_or_default()).unwrap_or_default()
}

fn without_optional(ty: &Type) -> &Type {
    if let Type::Optional(item) = ty { item } else { ty }
}

fn access_type(operand: &Type, found: &Type, mode: AccessMode) -> Type {
    match (mode, operand) {
        (AccessMode::Presence, _) => Type::Bool,
        (AccessMode::Optional, _) | (_, Type::Optional(_)) => Type::optional(found.clone()),
        _ => found.clone(),
    }
}
