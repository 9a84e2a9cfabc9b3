//! Maps and objects. They iterate in the order of their keys, so results are repeatable.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::comparison::equals;
use super::{Value, enclosing_depth};
use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::types::{self, Type};

/// The cost of allocating a map, as in Kubernetes.
pub(super) const MAP_UNITS: usize = 30;
const ENTRY_UNITS: usize = 3;

pub(crate) type MapEntry<'a> = (Value<'a>, Value<'a>);

#[derive(Clone, Debug)]
pub(crate) enum MapValue<'a> {
    Json(&'a xebec_json::Map, &'a Type),
    Built(Arc<BuiltMap<'a>>),
}

#[derive(Debug)]
pub(crate) struct BuiltMap<'a> {
    entries: BTreeMap<MapKey, MapEntry<'a>>,
    pub(super) depth: usize,
}

/// Equal numbers of different types are the same key.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum MapKey {
    Bool(bool),
    Number(i128),
    String(String),
}

impl MapKey {
    fn new(key: &Value<'_>) -> Option<Self> {
        match key {
            Value::Bool(key) => Some(Self::Bool(*key)),
            Value::String(key) => Some(Self::String(key.to_string())),
            _ => key.as_integer().map(Self::Number),
        }
    }
}

impl<'a> MapValue<'a> {
    /// Of entries with the same key, the last stays.
    pub(crate) fn new(pairs: Vec<MapEntry<'a>>, budget: &mut CostBudget) -> EvalResult<Self> {
        budget.charge(MAP_UNITS + pairs.len() * ENTRY_UNITS)?;
        let depth = enclosing_depth(pairs.iter().map(|(_, value)| value))?;
        let mut entries = BTreeMap::new();
        for (key, value) in pairs {
            budget.charge_bytes(key.text_bytes())?;
            entries.insert(
                MapKey::new(&key).ok_or_else(|| EvalError::failed("unsupported key type"))?,
                (key, value),
            );
        }
        Ok(Self::Built(Arc::new(BuiltMap { entries, depth })))
    }

    pub(crate) fn len(&self) -> usize {
        match self {
            Self::Json(fields, _) => fields.len(),
            Self::Built(map) => map.entries.len(),
        }
    }

    #[allow(clippy::disallowed_methods, reason = "the expression names the key")]
    pub(crate) fn get(&self, key: &Value<'_>, budget: &mut CostBudget) -> EvalResult<Option<Value<'a>>> {
        budget.charge_scan(key.text_bytes())?;
        match (self, key) {
            (Self::Json(fields, ty), Value::String(name)) => {
                fields.get(name).map(|json| Value::from_json(json, ty.field(name), budget)).transpose()
            }
            (Self::Json(..), _) => Ok(None),
            (Self::Built(map), _) => {
                Ok(MapKey::new(key).and_then(|key| Some(map.entries.get(&key)?.1.clone())))
            }
        }
    }

    /// A field by its name in an expression. In an object with a schema, a null field is absent.
    pub(crate) fn field(&self, name: &str, budget: &mut CostBudget) -> EvalResult<Option<Value<'a>>> {
        let mut found = self.get(&Value::borrowed(name), budget)?;
        if found.is_none() && !matches!(self, Self::Json(_, Type::Map(_))) {
            found = self.get(&Value::borrowed(&types::unescape(name)), budget)?;
        }
        Ok(found.filter(|value| !matches!((self, value), (Self::Json(_, Type::Object(_)), Value::Null))))
    }

    pub(crate) fn entries(&self, budget: &mut CostBudget) -> EvalResult<Vec<MapEntry<'a>>> {
        budget.charge(self.len())?;
        match self {
            Self::Json(fields, ty) => fields
                .iter()
                .map(|(name, json)| {
                    Ok((Value::borrowed(name), Value::from_json(json, ty.field(name), budget)?))
                })
                .collect(),
            Self::Built(map) => Ok(map.entries.values().cloned().collect()),
        }
    }

    pub(super) fn equals(&self, other: &Self, budget: &mut CostBudget) -> EvalResult<bool> {
        if self.len() != other.len() {
            return Ok(false);
        }
        for (key, value) in self.entries(budget)? {
            match other.get(&key, budget)? {
                Some(found) if equals(&value, &found, budget)? => {}
                _ => return Ok(false),
            }
        }
        Ok(true)
    }
}
