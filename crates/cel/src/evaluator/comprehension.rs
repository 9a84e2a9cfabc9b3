//! Evaluates the macros that bind variables: `all`, `map`, `optMap` and the others.

use super::{Evaluator, decide};
use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::syntax::{Comprehension, Expr, MacroKind};
use crate::value::Value;
use crate::value::comparison::sort_by_key;
use crate::value::map::{MapEntry, MapValue};

/// The values of a macro's first and second variable in one iteration.
type Iteration<'a> = (Value<'a>, Value<'a>);

impl<'e, 'a> Evaluator<'e, 'a> {
    pub(super) fn run_macro(&mut self, parts: &'e Comprehension) -> EvalResult<Value<'a>> {
        let iterations = list_iterations(parts, &self.evaluate(&parts.range)?, self.budget)?;
        if matches!(parts.kind, MacroKind::All | MacroKind::Exists) {
            let terms = iterations.iter().map(|iteration| self.evaluate_with(parts, iteration, &parts.body));
            return decide(parts.kind == MacroKind::Exists, terms);
        }
        let mut results = Vec::new();
        for iteration in iterations {
            if self.passes_filter(parts, &iteration)? {
                let result = self.evaluate_with(parts, &iteration, &parts.body)?;
                results.push((iteration.0, result));
            }
        }
        combine(parts.kind, results, self.budget)
    }

    fn passes_filter(&mut self, parts: &'e Comprehension, iteration: &Iteration<'a>) -> EvalResult<bool> {
        let Some(filter) = &parts.filter else { return Ok(true) };
        self.evaluate_with(parts, iteration, filter)?.to_bool()
    }

    fn evaluate_with(
        &mut self,
        parts: &'e Comprehension,
        iteration: &Iteration<'a>,
        expr: &'e Expr,
    ) -> EvalResult<Value<'a>> {
        let outer = self.locals.len();
        for (name, value) in parts.names.iter().zip([&iteration.0, &iteration.1]) {
            self.locals.push((name, value.clone()));
        }
        let result = self.evaluate(expr);
        self.locals.truncate(outer);
        result
    }
}

fn list_iterations<'a>(
    parts: &Comprehension,
    range: &Value<'a>,
    budget: &mut CostBudget,
) -> EvalResult<Vec<Iteration<'a>>> {
    let alone = |item| (item, Value::Null);
    match (parts.kind, range) {
        (MacroKind::OptMap | MacroKind::OptFlatMap, _) => {
            Ok(range.to_option()?.into_iter().map(alone).collect())
        }
        (_, Value::List(list)) if parts.names.len() == 1 => {
            Ok(list.items(budget)?.into_iter().map(alone).collect())
        }
        (_, Value::List(list)) => Ok((0..).map(Value::Int).zip(list.items(budget)?).collect()),
        (_, Value::Map(map)) => map.entries(budget),
        _ => Err(EvalError::no_overload()),
    }
}

/// The value of a macro, from its first variable and its body in each iteration.
fn combine<'a>(
    kind: MacroKind,
    mut results: Vec<MapEntry<'a>>,
    budget: &mut CostBudget,
) -> EvalResult<Value<'a>> {
    budget.charge(results.len())?;
    match kind {
        MacroKind::ExistsOne => Ok(Value::Bool(keep_accepted(results)?.len() == 1)),
        MacroKind::Filter => Value::list(keep_accepted(results)?),
        MacroKind::SortBy => {
            sort_by_key(results.into_iter().map(|(item, key)| (key, item)).collect(), budget)
        }
        MacroKind::TransformMap => MapValue::new(results, budget).map(Value::Map),
        MacroKind::TransformMapEntry => merge_maps(results, budget),
        MacroKind::OptMap => Value::optional(results.pop().map(|(_, result)| result)),
        MacroKind::OptFlatMap => Ok(results.pop().map_or(Value::Optional(None), |(_, result)| result)),
        _ => Value::list(results.into_iter().map(|(_, result)| result).collect()),
    }
}

fn keep_accepted(results: Vec<MapEntry<'_>>) -> EvalResult<Vec<Value<'_>>> {
    results
        .into_iter()
        .filter_map(|(item, verdict)| verdict.to_bool().map(|keep| keep.then_some(item)).transpose())
        .collect()
}

fn merge_maps<'a>(results: Vec<MapEntry<'a>>, budget: &mut CostBudget) -> EvalResult<Value<'a>> {
    let mut entries = Vec::new();
    for (_, result) in results {
        let Value::Map(map) = result else { return Err(EvalError::no_overload()) };
        entries.extend(map.entries(budget)?);
    }
    let count = entries.len();
    let merged = MapValue::new(entries, budget)?;
    if merged.len() == count {
        Ok(Value::Map(merged))
    } else {
        Err(EvalError::failed("insert failed: key already exists"))
    }
}
