//! Equality and order. Numbers compare across their types.

use std::cmp::Ordering;

use super::Value;
use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::functions::library;

pub(crate) fn equals<'a>(left: &Value<'a>, right: &Value<'a>, budget: &mut CostBudget) -> EvalResult<bool> {
    budget.charge_scan(left.text_bytes().min(right.text_bytes()))?;
    match (left, right) {
        (Value::Null, Value::Null) | (Value::Optional(None), Value::Optional(None)) => Ok(true),
        (Value::Optional(Some(left)), Value::Optional(Some(right))) => equals(left, right, budget),
        (Value::List(left), Value::List(right)) => left.equals(right, budget),
        (Value::Map(left), Value::Map(right)) => left.equals(right, budget),
        (Value::Url(left), Value::Url(right)) => Ok(**left == **right),
        (Value::Type(left), Value::Type(right)) => Ok(left == right),
        (Value::Opaque(left, _), Value::Opaque(right, _)) => library::catch_panic(|| left == right),
        _ => Ok(order(left, right) == Some(Ordering::Equal)),
    }
}

pub(crate) fn compare(left: &Value<'_>, right: &Value<'_>, budget: &mut CostBudget) -> EvalResult<Ordering> {
    budget.charge_scan(left.text_bytes().min(right.text_bytes()))?;
    order(left, right).ok_or_else(EvalError::no_overload)
}

/// The list of the second values, sorted by the first.
pub(crate) fn sort_by_key<'a>(
    mut pairs: Vec<(Value<'a>, Value<'a>)>,
    budget: &mut CostBudget,
) -> EvalResult<Value<'a>> {
    // Sorting panics without a total order: one type, and no NaN.
    for (key, _) in &pairs {
        budget.charge_bytes(key.text_bytes() + pairs.len().ilog2() as usize)?;
        if key.type_name() != pairs[0].0.type_name() || order(key, key).is_none() {
            return Err(EvalError::failed("list elements must be comparable and have the same type"));
        }
    }
    pairs.sort_by(|one, other| order(&one.0, &other.0).unwrap_or(Ordering::Equal));
    Value::list(pairs.into_iter().map(|(_, item)| item).collect())
}

fn order(left: &Value<'_>, right: &Value<'_>) -> Option<Ordering> {
    match (left, right) {
        (Value::Bool(left), Value::Bool(right)) => Some(left.cmp(right)),
        (Value::String(left), Value::String(right)) => Some(str::cmp(left, right)),
        (Value::Bytes(left), Value::Bytes(right)) => Some(left.cmp(right)),
        (Value::Duration(left), Value::Duration(right)) => Some(left.cmp(right)),
        (Value::Timestamp(left), Value::Timestamp(right)) => Some(left.cmp(right)),
        (Value::Double(left), Value::Double(right)) => left.partial_cmp(right),
        (Value::Double(left), _) => left.partial_cmp(&(right.as_integer()? as f64)),
        (_, Value::Double(right)) => (left.as_integer()? as f64).partial_cmp(right),
        _ => Some(left.as_integer()?.cmp(&right.as_integer()?)),
    }
}
