//! Finds a part of a [`Value`] by a key, a position or a JSON pointer.

use std::ops;

use smol_str::SmolStr;

use super::{Map, Value};

/// A key of a map, or a position in a list.
pub trait ValueIndex {
    /// The part of `value` that this names.
    fn find<'v>(&self, value: &'v Value) -> Option<&'v Value>;

    /// The same for changing.
    fn find_mut<'v>(&self, value: &'v mut Value) -> Option<&'v mut Value>;

    /// The same for assigning. A missing key is added, also to a `null`.
    fn find_or_insert<'v>(&self, value: &'v mut Value) -> Option<&'v mut Value> {
        self.find_mut(value)
    }
}

impl ValueIndex for usize {
    fn find<'v>(&self, value: &'v Value) -> Option<&'v Value> {
        value.as_array()?.get(*self)
    }

    fn find_mut<'v>(&self, value: &'v mut Value) -> Option<&'v mut Value> {
        value.as_array_mut()?.get_mut(*self)
    }
}

macro_rules! index_by_key {
    ($($key:ty),*) => {$(
        impl ValueIndex for $key {
            fn find<'v>(&self, value: &'v Value) -> Option<&'v Value> {
                value.as_object()?.get(self)
            }

            fn find_mut<'v>(&self, value: &'v mut Value) -> Option<&'v mut Value> {
                value.as_object_mut()?.get_mut(self)
            }

            fn find_or_insert<'v>(&self, value: &'v mut Value) -> Option<&'v mut Value> {
                if value.is_null() {
                    *value = Map::new().into();
                }
                Some(value.as_object_mut()?.entry(SmolStr::new(self)).or_default())
            }
        }
    )*};
}

index_by_key!(str, String, SmolStr);

impl<T: ValueIndex + ?Sized> ValueIndex for &T {
    fn find<'v>(&self, value: &'v Value) -> Option<&'v Value> {
        T::find(self, value)
    }

    fn find_mut<'v>(&self, value: &'v mut Value) -> Option<&'v mut Value> {
        T::find_mut(self, value)
    }

    fn find_or_insert<'v>(&self, value: &'v mut Value) -> Option<&'v mut Value> {
        T::find_or_insert(self, value)
    }
}

impl Value {
    /// The value of a key in a map, or the item at a position in a list.
    pub fn get(&self, index: impl ValueIndex) -> Option<&Self> {
        index.find(self)
    }

    /// The same for changing.
    pub fn get_mut(&mut self, index: impl ValueIndex) -> Option<&mut Self> {
        index.find_mut(self)
    }

    /// The value at a pointer of RFC 6901, such as `/spec/ports/0`.
    #[must_use]
    pub fn pointer(&self, pointer: &str) -> Option<&Self> {
        pointer_steps(pointer)?.try_fold(self, |value, step| match value {
            Self::Array(items) => items.get(position(&step)?),
            _ => value.get(step),
        })
    }

    /// The same for changing.
    pub fn pointer_mut(&mut self, pointer: &str) -> Option<&mut Self> {
        pointer_steps(pointer)?.try_fold(self, |value, step| match value {
            Self::Array(items) => items.get_mut(position(&step)?),
            _ => value.get_mut(step),
        })
    }
}

/// The steps of a JSON pointer (RFC 6901), unescaped. `None` if it is neither empty nor begins with a slash.
pub fn pointer_steps(pointer: &str) -> Option<impl Iterator<Item = String>> {
    let mut steps = pointer.split('/');
    steps.next()?.is_empty().then(|| steps.map(|step| step.replace("~1", "/").replace("~0", "~")))
}

/// A position has no sign and no leading zero.
fn position(step: &str) -> Option<usize> {
    step.parse().ok().filter(|position: &usize| position.to_string() == step)
}

/// Gives `null` for a part that is missing.
impl<I: ValueIndex> ops::Index<I> for Value {
    type Output = Self;

    fn index(&self, index: I) -> &Self {
        index.find(self).unwrap_or(&Self::Null)
    }
}

/// Adds a missing key. Panics if a position is missing, or if the value has another type.
impl<I: ValueIndex> ops::IndexMut<I> for Value {
    #[track_caller]
    fn index_mut(&mut self, index: I) -> &mut Self {
        index.find_or_insert(self).expect("a key is assigned in a map, and a position within a list")
    }
}
