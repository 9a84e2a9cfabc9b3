//! The conversions between types that the library lacks, or writes differently from Go.

use super::CallResult;
use crate::cost::CostBudget;
use crate::error::EvalError;
use crate::string_formats::SECOND_NS;
use crate::value::Value;

pub(super) fn call<'a>(name: &str, args: &[Value<'a>], _: &mut CostBudget) -> CallResult<'a> {
    let [value] = args else { return Ok(None) };
    Ok(match (name, value) {
        ("dyn", _)
        | ("bool", Value::Bool(_))
        | ("string", Value::String(_))
        | ("bytes", Value::Bytes(_))
        | ("duration", Value::Duration(_))
        | ("timestamp", Value::Timestamp(_)) => Some(value.clone()),
        ("type", _) => Some(Value::Type(value.type_name().into())),
        ("string", _) => to_text(value).map(|text| Value::string(&text)),
        ("bool", Value::String(text)) => match &**text {
            "1" | "t" | "T" | "true" | "True" | "TRUE" => Some(Value::Bool(true)),
            "0" | "f" | "F" | "false" | "False" | "FALSE" => Some(Value::Bool(false)),
            _ => return Err(EvalError::failed("type conversion error from 'string' to 'bool'")),
        },
        _ => None,
    })
}

/// The result of `string()`, for the scalars that need no library.
pub(crate) fn to_text(value: &Value<'_>) -> Option<String> {
    Some(match value {
        Value::Bool(value) => value.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Uint(number) => number.to_string(),
        Value::String(text) => text.to_string(),
        Value::Duration(nanoseconds) => format!("{}s", *nanoseconds as f64 / SECOND_NS as f64),
        Value::Timestamp(time) => format!("{time}Z"),
        Value::Type(name) => name.to_string(),
        _ => return None,
    })
}
