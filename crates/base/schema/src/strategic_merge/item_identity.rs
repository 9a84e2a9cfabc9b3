//! The identity of list items: their value, or the value of their merge key.
//!
//! Two ports can have the same merge key, their number (53 over UDP and TCP). Where a list has more
//! keys for server-side apply, these are compared too. Items that agree in all keys are the same.
//! Items that agree only in the merge key are the same if the patch has just one item with that
//! key; it then changes the other keys.

use xebec_json::Value;

use super::PatchError;
use super::merge_schema::MergeSchema;
use crate::schema_table::{self, FieldSchema, Shape};

/// How the items of a list are identified.
pub(super) enum ItemIdentity {
    /// By their value.
    Value,
    /// By the values of their keys.
    Keys {
        /// The merge key, which every item of a patch must have.
        merge_key: &'static str,
        /// The other keys and their defaults.
        others: Vec<(&'static str, Value)>,
    },
}

impl ItemIdentity {
    /// The identity for the items of a merging list.
    pub(super) fn from_field(field: &'static FieldSchema) -> Self {
        let merge_key = field.merge_key;
        if merge_key.is_empty() {
            return Self::Value;
        }
        let keys = field.list.into_iter().flat_map(schema_table::ListType::keys);
        let others = keys.filter(|key| *key != merge_key).map(|key| (key, key_default(field, key)));
        Self::Keys { merge_key, others: others.collect() }
    }

    /// Whether different items can have the same merge key.
    pub(super) fn shares_merge_keys(&self) -> bool {
        matches!(self, Self::Keys { others, .. } if !others.is_empty())
    }

    /// Checks that an item of a patch has the merge key.
    pub(super) fn check(&self, item: &Value) -> Result<(), PatchError> {
        match self {
            Self::Value if item.is_object() || item.is_array() => {
                Err(PatchError::new("expected a plain value: the items of this list have no fields"))
            }
            Self::Keys { .. } if !item.is_object() => {
                Err(PatchError::new(format!("expected a map, not {item}")))
            }
            Self::Keys { merge_key, .. } if item.get(merge_key).is_none_or(Value::is_null) => {
                Err(PatchError::new(format!("{merge_key}: Required value: it is the merge key of this list")))
            }
            _ => Ok(()),
        }
    }

    /// Whether all keys are equal. A missing key has its default.
    pub(super) fn all_keys_equal(&self, a: &Value, b: &Value) -> bool {
        match self {
            Self::Value => a == b,
            Self::Keys { others, .. } => {
                let is_equal = |(key, default): &(&str, Value)| {
                    let [a, b] = [a, b].map(|item| item.get(key).filter(|value| !value.is_null()));
                    a.unwrap_or(default) == b.unwrap_or(default)
                };
                self.merge_keys_equal(a, b) && others.iter().all(is_equal)
            }
        }
    }

    /// Whether the keys in `reference` are equal. A reference may contain only the merge key.
    pub(super) fn refers_to(&self, reference: &Value, item: &Value) -> bool {
        match self {
            Self::Value => reference == item,
            Self::Keys { others, .. } => {
                let has_other_keys = others.iter().any(|(key, _)| reference.get(key).is_some());
                if has_other_keys {
                    self.all_keys_equal(reference, item)
                } else {
                    self.merge_keys_equal(reference, item)
                }
            }
        }
    }

    /// Whether `change` contains all keys of an item, even as null, and so refers to this item.
    pub(super) fn refers_by_all_keys(&self, change: &Value, item: &Value) -> bool {
        match self {
            Self::Value => change == item,
            Self::Keys { others, .. } => {
                others.iter().all(|(key, _)| change.get(key).is_some()) && self.all_keys_equal(change, item)
            }
        }
    }

    /// The merge key of an item. A plain value is its own.
    pub(super) fn merge_key<'v>(&self, item: &'v Value) -> Option<&'v Value> {
        match self {
            Self::Value => Some(item),
            Self::Keys { merge_key, .. } => item.get(merge_key),
        }
    }

    /// Whether the merge keys are equal.
    pub(super) fn merge_keys_equal(&self, a: &Value, b: &Value) -> bool {
        self.merge_key(a).is_some_and(|key| Some(key) == self.merge_key(b))
    }
}

fn key_default(list: &'static FieldSchema, key: &str) -> Value {
    let Shape::List(inner) = &list.shape else { return Value::Null };
    let field = inner.reference().and_then(schema_table::get).and_then(|item| item.field(key));
    let json = field.and_then(|field| field.default).unwrap_or("null");
    xebec_json::parse(json.as_bytes()).unwrap_or_default()
}

/// The identity and schema of a list's items; `None` for a list that is replaced as a whole.
pub(super) fn for_list(schema: MergeSchema) -> Option<(ItemIdentity, MergeSchema)> {
    schema.merging_list().map(|field| (ItemIdentity::from_field(field), schema.item()))
}
