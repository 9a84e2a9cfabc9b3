//! Evaluates the macros that bind variables: `all`, `map`, `optMap` and the others.

use std::ops::Range;

use super::{Evaluator, decide};
use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::syntax::{Comprehension, Expr, MacroKind};
use crate::value::Value;
use crate::value::comparison::sort_by_key;
use crate::value::list::ListValue;
use crate::value::map::{MapEntry, MapValue};

/// The values of a macro's first and second variable in one iteration.
type Iteration<'a> = (Value<'a>, Value<'a>);

impl<'e, 'a> Evaluator<'e, 'a> {
    pub(super) fn run_macro(&mut self, parts: &'e Comprehension) -> EvalResult<Value<'a>> {
        let mut iterations = MacroRange::new(parts, self.evaluate(&parts.range)?, self.budget)?;
        if matches!(parts.kind, MacroKind::All | MacroKind::Exists) {
            let terms = std::iter::from_fn(|| {
                Some(match &iterations.advance(self.budget)? {
                    Ok(iteration) => self.evaluate_with(parts, iteration, &parts.body),
                    Err(error) => Err(error.clone()),
                })
            });
            return decide(parts.kind == MacroKind::Exists, terms);
        }
        self.transform(parts, &mut iterations)
    }

    fn transform(
        &mut self,
        parts: &'e Comprehension,
        iterations: &mut MacroRange<'a>,
    ) -> EvalResult<Value<'a>> {
        let mut results = Vec::new();
        while let Some(iteration) = iterations.advance(self.budget).transpose()? {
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

/// The iterations that remain. A list is read item by item, so a macro that ends early pays no more.
enum MacroRange<'a> {
    Items { list: ListValue<'a>, indexes: Range<usize>, binds_index: bool },
    Entries(std::vec::IntoIter<Iteration<'a>>),
}

impl<'a> MacroRange<'a> {
    fn new(parts: &Comprehension, range: Value<'a>, budget: &mut CostBudget) -> EvalResult<Self> {
        let entries = match (parts.kind, range) {
            (MacroKind::OptMap | MacroKind::OptFlatMap, optional) => {
                Vec::from_iter(optional.to_option()?.map(|item| (item, Value::Null)))
            }
            (_, Value::List(list)) => {
                return Ok(Self::Items { indexes: 0..list.len(), list, binds_index: parts.names.len() > 1 });
            }
            (_, Value::Map(map)) => map.entries(budget)?,
            _ => return Err(EvalError::no_overload()),
        };
        Ok(Self::Entries(entries.into_iter()))
    }

    fn advance(&mut self, budget: &mut CostBudget) -> Option<EvalResult<Iteration<'a>>> {
        match self {
            Self::Items { list, indexes, binds_index } => indexes.next().map(|index| {
                let item = list.item(index, budget)?;
                Ok(if *binds_index { (Value::Int(index as i64), item) } else { (item, Value::Null) })
            }),
            Self::Entries(entries) => entries.next().map(Ok),
        }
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
