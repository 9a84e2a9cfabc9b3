//! [`Field`]: a path into JSON, with the operations that do not depend on the field's type.

#![allow(clippy::disallowed_methods, reason = "the only place that resolves paths")]

use std::marker::PhantomData;

use serde_json::{Map, Value};
use xebec_api::object::Object;

/// A field of type `T` in a parent of type `P`. [`super::typed`] has the getters and setters.
pub(crate) struct Field<P, T> {
    pub(super) path: &'static [&'static str],
    types: PhantomData<(P, T)>,
}

impl<P: FieldParent, T> Field<P, T> {
    pub(super) const fn new(path: &'static [&'static str]) -> Self {
        Self { path, types: PhantomData }
    }

    /// Removes the field, if it exists.
    pub(crate) fn remove(&self, parent: &mut P) {
        if let Some((key, path)) = self.path.split_last() {
            remove_at(parent, path, key);
        }
    }

    /// Copies the field from `source` to `target`. Removes it from `target` if `source` lacks it.
    pub(crate) fn copy(&self, source: &P, target: &mut P) {
        self.copy_to(source, self, target);
    }

    /// Like [`Field::copy`], but writes another field of the same type.
    pub(crate) fn copy_to<Q: FieldParent>(&self, source: &P, target_field: &Field<Q, T>, target: &mut Q) {
        match self.value(source) {
            Some(value) => *target_field.slot(target) = value.clone(),
            None => target_field.remove(target),
        }
    }

    /// The field's JSON value.
    pub(super) fn value<'a>(&self, parent: &'a P) -> Option<&'a Value> {
        let (first, rest) = self.path.split_first()?;
        rest.iter().try_fold(parent.entries()?.get(*first)?, |value, key| value.get(key))
    }

    /// The field's JSON value for writing. Creates the maps on its path.
    pub(super) fn slot<'a>(&self, parent: &'a mut P) -> &'a mut Value {
        let (first, rest) = self.path.split_first().expect("a path has at least one key");
        rest.iter().fold(parent.slot(first), |value, key| value.slot(key))
    }
}

/// Removes `key` from the map at `path` and returns its value.
pub(super) fn remove_at(parent: &mut impl FieldParent, path: &[&str], key: &str) -> Option<Value> {
    let map = path.iter().try_fold(parent.entries_mut()?, |map, key| map.get_mut(*key)?.as_object_mut())?;
    map.remove(key)
}

/// JSON that contains fields: a whole object, or a value inside one.
pub(crate) trait FieldParent {
    /// `None` if this is not a map.
    fn entries(&self) -> Option<&Map<String, Value>>;

    /// `None` if this is not a map.
    fn entries_mut(&mut self) -> Option<&mut Map<String, Value>>;

    /// The value of `key`, which is inserted as null if absent. A parent that is not a map becomes one.
    fn slot(&mut self, key: &str) -> &mut Value;
}

impl FieldParent for Object {
    fn entries(&self) -> Option<&Map<String, Value>> {
        Some(self.as_map())
    }

    fn entries_mut(&mut self) -> Option<&mut Map<String, Value>> {
        Some(self.as_map_mut())
    }

    fn slot(&mut self, key: &str) -> &mut Value {
        self.as_map_mut().entry(key).or_insert(Value::Null)
    }
}

impl FieldParent for Value {
    fn entries(&self) -> Option<&Map<String, Value>> {
        self.as_object()
    }

    fn entries_mut(&mut self) -> Option<&mut Map<String, Value>> {
        self.as_object_mut()
    }

    fn slot(&mut self, key: &str) -> &mut Value {
        if !self.is_object() {
            *self = Map::new().into();
        }
        self.as_object_mut().expect("the value is a map").entry(key).or_insert(Value::Null)
    }
}
