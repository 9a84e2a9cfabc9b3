//! Makes a [`Value`] of Rust's own types, and compares one with them.

use std::borrow::Cow;

use serde_json::Number;
use smol_str::SmolStr;

use super::{Map, Value};

/// Implements `From` for types that a variant's content can be made of.
macro_rules! wrap_in {
    ($variant:ident: $($source:ty),*) => {$(
        impl From<$source> for Value {
            fn from(source: $source) -> Self {
                Self::$variant(source.into())
            }
        }
    )*};
}

wrap_in!(Bool: bool);
wrap_in!(Number: Number, i8, i16, i32, i64, isize, u8, u16, u32, u64, usize);
wrap_in!(String: SmolStr, String, &str, Cow<'_, str>);
wrap_in!(Object: Map);

/// JSON has no infinity and no NaN, so they become `null`.
impl From<f64> for Value {
    fn from(number: f64) -> Self {
        Number::from_f64(number).map_or(Self::Null, Self::Number)
    }
}

impl<T: Into<Self>> From<Option<T>> for Value {
    fn from(option: Option<T>) -> Self {
        option.map_or(Self::Null, T::into)
    }
}

impl<T: Into<Self>> From<Vec<T>> for Value {
    fn from(items: Vec<T>) -> Self {
        items.into_iter().collect()
    }
}

impl<T: Into<Self>, const N: usize> From<[T; N]> for Value {
    fn from(items: [T; N]) -> Self {
        items.into_iter().collect()
    }
}

impl<T: Clone + Into<Self>> From<&[T]> for Value {
    fn from(items: &[T]) -> Self {
        items.iter().cloned().collect()
    }
}

impl<T: Into<Self>> FromIterator<T> for Value {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        Self::Array(items.into_iter().map(T::into).collect())
    }
}

impl<K: Into<SmolStr>, V: Into<Self>> FromIterator<(K, V)> for Value {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        Self::Object(entries.into_iter().map(|(key, value)| (key, value.into())).collect())
    }
}

/// Implements `==` with types that an accessor's result can be made of.
macro_rules! compare_by {
    ($accessor:ident: $($other:ty),*) => {$(
        impl PartialEq<$other> for Value {
            fn eq(&self, other: &$other) -> bool {
                self.$accessor().is_some_and(|own| Ok(own) == (*other).try_into())
            }
        }

        impl PartialEq<$other> for &Value {
            fn eq(&self, other: &$other) -> bool {
                **self == *other
            }
        }
    )*};
}

compare_by!(as_bool: bool);
compare_by!(as_i64: i32, i64);
compare_by!(as_u64: u16, u32, u64, usize);
compare_by!(as_f64: f64);

impl PartialEq<str> for Value {
    fn eq(&self, other: &str) -> bool {
        self.as_str() == Some(other)
    }
}

impl PartialEq<&str> for Value {
    fn eq(&self, other: &&str) -> bool {
        self == *other
    }
}

impl PartialEq<String> for Value {
    fn eq(&self, other: &String) -> bool {
        self == other.as_str()
    }
}
