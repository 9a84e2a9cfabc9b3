//! The functions of lists and sets. Unlike the library's, they copy no items and pay as they go.

use std::cmp::Ordering;

use super::{CallResult, operators};
use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::value::Value;
use crate::value::comparison::{compare, equals, sort_by_key};
use crate::value::list::ListValue;

pub(super) fn call<'a>(name: &str, args: &[Value<'a>], budget: &mut CostBudget) -> CallResult<'a> {
    match (name, args) {
        (_, [Value::List(list), rest @ ..]) => call_on_list(name, list, rest, budget),
        ("includes", [scalar, value]) => Ok(Some(Value::Bool(equals(scalar, value, budget)?))),
        ("lists.range", [Value::Int(end)]) => {
            budget.charge(usize::try_from(*end).unwrap_or(0))?;
            Value::list((0..*end).map(Value::Int).collect()).map(Some)
        }
        _ => Ok(None),
    }
}

fn call_on_list<'a>(
    name: &str,
    list: &ListValue<'a>,
    args: &[Value<'a>],
    budget: &mut CostBudget,
) -> CallResult<'a> {
    let mut indexes = 0..list.len();
    let position = |index: Option<usize>| Value::Int(index.map_or(-1, |index| index as i64));
    match (name, args) {
        ("first", []) => Value::optional(indexes.next().map(|index| list.item(index, budget)).transpose()?),
        ("last", []) => {
            Value::optional(indexes.next_back().map(|index| list.item(index, budget)).transpose()?)
        }
        ("includes", [value]) => list.contains(value, budget).map(Value::Bool),
        ("indexOf", [value]) => list.find(indexes, value, budget).map(position),
        ("lastIndexOf", [value]) => list.find(indexes.rev(), value, budget).map(position),
        ("isSorted", []) => is_sorted(list, budget).map(Value::Bool),
        ("min", []) => extreme(list, Ordering::Less, budget),
        ("max", []) => extreme(list, Ordering::Greater, budget),
        ("sum", []) => sum(list, budget),
        ("distinct", []) => distinct(list, budget),
        ("reverse", []) => pick(list, indexes.rev(), budget),
        ("sort", []) => {
            sort_by_key(list.items(budget)?.into_iter().map(|item| (item.clone(), item)).collect(), budget)
        }
        ("slice", &[Value::Int(start @ 0..), Value::Int(end)])
            if start <= end && end as usize <= list.len() =>
        {
            pick(list, start as usize..end as usize, budget)
        }
        ("slice", _) => {
            Err(EvalError::failed("cannot slice: the indexes must be in order and within the list"))
        }
        ("flatten", []) => Value::list(flatten(list, 1, budget)?),
        ("flatten", [Value::Int(levels @ 0..)]) => Value::list(flatten(list, *levels, budget)?),
        ("sets.intersects", [Value::List(other)]) => {
            any_membership(list, other, true, budget).map(Value::Bool)
        }
        ("sets.contains", [Value::List(other)]) => {
            Ok(Value::Bool(!any_membership(list, other, false, budget)?))
        }
        ("sets.equivalent", [Value::List(other)]) => Ok(Value::Bool(
            !any_membership(list, other, false, budget)? && !any_membership(other, list, false, budget)?,
        )),
        _ => return Ok(None),
    }
    .map(Some)
}

fn pick<'a>(
    list: &ListValue<'a>,
    indexes: impl Iterator<Item = usize>,
    budget: &mut CostBudget,
) -> EvalResult<Value<'a>> {
    Value::list(indexes.map(|index| list.item(index, budget)).collect::<EvalResult<_>>()?)
}

fn is_sorted(list: &ListValue<'_>, budget: &mut CostBudget) -> EvalResult<bool> {
    list.items(budget)?
        .windows(2)
        .try_fold(true, |sorted, pair| Ok(sorted && compare(&pair[0], &pair[1], budget)?.is_le()))
}

fn extreme<'a>(list: &ListValue<'a>, better: Ordering, budget: &mut CostBudget) -> EvalResult<Value<'a>> {
    let mut items = list.items(budget)?.into_iter();
    let first = items.next().ok_or_else(|| EvalError::failed("min or max called on empty list"))?;
    items.try_fold(first, |best, item| Ok(if compare(&item, &best, budget)? == better { item } else { best }))
}

fn sum<'a>(list: &ListValue<'a>, budget: &mut CostBudget) -> EvalResult<Value<'a>> {
    let mut items = list.items(budget)?.into_iter();
    let first = items.next().unwrap_or_else(|| list.zero_item());
    items.try_fold(first, |sum, item| operators::arithmetic("_+_", &sum, &item, budget))
}

fn distinct<'a>(list: &ListValue<'a>, budget: &mut CostBudget) -> EvalResult<Value<'a>> {
    let mut kept = Vec::new();
    for (index, item) in list.items(budget)?.iter().enumerate() {
        if list.find(kept.iter().copied(), item, budget)?.is_none() {
            kept.push(index);
        }
    }
    pick(list, kept.into_iter(), budget)
}

fn flatten<'a>(list: &ListValue<'a>, levels: i64, budget: &mut CostBudget) -> EvalResult<Vec<Value<'a>>> {
    let mut flat = Vec::new();
    for item in list.items(budget)? {
        match item {
            Value::List(inner) if levels > 0 => flat.extend(flatten(&inner, levels - 1, budget)?),
            _ => flat.push(item),
        }
    }
    Ok(flat)
}

/// Whether some candidate is a member of the set, or with `is_member` false, whether some is not.
fn any_membership<'a>(
    set: &ListValue<'a>,
    candidates: &ListValue<'a>,
    is_member: bool,
    budget: &mut CostBudget,
) -> EvalResult<bool> {
    candidates
        .items(budget)?
        .iter()
        .try_fold(false, |found, item| Ok(found || set.contains(item, budget)? == is_member))
}
