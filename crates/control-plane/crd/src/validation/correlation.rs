//! Pairs each value with its schema and its old value. Fields correlate by name and the items of a map
//! list by their keys. The items of other lists have no old value.

use std::collections::HashMap;

use xebec_cel::{CostBudget, EvalError};
use xebec_json::{Map, Value};
use xebec_schema::field_path::PathSegment;

use crate::schema_node::{SchemaNode, array};

#[derive(Clone, Copy)]
pub(super) struct CorrelatedValue<'a> {
    pub(super) node: &'a SchemaNode,
    pub(super) value: &'a Value,
    pub(super) old: Option<&'a Value>,
}

type Children<'a> = Vec<(PathSegment<'a>, CorrelatedValue<'a>)>;

impl<'a> CorrelatedValue<'a> {
    pub(super) fn is_unchanged(self) -> bool {
        self.old == Some(self.value)
    }

    /// The fields or items that have a schema.
    pub(super) fn children(self, budget: &mut CostBudget) -> Result<Children<'a>, EvalError> {
        match (self.value, &self.node.items) {
            (Value::Object(fields), _) => {
                budget.charge(fields.len())?;
                Ok(fields.iter().filter_map(|(name, value)| self.field(name, value)).collect())
            }
            (Value::Array(items), Some(node)) => self.items(node, items, budget),
            _ => Ok(Vec::new()),
        }
    }

    #[allow(clippy::disallowed_methods, reason = "the user's schema names the fields")]
    fn field(self, name: &'a str, value: &'a Value) -> Option<(PathSegment<'a>, Self)> {
        let old = self.old.and_then(|old| old.get(name));
        Some((PathSegment::Field(name), Self { node: self.node.field(name)?, value, old }))
    }

    fn items(
        self,
        node: &'a SchemaNode,
        items: &'a [Value],
        budget: &mut CostBudget,
    ) -> Result<Children<'a>, EvalError> {
        let keys = self.node.list_keys.as_deref().unwrap_or_default();
        let mut old_items = HashMap::new();
        if !keys.is_empty() {
            for old in self.old.into_iter().flat_map(array) {
                old_items.entry(identity(old, keys, budget)?).or_insert(old);
            }
        }
        let children = items.iter().enumerate().map(|(index, value)| {
            let old = if old_items.is_empty() {
                None
            } else {
                old_items.get(&identity(value, keys, budget)?).copied()
            };
            Ok((PathSegment::Index(index), Self { node, value, old }))
        });
        children.collect()
    }
}

/// The JSON of an item's keys, or without keys of the whole item.
#[allow(clippy::disallowed_methods, reason = "the user's schema names the fields")]
pub(super) fn identity(item: &Value, keys: &[String], budget: &mut CostBudget) -> Result<String, EvalError> {
    budget.charge(keys.len())?;
    let fields = keys.iter().filter_map(|key| Some((key.clone(), item.get(key)?.clone())));
    let json = if keys.is_empty() {
        canonical_json(item)
    } else {
        Value::Object(Map::from_iter(fields)).to_string()
    };
    budget.charge_bytes(json.len()).map(|()| json)
}

/// The JSON of a value. The number `1.0` is `1`.
pub(super) fn canonical_json(value: &Value) -> String {
    let float = value.as_number().filter(|number| number.is_f64()).and_then(xebec_json::Number::as_f64);
    float.map_or_else(|| value.to_string(), |float| float.to_string())
}
