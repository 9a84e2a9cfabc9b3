//! Fields that are lists or maps. Readers get iterators, which skip values of a wrong type.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::slice;

use xebec_json::{SmolStr, Value, sorted_map};

use super::{Field, FieldType, HasZero, IntoField, JsonMap, Parent, Part, remove_at};

/// A list of values of the type `T`.
pub struct List<T>(PhantomData<T>);
/// A map from strings to values of the type `T`, such as labels.
pub struct Map<T>(PhantomData<T>);

/// The items of a [`List`].
pub struct Items<'a, T> {
    rest: slice::Iter<'a, Value>,
    item_type: PhantomData<fn() -> T>,
}

impl<'a, T: FieldType> Items<'a, T> {
    fn new(items: &'a [Value]) -> Self {
        Self { rest: items.iter(), item_type: PhantomData }
    }

    /// The number of items.
    #[must_use]
    pub fn len(&self) -> usize {
        self.rest.len()
    }

    /// Whether there are no items.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether an item has this value.
    pub fn contains<V>(&self, value: V) -> bool
    where
        T::Read<'a>: PartialEq<V>,
    {
        self.clone().any(|item| item == value)
    }

    /// The items as they are written, even invalid ones.
    pub fn texts(&self) -> impl Iterator<Item = &'a str> + Clone + use<'a, T> {
        self.rest.clone().filter_map(Value::as_str)
    }
}

impl<'a, T: FieldType> Iterator for Items<'a, T> {
    type Item = T::Read<'a>;

    fn next(&mut self) -> Option<Self::Item> {
        self.rest.find_map(T::read)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (0, Some(self.len()))
    }
}

impl<T: FieldType> DoubleEndedIterator for Items<'_, T> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.rest.by_ref().rev().find_map(T::read)
    }
}

impl<T> Clone for Items<'_, T> {
    fn clone(&self) -> Self {
        Self { rest: self.rest.clone(), item_type: PhantomData }
    }
}

impl<T: FieldType> FieldType for List<T> {
    type Read<'a> = Items<'a, T>;

    fn read(json: &Value) -> Option<Items<'_, T>> {
        Some(Items::new(json.as_array()?))
    }
}

impl<T: FieldType> HasZero for List<T> {
    fn zero<'a>() -> Items<'a, T> {
        Items::new(&[])
    }
}

impl<T, V: IntoField<T>> IntoField<List<T>> for Vec<V> {
    fn into_json(self) -> Value {
        self.into_iter().map(V::into_json).collect()
    }
}

impl<T, V: IntoField<T>, const N: usize> IntoField<List<T>> for [V; N] {
    fn into_json(self) -> Value {
        self.into_iter().map(V::into_json).collect()
    }
}

impl<P: Parent, T: FieldType> Field<P, List<T>> {
    /// Appends an item, and creates the list if it is not set.
    pub fn push(self, parent: &mut P, item: impl IntoField<T>) {
        match self.slot(parent) {
            Value::Array(items) => items.push(item.into_json()),
            slot => *slot = Value::Array(vec![item.into_json()]),
        }
    }

    /// Removes the items for which `keep` is false. An emptied list stays.
    pub fn retain(self, parent: &mut P, mut keep: impl FnMut(T::Read<'_>) -> bool) {
        if let Some(Value::Array(items)) = self.json_mut(parent) {
            items.retain(|item| T::read(item).is_none_or(&mut keep));
        }
    }
}

impl<P: Parent, S: 'static> Field<P, List<Part<S>>> {
    /// The items for changing.
    pub fn items_mut(self, parent: &mut P) -> impl Iterator<Item = &mut Part<S>> {
        let items = self.json_mut(parent).and_then(Value::as_array_mut).into_iter().flatten();
        items.filter(|item| item.is_object()).map(Part::from_json_mut)
    }
}

/// The entries of a [`Map`], sorted by key.
pub struct Entries<'a, T> {
    map: &'a JsonMap,
    rest: sorted_map::Iter<'a, Value>,
    value_type: PhantomData<fn() -> T>,
}

impl<'a, T: FieldType> Entries<'a, T> {
    fn new(map: &'a JsonMap) -> Self {
        Self { map, rest: map.iter(), value_type: PhantomData }
    }

    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<T::Read<'a>> {
        T::read(self.json(key)?)
    }

    /// The value of a key as JSON.
    #[must_use]
    pub fn json(&self, key: &str) -> Option<&'a Value> {
        self.map.get(key)
    }

    /// The value of a key as it is written. `""` if it is not a string.
    #[must_use]
    pub fn text(&self, key: &str) -> &'a str {
        self.json(key).and_then(Value::as_str).unwrap_or_default()
    }

    /// Whether the map has this key.
    #[must_use]
    pub fn contains_key(&self, key: &str) -> bool {
        self.map.contains_key(key)
    }

    /// The number of entries.
    #[must_use]
    pub fn len(&self) -> usize {
        self.map.len()
    }

    /// Whether there are no entries.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.map.is_empty()
    }

    /// All keys.
    pub fn keys(&self) -> impl Iterator<Item = &'a str> + Clone + use<'a, T> {
        self.map.keys().map(SmolStr::as_str)
    }

    /// The remaining entries with their values as JSON, even invalid ones.
    #[must_use]
    pub fn untyped(&self) -> Entries<'a, super::Json> {
        Entries { map: self.map, rest: self.rest.clone(), value_type: PhantomData }
    }
}

impl<'a, T: FieldType> Iterator for Entries<'a, T> {
    type Item = (&'a str, T::Read<'a>);

    fn next(&mut self) -> Option<Self::Item> {
        self.rest.find_map(|(key, value)| Some((key.as_str(), T::read(value)?)))
    }
}

impl<T> Clone for Entries<'_, T> {
    fn clone(&self) -> Self {
        Self { map: self.map, rest: self.rest.clone(), value_type: PhantomData }
    }
}

impl<T: FieldType> FieldType for Map<T> {
    type Read<'a> = Entries<'a, T>;

    fn read(json: &Value) -> Option<Entries<'_, T>> {
        Some(Entries::new(json.as_object()?))
    }
}

impl<T: FieldType> HasZero for Map<T> {
    fn zero<'a>() -> Entries<'a, T> {
        static EMPTY: JsonMap = JsonMap::new();
        Entries::new(&EMPTY)
    }
}

impl<T, K: Into<SmolStr>, V: IntoField<T>> IntoField<Map<T>> for BTreeMap<K, V> {
    fn into_json(self) -> Value {
        self.into_iter().map(|(key, value)| (key, value.into_json())).collect()
    }
}

impl<P: Parent, T> Field<P, Map<T>> {
    /// Sets the value of a key, and creates the map if it is not set.
    pub fn insert(self, parent: &mut P, key: &str, value: impl IntoField<T>) {
        self.slot(parent).entries_mut().insert(key, value.into_json());
    }

    /// Removes a key and returns its value. An emptied map stays.
    pub fn remove_key(self, parent: &mut P, key: &str) -> Option<Value> {
        remove_at(parent, self.path, key)
    }
}
