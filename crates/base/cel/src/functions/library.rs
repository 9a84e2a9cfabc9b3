//! Calls into `cel` and `kube-cel`: numeric conversions, strings, quantities, addresses, versions
//! and named formats.
//!
//! They know no budget, so a call pays for its arguments and for its worst growth before it starts.

use std::collections::HashMap;
use std::panic::{self, AssertUnwindSafe};
use std::sync::{Arc, LazyLock};

use cel::common::ast::{CallExpr, Expr};
use cel::objects::{Key, OptionalValue};
use cel::{Context, ExecutionError, IdedExpr};
use kube_cel::KubeCelExt;
use xebec_apimachinery::quantity::Quantity;

use super::conversions;
use crate::checker::signatures;
use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::value::Value;

const ARGUMENT_NAMES: [&str; 4] = ["a", "b", "c", "d"];
/// The library converts arguments recursively, with large stack frames.
const MAX_ARGUMENT_DEPTH: usize = 24;
/// What the library allocates for each part of a text, in bytes of cost.
const PART_BYTES: usize = 20;
/// `format` writes up to 309 digits for a double.
const DOUBLE_BYTES: usize = 32;

static LIBRARY: LazyLock<Context<'static>> = LazyLock::new(|| {
    // The default context also has functions that this crate replaces, such as `matches`.
    let mut context = Context::empty().with_all();
    context.add_function("bytes", cel::functions::bytes);
    context.add_function("double", cel::functions::double);
    context.add_function("int", cel::functions::int);
    context.add_function("uint", cel::functions::uint);
    context
});

pub(crate) fn call<'a>(
    name: &str,
    is_method: bool,
    args: &[Value<'a>],
    budget: &mut CostBudget,
) -> EvalResult<Value<'a>> {
    // The library tolerates surplus and mistyped arguments, which would let a call evade its price.
    let is_mistyped =
        args.iter().any(|arg| matches!(arg, Value::Duration(_) | Value::Timestamp(_) | Value::Type(_)));
    if is_mistyped || matches!(name, "find" | "findAll") || !signatures::accepts(name, is_method, args.len())
    {
        return Err(EvalError::no_overload());
    }
    let mut inputs = args.iter().map(|arg| export(arg, 0, budget)).collect::<EvalResult<Vec<_>>>()?;
    budget.charge_bytes(growth_bytes(name, args))?;
    match (name, args) {
        ("isQuantity", [Value::String(text)]) => return Ok(Value::Bool(Quantity::parse(text).is_ok())),
        ("quantity", [Value::String(text)]) => inputs = vec![canonical_quantity(text)?.into()],
        _ => {}
    }
    let output = catch_panic(|| invoke(name, is_method, inputs))?.map_err(|error| match error {
        ExecutionError::FunctionError { function, message } => EvalError::with_subject(&function, &message),
        _ => EvalError::no_overload(),
    })?;
    import(&output, args.iter().map(Value::text_bytes).max().unwrap_or(0), budget)
}

/// Turns a panic of the library, as on overflow, into the end of the expression.
pub(crate) fn catch_panic<T>(call: impl FnOnce() -> T) -> EvalResult<T> {
    // Unwinding is slow and logs, so it must not repeat in a loop: no operator absorbs this error.
    panic::catch_unwind(AssertUnwindSafe(call)).map_err(|_| EvalError::CostLimit)
}

/// The library's comparisons overflow on extreme exponents, which the canonical form lacks.
fn canonical_quantity(text: &str) -> EvalResult<String> {
    Quantity::parse(text)
        .map(|quantity| quantity.to_string())
        .map_err(|error| EvalError::failed(&error.to_string()))
}

/// The work of a call beyond reading its arguments.
fn growth_bytes(name: &str, args: &[Value<'_>]) -> usize {
    match (name, args) {
        ("replace", [Value::String(text), Value::String(old), new, ..]) => {
            text.matches(&**old).count().saturating_mul(new.text_bytes())
        }
        ("split", [Value::String(text), Value::String(separator), ..]) => {
            text.matches(&**separator).count() * PART_BYTES
        }
        ("join", [Value::List(list), separator]) => list.len().saturating_mul(separator.text_bytes()),
        ("indexOf" | "lastIndexOf", [text, part, ..]) => {
            text.text_bytes().saturating_mul(part.text_bytes() / PART_BYTES)
        }
        ("format", [Value::String(template), _]) => {
            let precisions = template
                .split("%.")
                .skip(1)
                .filter_map(|rest| rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok());
            precisions.fold(0, usize::saturating_add)
        }
        _ => 0,
    }
}

/// The library's functions are reachable only through an expression.
fn invoke(name: &str, is_method: bool, inputs: Vec<cel::Value>) -> cel::ResolveResult {
    let mut scope = LIBRARY.new_inner_scope();
    let mut args = Vec::new();
    for (variable, input) in ARGUMENT_NAMES.into_iter().zip(inputs) {
        scope.add_variable_from_value(variable, input);
        args.push(IdedExpr { id: 0, expr: Expr::Ident(variable.to_owned()) });
    }
    let target = is_method.then(|| Box::new(args.remove(0)));
    scope
        .resolve(&IdedExpr { id: 0, expr: Expr::Call(CallExpr { func_name: name.to_owned(), target, args }) })
}

fn export(value: &Value<'_>, depth: usize, budget: &mut CostBudget) -> EvalResult<cel::Value> {
    budget.charge_bytes(value.text_bytes())?;
    Ok(match value {
        _ if depth > MAX_ARGUMENT_DEPTH => return Err(EvalError::failed("an argument is nested too deeply")),
        Value::Null => cel::Value::Null,
        Value::Bool(value) => cel::Value::Bool(*value),
        Value::Int(number) => cel::Value::Int(*number),
        Value::Uint(number) => cel::Value::UInt(*number),
        Value::Double(number) => budget.charge_bytes(DOUBLE_BYTES).map(|()| cel::Value::Float(*number))?,
        Value::Bytes(bytes) => bytes.to_vec().into(),
        Value::Opaque(opaque, _) => cel::Value::clone(opaque),
        Value::List(list) => list
            .items(budget)?
            .iter()
            .map(|item| export(item, depth + 1, budget))
            .collect::<EvalResult<Vec<_>>>()?
            .into(),
        Value::Map(map) => {
            let mut entries = HashMap::<Key, _>::new();
            for (key, item) in map.entries(budget)? {
                let key = export(&key, depth, budget)?.try_into().map_err(|_| EvalError::no_overload())?;
                entries.insert(key, export(&item, depth + 1, budget)?);
            }
            entries.into()
        }
        _ => conversions::to_text(value).ok_or_else(EvalError::no_overload)?.into(),
    })
}

fn import<'a>(output: &cel::Value, input_bytes: usize, budget: &mut CostBudget) -> EvalResult<Value<'a>> {
    let import_part = |part: &cel::Value| import(part, input_bytes, budget);
    match output {
        cel::Value::Bool(value) => Ok(Value::Bool(*value)),
        cel::Value::Int(number) => Ok(Value::Int(*number)),
        cel::Value::UInt(number) => Ok(Value::Uint(*number)),
        cel::Value::Float(number) => Ok(Value::Double(*number)),
        cel::Value::String(text) => {
            budget.charge_bytes(text.len().saturating_sub(input_bytes)).map(|()| Value::string(text))
        }
        cel::Value::Bytes(bytes) => Ok(Value::Bytes(bytes.as_slice().into())),
        cel::Value::List(items) => Value::list(items.iter().map(import_part).collect::<EvalResult<_>>()?),
        cel::Value::Opaque(opaque) => match opaque.downcast_ref::<OptionalValue>() {
            Some(optional) => Value::optional(optional.value().map(import_part).transpose()?),
            None => Ok(Value::Opaque(Arc::new(output.clone()), input_bytes)),
        },
        _ => Err(EvalError::no_overload()),
    }
}
