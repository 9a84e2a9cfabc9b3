//! [`Field`]: the path and the type of a field, and the only way to reach it in an object.
//!
//! Nothing is deserialized, so unknown fields survive every update. As in Go, [`Field::get`] returns the zero
//! value of a field that is not set. [`Field::find`] tells the two apart.
//!
//! Callers never walk JSON: they give a constant path and get a typed value, a [`Part`] or an iterator. So a
//! reader of stored bytes needs only [`Field::path`] to skip to the value and [`FieldType::read`] to decode it.

#![allow(clippy::disallowed_methods, reason = "this module resolves the paths for all others")]

mod collections;
mod part;
mod scalars;

use std::fmt;
use std::marker::PhantomData;

use xebec_json::Value;

pub use collections::{Entries, Items, List, Map};
pub use part::{Parent, Part};
pub(crate) use scalars::choices;
pub use scalars::{Boolean, Bytes, Choice, IntOrString, IntOrText, Integer, Json, MicroTime, Text, Time};

/// The type of a field.
pub trait FieldType: 'static {
    /// What a reader gets.
    type Read<'a>;

    /// Decodes a value. `None` if it is null or has another type.
    fn read(json: &Value) -> Option<Self::Read<'_>>;
}

/// A type whose fields read as a zero value while they are not set.
pub trait HasZero: FieldType {
    /// The zero value.
    fn zero<'a>() -> Self::Read<'a>;
}

/// A value that can be written to a field of the type `T`.
pub trait IntoField<T> {
    /// Encodes the value.
    fn into_json(self) -> Value;
}

impl<T> IntoField<T> for Value {
    fn into_json(self) -> Value {
        self
    }
}

/// A field of the type `T` in a parent of the type `P`. It prints as its path, such as `spec.nodeName`.
pub struct Field<P, T> {
    path: &'static [&'static str],
    types: PhantomData<fn(P) -> T>,
}

impl<P, T> Field<P, T> {
    pub(crate) const fn new(path: &'static [&'static str]) -> Self {
        assert!(!path.is_empty());
        Self { path, types: PhantomData }
    }

    /// The keys from the parent to the field.
    #[must_use]
    pub const fn path(self) -> &'static [&'static str] {
        self.path
    }

    /// The last key of the path.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.path[self.path.len() - 1]
    }

    /// The same field with any value, so that fields of different types fit in one list.
    #[must_use]
    pub const fn untyped(self) -> Field<P, Json> {
        Field::new(self.path)
    }

    /// The same field in a parent that is held as plain JSON, such as a patch.
    #[must_use]
    pub const fn in_json(self) -> Field<Value, T> {
        Field::new(self.path)
    }
}

impl<P: Parent, T> Field<P, T> {
    /// The value as JSON, for comparing and copying. `None` if it is absent or null.
    pub fn json(self, parent: &P) -> Option<&Value> {
        lookup(parent.entries()?, self.path).filter(|value| !value.is_null())
    }

    /// Whether the field is present and not null.
    pub fn is_set(self, parent: &P) -> bool {
        self.json(parent).is_some()
    }

    /// An enum, a time or a quantity as it is written, even if it is invalid. `""` if it is not a string.
    pub fn text(self, parent: &P) -> &str {
        self.json(parent).and_then(Value::as_str).unwrap_or_default()
    }

    /// The value, if the field is set.
    pub fn find(self, parent: &P) -> Option<T::Read<'_>>
    where
        T: FieldType,
    {
        T::read(self.json(parent)?)
    }

    /// The value, or the zero value.
    pub fn get(self, parent: &P) -> T::Read<'_>
    where
        T: HasZero,
    {
        self.find(parent).unwrap_or_else(T::zero)
    }

    /// Sets the field, and creates the maps on its path.
    pub fn set(self, parent: &mut P, value: impl IntoField<T>) {
        *self.slot(parent) = value.into_json();
    }

    /// Sets the field, or removes it if the value is zero or empty, as Go's `omitempty` does.
    pub fn set_or_omit(self, parent: &mut P, value: impl IntoField<T>) {
        let value = value.into_json();
        if is_empty(&value) || value == 0 || value == false {
            self.remove(parent);
        } else {
            *self.slot(parent) = value;
        }
    }

    /// Sets a field that is not set or is the empty string.
    pub fn set_default(self, parent: &mut P, value: impl IntoField<T>) {
        if self.json(parent).is_none_or(|current| current == "") {
            self.set(parent, value);
        }
    }

    /// Removes the field and returns its value.
    pub fn remove(self, parent: &mut P) -> Option<Value> {
        remove_at(parent, &self.path[..self.path.len() - 1], self.name())
    }

    /// Copies the field from `source` to `target`, or removes it there if `source` lacks it.
    pub fn copy(self, source: &P, target: &mut P) {
        self.copy_to(source, self, target);
    }

    /// Like [`Field::copy`], but writes another field of the same type.
    pub fn copy_to<Q: Parent>(self, source: &P, target_field: Field<Q, T>, target: &mut Q) {
        match self.json(source) {
            Some(value) => *target_field.slot(target) = value.clone(),
            None => drop(target_field.remove(target)),
        }
    }

    /// The value as JSON for changing, if the field is set.
    pub fn json_mut(self, parent: &mut P) -> Option<&mut Value> {
        // An object that shares its map is copied only if there is something to change.
        self.json(parent)?;
        Some(self.slot(parent))
    }

    fn slot(self, parent: &mut P) -> &mut Value {
        slot(parent.entries_mut(), self.path)
    }
}

impl<P: Parent> Field<P, Text> {
    /// The string, unless it is empty.
    pub fn non_empty(self, parent: &P) -> Option<&str> {
        self.find(parent).filter(|text| !text.is_empty())
    }
}

impl<P: Parent, T: Choice> Field<P, T> {
    /// Whether the field has this value.
    pub fn is(self, parent: &P, value: T) -> bool {
        self.text(parent) == value.as_str()
    }
}

impl<P, T> Clone for Field<P, T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<P, T> Copy for Field<P, T> {}

impl<P, T> PartialEq for Field<P, T> {
    fn eq(&self, other: &Self) -> bool {
        self.path == other.path
    }
}

impl<P, T> fmt::Display for Field<P, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.path[0])?;
        self.path[1..].iter().try_for_each(|key| write!(f, ".{key}"))
    }
}

/// Whether a value is null, `""`, `[]` or `{}`.
#[must_use]
pub fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(map) => map.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

type JsonMap = xebec_json::Map;

fn lookup<'a>(map: &'a JsonMap, path: &[&str]) -> Option<&'a Value> {
    let (first, rest) = path.split_first()?;
    rest.iter().try_fold(map.get(first)?, |value, key| value.get(key))
}

/// The value at a path, which is inserted as null if it is absent.
fn slot<'a>(map: &'a mut JsonMap, path: &[&str]) -> &'a mut Value {
    let (first, rest) = path.split_first().expect("a path has a key");
    let first = map.entry(*first).or_insert(Value::Null);
    rest.iter().fold(first, |value, key| value.entries_mut().entry(*key).or_insert(Value::Null))
}

/// Removes `key` from the map at `path`. It creates no map, and copies no shared object in vain.
fn remove_at(parent: &mut impl Parent, path: &[&str], key: &str) -> Option<Value> {
    path.iter().try_fold(parent.entries()?, |map, key| map.get(key)?.as_object())?.get(key)?;
    path.iter().try_fold(parent.entries_mut(), |map, key| map.get_mut(key)?.as_object_mut())?.remove(key)
}

#[cfg(test)]
mod tests;
