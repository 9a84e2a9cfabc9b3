//! JSON pointers (RFC 6901) as Kubernetes reads them: a negative index counts from the end of its list.

#![allow(clippy::disallowed_methods, reason = "the steps of a pointer are data")]

use xebec_json::{Map, Value, pointer_steps};

/// A place in a document, which may be empty.
pub(super) enum PointerTarget<'a> {
    Root(&'a mut Value),
    Field(&'a mut Map, String),
    Item(&'a mut Vec<Value>, String),
}

impl<'a> PointerTarget<'a> {
    /// The place that a pointer names. `None` if its parent does not exist.
    pub(super) fn find(document: &'a mut Value, pointer: &str) -> Option<Self> {
        pointer_steps(pointer)?.try_fold(Self::Root(document), |parent, step| match parent.value()? {
            Value::Object(map) => Some(Self::Field(map, step)),
            Value::Array(items) => Some(Self::Item(items, step)),
            _ => None,
        })
    }

    /// The value, if there is one.
    pub(super) fn value(self) -> Option<&'a mut Value> {
        match self {
            Self::Root(value) => Some(value),
            Self::Field(map, name) => map.get_mut(&name),
            Self::Item(items, step) => position(&step, items.len()).map(|index| &mut items[index]),
        }
    }

    /// Sets a field, whether or not it exists, or an existing item.
    pub(super) fn replace(self, value: Value) -> Option<()> {
        match self {
            Self::Field(map, name) => drop(map.insert(name, value)),
            other => *other.value()? = value,
        }
        Some(())
    }

    /// Sets a field or inserts an item. `-` and `-1` append. Returns how many items shift.
    pub(super) fn add(self, value: Value) -> Option<usize> {
        let Self::Item(items, step) = self else { return self.replace(value).map(|()| 0) };
        let index = if step == "-" { items.len() } else { position(&step, items.len() + 1)? };
        items.insert(index, value);
        Some(items.len() - index - 1)
    }

    /// Returns the removed value, and how many items shift.
    pub(super) fn remove(self) -> Option<(Value, usize)> {
        match self {
            Self::Root(_) => None,
            Self::Field(map, name) => Some((map.remove(&name)?, 0)),
            Self::Item(items, step) => {
                let index = position(&step, items.len())?;
                Some((items.remove(index), items.len() - index))
            }
        }
    }
}

/// The one of `count` positions that a step names.
fn position(step: &str, count: usize) -> Option<usize> {
    let index: isize = step.parse().ok()?;
    let position = if index < 0 { count.checked_add_signed(index)? } else { index.unsigned_abs() };
    (position < count).then_some(position)
}
