//! The operators that evaluate all their operands. Arithmetic fails instead of wrapping.

use super::{CallResult, time};
use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::value::Value;
use crate::value::comparison::{compare, equals};

pub(super) fn call<'a>(name: &str, args: &[Value<'a>], budget: &mut CostBudget) -> CallResult<'a> {
    Ok(Some(match (name, args) {
        ("_==_" | "_!=_", [left, right]) => Value::Bool(equals(left, right, budget)? == (name == "_==_")),
        ("_<_" | "_>=_", [left, right]) => {
            Value::Bool(compare(left, right, budget)?.is_lt() == (name == "_<_"))
        }
        ("_>_" | "_<=_", [left, right]) => {
            Value::Bool(compare(left, right, budget)?.is_gt() == (name == "_>_"))
        }
        ("!_", [Value::Bool(value)]) => Value::Bool(!value),
        ("-_", [Value::Int(number)]) => Value::Int(integer_arithmetic("_-_", 0, *number)?),
        ("-_", [Value::Double(number)]) => Value::Double(-number),
        ("@in", [item, Value::List(list)]) => Value::Bool(list.contains(item, budget)?),
        ("@in", [key, Value::Map(map)]) => Value::Bool(map.get(key, budget)?.is_some()),
        ("_+_" | "_-_" | "_*_" | "_/_" | "_%_", [left, right]) => arithmetic(name, left, right, budget)?,
        ("size", [value]) => Value::Int(size(value, budget)? as i64),
        ("!_" | "-_" | "@in", _) => return Err(EvalError::no_overload()),
        _ => return Ok(None),
    }))
}

fn size(value: &Value<'_>, budget: &mut CostBudget) -> EvalResult<usize> {
    match value {
        Value::String(text) => budget.charge_scan(text.len()).map(|()| text.chars().count()),
        Value::Bytes(bytes) => Ok(bytes.len()),
        Value::List(list) => Ok(list.len()),
        Value::Map(map) => Ok(map.len()),
        _ => Err(EvalError::no_overload()),
    }
}

pub(super) fn arithmetic<'a>(
    name: &str,
    left: &Value<'a>,
    right: &Value<'a>,
    budget: &mut CostBudget,
) -> EvalResult<Value<'a>> {
    budget.charge_bytes(left.text_bytes() + right.text_bytes())?;
    match (name, left, right) {
        (_, Value::Int(left), Value::Int(right)) => integer_arithmetic(name, *left, *right).map(Value::Int),
        (_, Value::Uint(left), Value::Uint(right)) => {
            integer_arithmetic(name, *left, *right).map(Value::Uint)
        }
        ("_+_", Value::Double(left), Value::Double(right)) => Ok(Value::Double(left + right)),
        ("_-_", Value::Double(left), Value::Double(right)) => Ok(Value::Double(left - right)),
        ("_*_", Value::Double(left), Value::Double(right)) => Ok(Value::Double(left * right)),
        ("_/_", Value::Double(left), Value::Double(right)) => Ok(Value::Double(left / right)),
        ("_+_", Value::String(left), Value::String(right)) => {
            Ok(Value::string(&[&**left, &**right].concat()))
        }
        ("_+_", Value::Bytes(left), Value::Bytes(right)) => {
            Ok(Value::Bytes([&**left, &**right].concat().into()))
        }
        ("_+_", Value::List(left), Value::List(right)) => left.concat(right, budget).map(Value::List),
        ("_+_" | "_-_", Value::Duration(left), Value::Duration(right)) => {
            integer_arithmetic(name, *left, *right).map(Value::Duration)
        }
        _ => time::arithmetic(name, left, right),
    }
}

fn integer_arithmetic<T: Into<i128> + TryFrom<i128>>(name: &str, left: T, right: T) -> EvalResult<T> {
    let left: i128 = left.into();
    let right: i128 = right.into();
    let exact = match (name, right) {
        ("_/_", 0) => return Err(EvalError::failed("division by zero")),
        ("_%_", 0) => return Err(EvalError::failed("modulus by zero")),
        ("_+_", _) => left + right,
        ("_-_", _) => left - right,
        ("_*_", _) => left.saturating_mul(right),
        ("_/_", _) => left / right,
        _ => left % right,
    };
    T::try_from(exact).map_err(|_| EvalError::failed("integer overflow"))
}
