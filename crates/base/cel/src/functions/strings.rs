//! Searches in strings, and the cases in which the string library differs from Go's.

use super::{CallResult, library};
use crate::cost::CostBudget;
use crate::error::EvalResult;
use crate::value::Value;

pub(super) fn call<'a>(name: &str, args: &[Value<'a>], budget: &mut CostBudget) -> CallResult<'a> {
    let [Value::String(text), Value::String(part), rest @ ..] = args else { return Ok(None) };
    let text = &**text;
    let part = &**part;
    let limit = rest.last().and_then(|limit| usize::try_from(limit.as_integer()?).ok()).unwrap_or(usize::MAX);
    match (name, rest) {
        ("contains", []) => budget.charge_bytes(text.len()).map(|()| Value::Bool(text.contains(part))),
        ("startsWith", []) => budget.charge_scan(part.len()).map(|()| Value::Bool(text.starts_with(part))),
        ("endsWith", []) => budget.charge_scan(part.len()).map(|()| Value::Bool(text.ends_with(part))),
        ("matches", []) => budget.is_match(part, text).map(Value::Bool),
        ("find", []) => Ok(find_all(text, part, 1, budget)?.pop().unwrap_or(Value::borrowed(""))),
        ("findAll", [] | [Value::Int(_)]) => Value::list(find_all(text, part, limit, budget)?),
        ("split", [] | [Value::Int(_)]) if part.is_empty() => split_chars(text, limit, budget),
        ("replace", [_, Value::Int(..0)]) => library::call(name, true, &args[..3], budget),
        _ => return Ok(None),
    }
    .map(Some)
}

fn find_all<'a>(
    text: &str,
    pattern: &str,
    limit: usize,
    budget: &mut CostBudget,
) -> EvalResult<Vec<Value<'a>>> {
    let pattern = budget.prepare_search(pattern, text)?;
    let matches = pattern.regex.find_iter(text).take(limit).map(|found| {
        // Each search may have read to the end of the text.
        budget.charge_scan((text.len() - found.end()).saturating_mul(pattern.search_factor))?;
        budget.charge(1).map(|()| Value::string(found.as_str()))
    });
    matches.collect()
}

fn split_chars<'a>(text: &str, limit: usize, budget: &mut CostBudget) -> EvalResult<Value<'a>> {
    budget.charge(text.len())?;
    let parts = text.char_indices().take(limit).enumerate().map(|(index, (start, letter))| {
        let end = if index + 1 == limit { text.len() } else { start + letter.len_utf8() };
        Value::string(&text[start..end])
    });
    Value::list(parts.collect())
}
