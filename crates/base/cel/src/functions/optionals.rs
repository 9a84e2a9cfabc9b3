//! The functions of optional values.

use super::{CallResult, library};
use crate::checker::signatures;
use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::value::Value;

pub(super) fn call<'a>(name: &str, args: &[Value<'a>], budget: &mut CostBudget) -> CallResult<'a> {
    match (name, args) {
        ("optional.none", []) => Value::optional(None),
        ("optional.of", [value]) => Value::optional(Some(value.clone())),
        ("optional.ofNonZeroValue", [value]) => Value::optional((!is_zero(value)).then(|| value.clone())),
        ("format.named", [Value::String(name)]) => Value::optional(find_format(name, budget)?),
        ("hasValue", [optional]) => Ok(Value::Bool(optional.to_option()?.is_some())),
        ("value", [optional]) => {
            optional.to_option()?.ok_or_else(|| EvalError::failed("optional.none() dereference"))
        }
        ("or" | "orValue", [Value::Optional(None), alternative]) => Ok(alternative.clone()),
        ("optional.unwrap" | "unwrapOpt", [Value::List(list)]) => {
            let present = list.items(budget)?.into_iter().filter_map(|item| item.to_option().transpose());
            Value::list(present.collect::<EvalResult<_>>()?)
        }
        _ => return Ok(None),
    }
    .map(Some)
}

/// The library's own `format.named` returns no optional.
fn find_format<'a>(name: &str, budget: &mut CostBudget) -> CallResult<'a> {
    budget.charge_bytes(name.len())?;
    let function = format!("format.{name}");
    signatures::accepts(&function, false, 0).then(|| library::call(&function, false, &[], budget)).transpose()
}

fn is_zero(value: &Value<'_>) -> bool {
    match value {
        Value::Null | Value::Bool(false) | Value::Duration(0) => true,
        Value::String(_) | Value::Bytes(_) => value.text_bytes() == 0,
        Value::List(list) => list.len() == 0,
        Value::Map(map) => map.len() == 0,
        _ => value.as_integer() == Some(0),
    }
}
