//! The types of fields, with their getters and setters.
//!
//! As in Go, `get` returns the zero value for an absent string, integer, boolean or list, and
//! `set_or_omit` removes a field instead of writing its zero value. `find` distinguishes absent from
//! zero.

use jiff::Timestamp;
use serde_json::{Map, Value};
use xebec_api::quantity::Quantity;
use xebec_api::time::rfc3339;

use super::field::{Field, FieldParent, remove_at};

/// A string.
pub(crate) enum Text {}

impl<P: FieldParent> Field<P, Text> {
    pub(crate) fn find<'a>(&self, parent: &'a P) -> Option<&'a str> {
        self.value(parent)?.as_str()
    }

    pub(crate) fn get<'a>(&self, parent: &'a P) -> &'a str {
        self.find(parent).unwrap_or_default()
    }

    pub(crate) fn set(&self, parent: &mut P, text: impl Into<String>) {
        *self.slot(parent) = Value::String(text.into());
    }
}

/// A 32-bit or 64-bit integer.
pub(crate) enum Integer {}

impl<P: FieldParent> Field<P, Integer> {
    pub(crate) fn find(&self, parent: &P) -> Option<i64> {
        self.value(parent)?.as_i64()
    }

    pub(crate) fn get(&self, parent: &P) -> i64 {
        self.find(parent).unwrap_or_default()
    }

    pub(crate) fn set(&self, parent: &mut P, number: i64) {
        *self.slot(parent) = number.into();
    }

    pub(crate) fn set_or_omit(&self, parent: &mut P, number: i64) {
        if number == 0 { self.remove(parent) } else { self.set(parent, number) }
    }
}

/// A boolean.
pub(crate) enum Boolean {}

impl<P: FieldParent> Field<P, Boolean> {
    pub(crate) fn get(&self, parent: &P) -> bool {
        self.value(parent) == Some(&Value::Bool(true))
    }

    pub(crate) fn set(&self, parent: &mut P, value: bool) {
        *self.slot(parent) = value.into();
    }
}

/// A timestamp in whole seconds.
pub(crate) enum Time {}

impl<P: FieldParent> Field<P, Time> {
    pub(crate) fn get(&self, parent: &P) -> Option<Timestamp> {
        self.value(parent)?.as_str()?.parse().ok()
    }

    pub(crate) fn set(&self, parent: &mut P, time: Timestamp) {
        *self.slot(parent) = rfc3339(time).into();
    }
}

/// A quantity, such as `500m`.
pub(crate) enum QuantityValue {}

impl<P: FieldParent> Field<P, QuantityValue> {
    pub(crate) fn get(&self, parent: &P) -> Option<Quantity> {
        Quantity::from_json(self.value(parent)?)
    }

    pub(crate) fn set(&self, parent: &mut P, amount: Quantity) {
        *self.slot(parent) = amount.to_string().into();
    }
}

/// A map from the names of resources to quantities.
pub(crate) enum QuantityMap {}

impl<P: FieldParent> Field<P, QuantityMap> {
    #[allow(clippy::disallowed_methods, reason = "the keys of a map are data, not fields")]
    pub(crate) fn find(&self, parent: &P, resource: &str) -> Option<Quantity> {
        Quantity::from_json(self.value(parent)?.get(resource)?)
    }
}

/// An integer or a string, such as a percentage or the name of a port.
pub(crate) enum IntOrText {}

/// The value of an [`IntOrText`] field.
pub(crate) enum IntOrString<'a> {
    Int(i64),
    String(&'a str),
}

impl<P: FieldParent> Field<P, IntOrText> {
    pub(crate) fn get<'a>(&self, parent: &'a P) -> Option<IntOrString<'a>> {
        match self.value(parent)? {
            Value::String(text) => Some(IntOrString::String(text)),
            other => other.as_i64().map(IntOrString::Int),
        }
    }
}

/// A value with fields of its own.
pub(crate) enum Struct {}

impl<P: FieldParent> Field<P, Struct> {
    pub(crate) fn get<'a>(&self, parent: &'a P) -> Option<&'a Value> {
        self.value(parent)
    }

    pub(crate) fn cloned_or_empty(&self, parent: &P) -> Value {
        self.get(parent).cloned().unwrap_or_else(|| Map::new().into())
    }

    pub(crate) fn set(&self, parent: &mut P, value: Value) {
        *self.slot(parent) = value;
    }
}

/// A list of structs.
pub(crate) enum List {}

impl<P: FieldParent> Field<P, List> {
    pub(crate) fn get<'a>(&self, parent: &'a P) -> &'a [Value] {
        self.value(parent).and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default()
    }

    pub(crate) fn set(&self, parent: &mut P, items: Vec<Value>) {
        *self.slot(parent) = Value::Array(items);
    }

    pub(crate) fn set_or_omit(&self, parent: &mut P, items: Vec<Value>) {
        if items.is_empty() { self.remove(parent) } else { self.set(parent, items) }
    }

    pub(crate) fn push(&self, parent: &mut P, item: Value) {
        match self.slot(parent) {
            Value::Array(items) => items.push(item),
            slot => *slot = Value::Array(vec![item]),
        }
    }
}

/// A list of resources in which only `storage` matters.
pub(crate) enum StorageSize {}

impl<P: FieldParent> Field<P, StorageSize> {
    #[allow(clippy::disallowed_methods, reason = "the keys of a map are data, not fields")]
    pub(crate) fn storage(&self, parent: &P) -> Value {
        self.value(parent).and_then(|list| list.get("storage")).cloned().unwrap_or_default()
    }

    pub(crate) fn set_storage(&self, parent: &mut P, quantity: Value) {
        *self.slot(parent).slot("storage") = quantity;
    }
}

/// A list of integers.
pub(crate) enum IntegerList {}

impl<P: FieldParent> Field<P, IntegerList> {
    pub(crate) fn contains(&self, parent: &P, number: i64) -> bool {
        self.value(parent).and_then(Value::as_array).is_some_and(|items| items.contains(&number.into()))
    }
}

/// A list of strings.
pub(crate) enum TextList {}

impl<P: FieldParent> Field<P, TextList> {
    pub(crate) fn iter<'a>(&self, parent: &'a P) -> impl Iterator<Item = &'a str> + use<'a, P> {
        self.value(parent).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str)
    }

    pub(crate) fn first<'a>(&self, parent: &'a P) -> Option<&'a str> {
        self.iter(parent).next()
    }

    pub(crate) fn contains(&self, parent: &P, text: &str) -> bool {
        self.iter(parent).any(|item| item == text)
    }

    pub(crate) fn set(&self, parent: &mut P, items: Vec<&str>) {
        *self.slot(parent) = items.into();
    }

    pub(crate) fn set_or_omit(&self, parent: &mut P, items: Vec<&str>) {
        if items.is_empty() { self.remove(parent) } else { self.set(parent, items) }
    }
}

/// A map from strings to strings, such as labels.
pub(crate) enum TextMap {}

impl<P: FieldParent> Field<P, TextMap> {
    #[allow(clippy::disallowed_methods, reason = "the keys of a map are data, not fields")]
    pub(crate) fn find<'a>(&self, parent: &'a P, key: &str) -> Option<&'a str> {
        self.value(parent)?.get(key)?.as_str()
    }

    pub(crate) fn get<'a>(&self, parent: &'a P, key: &str) -> &'a str {
        self.find(parent, key).unwrap_or_default()
    }

    pub(crate) fn iter<'a>(&self, parent: &'a P) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a, P> {
        let entries = self.value(parent).and_then(Value::as_object).into_iter().flatten();
        entries.map(|(key, value)| (key.as_str(), value.as_str().unwrap_or_default()))
    }

    pub(crate) fn insert(&self, parent: &mut P, key: &str, text: impl Into<String>) {
        *self.slot(parent).slot(key) = Value::String(text.into());
    }

    pub(crate) fn remove_key(&self, parent: &mut P, key: &str) {
        remove_at(parent, self.path, key);
    }
}
