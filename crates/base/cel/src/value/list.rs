//! Lists. Those of `x-kubernetes-list-type` `set` or `map` compare and concatenate by their items' identity.

use std::collections::HashMap;
use std::sync::Arc;

use xebec_json::Value as Json;

use super::comparison::equals;
use super::{Value, enclosing_depth};
use crate::cost::CostBudget;
use crate::error::EvalResult;
use crate::types::Type;

#[derive(Clone, Debug)]
pub(crate) enum ListValue<'a> {
    Json(&'a Vec<Json>, &'a Type),
    Built(Arc<BuiltList<'a>>),
}

#[derive(Debug)]
pub(crate) struct BuiltList<'a> {
    items: Vec<Value<'a>>,
    keys: Option<&'a [String]>,
    pub(super) depth: usize,
}

impl<'a> ListValue<'a> {
    pub(super) fn new(items: Vec<Value<'a>>, keys: Option<&'a [String]>) -> EvalResult<Self> {
        let depth = enclosing_depth(items.iter())?;
        Ok(Self::Built(Arc::new(BuiltList { items, keys, depth })))
    }

    pub(crate) fn len(&self) -> usize {
        match self {
            Self::Json(items, _) => items.len(),
            Self::Built(list) => list.items.len(),
        }
    }

    /// The item at an index below the length.
    pub(crate) fn item(&self, index: usize, budget: &mut CostBudget) -> EvalResult<Value<'a>> {
        budget.charge(1)?;
        match self {
            Self::Json(items, ty) => Value::from_json(&items[index], ty.item(), budget),
            Self::Built(list) => Ok(list.items[index].clone()),
        }
    }

    pub(crate) fn items(&self, budget: &mut CostBudget) -> EvalResult<Vec<Value<'a>>> {
        (0..self.len()).map(|index| self.item(index, budget)).collect()
    }

    /// The first of these indexes that holds the value.
    pub(crate) fn find(
        &self,
        indexes: impl Iterator<Item = usize>,
        value: &Value<'a>,
        budget: &mut CostBudget,
    ) -> EvalResult<Option<usize>> {
        for index in indexes {
            if equals(&self.item(index, budget)?, value, budget)? {
                return Ok(Some(index));
            }
        }
        Ok(None)
    }

    pub(crate) fn contains(&self, value: &Value<'a>, budget: &mut CostBudget) -> EvalResult<bool> {
        Ok(self.find(0..self.len(), value, budget)?.is_some())
    }

    pub(super) fn equals(&self, other: &Self, budget: &mut CostBudget) -> EvalResult<bool> {
        if self.len() != other.len() {
            return Ok(false);
        }
        let left = self.sorted(self.keys(), budget)?;
        let right = other.sorted(self.keys(), budget)?;
        for index in 0..left.len() {
            if !equals(&left.item(index, budget)?, &right.item(index, budget)?, budget)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(crate) fn concat(&self, other: &Self, budget: &mut CostBudget) -> EvalResult<Self> {
        let all = self.items(budget)?.into_iter().chain(other.items(budget)?);
        let Some(keys) = self.keys() else { return Self::new(all.collect(), None) };
        let mut merged = Vec::new();
        let mut indexes = HashMap::new();
        for item in all {
            let index = *indexes.entry(identity(&item, keys, budget)?).or_insert(merged.len());
            match merged.get_mut(index) {
                Some(earlier) => *earlier = item,
                None => merged.push(item),
            }
        }
        Self::new(merged, Some(keys))
    }

    /// The sum of no items.
    pub(crate) fn zero_item(&self) -> Value<'a> {
        match self {
            Self::Json(_, ty) if *ty.item() == Type::Double => Value::Double(0.0),
            Self::Json(_, ty) if *ty.item() == Type::Duration => Value::Duration(0),
            _ => Value::Int(0),
        }
    }

    fn keys(&self) -> Option<&'a [String]> {
        match self {
            Self::Json(_, Type::List(list)) => list.list_keys.as_deref(),
            Self::Json(..) => None,
            Self::Built(list) => list.keys,
        }
    }

    fn sorted(&self, keys: Option<&'a [String]>, budget: &mut CostBudget) -> EvalResult<Self> {
        let Some(keys) = keys else { return Ok(self.clone()) };
        let items = self.items(budget)?.into_iter().map(|item| Ok((identity(&item, keys, budget)?, item)));
        let mut items = items.collect::<EvalResult<Vec<_>>>()?;
        items.sort_by(|one, other| one.0.cmp(&other.0));
        Self::new(items.into_iter().map(|(_, item)| item).collect(), None)
    }
}

fn identity<'a>(item: &Value<'a>, keys: &'a [String], budget: &mut CostBudget) -> EvalResult<String> {
    let identity = match item {
        Value::Map(map) if !keys.is_empty() => {
            let fields =
                keys.iter().map(|key| Ok(map.get(&Value::borrowed(key), budget)?.unwrap_or(Value::Null)));
            Value::list(fields.collect::<EvalResult<_>>()?)?
        }
        _ => item.clone(),
    };
    Ok(identity.to_json(budget)?.to_string())
}
