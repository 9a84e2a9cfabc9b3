//! [`SortedMap`]: a map with text keys, whose clones share their entries until one of them changes.
//!
//! A small map is a sorted array. A large one is a B-tree, because inserting into an array moves all later entries, and
//! users choose how many there are.

mod iterators;

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::{fmt, ops, ptr};

use ecow::EcoVec;
use smol_str::SmolStr;

pub use self::iterators::{IntoIter, Iter, IterMut};

/// The most entries that are kept in an array. The structs of Kubernetes seldom have more fields set.
const MAX_ARRAY_ENTRIES: usize = 32;

/// A map that is sorted by its keys. Cloning it copies nothing.
#[derive(Clone)]
pub struct SortedMap<V>(MapStorage<V>);

#[derive(Clone)]
enum MapStorage<V> {
    Array(EcoVec<(SmolStr, V)>),
    Tree(Arc<BTreeMap<SmolStr, V>>),
}

impl<V> SortedMap<V> {
    /// An empty map, which allocates nothing.
    #[must_use]
    pub const fn new() -> Self {
        Self(MapStorage::Array(EcoVec::new()))
    }

    /// An empty map that allocates once for this many entries, if that is a small number.
    #[must_use]
    pub fn with_capacity(entries: usize) -> Self {
        Self(MapStorage::Array(EcoVec::with_capacity(entries.min(MAX_ARRAY_ENTRIES))))
    }

    /// The number of entries.
    #[must_use]
    pub fn len(&self) -> usize {
        match &self.0 {
            MapStorage::Array(array) => array.len(),
            MapStorage::Tree(tree) => tree.len(),
        }
    }

    /// Whether there is no entry.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&V> {
        match &self.0 {
            MapStorage::Array(array) => find(array, key).map(|index| &array[index].1),
            MapStorage::Tree(tree) => tree.get(key),
        }
    }

    /// Whether a key has a value.
    #[must_use]
    pub fn contains_key(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    /// Whether one map is a clone of the other, and neither has changed since.
    #[must_use]
    pub fn shares_entries_with(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (MapStorage::Array(own), MapStorage::Array(other)) => ptr::eq(own.as_slice(), other.as_slice()),
            (MapStorage::Tree(own), MapStorage::Tree(other)) => Arc::ptr_eq(own, other),
            _ => false,
        }
    }
}

/// These copy the entries if another map shares them.
impl<V: Clone> SortedMap<V> {
    /// The value of a key, for changing.
    pub fn get_mut(&mut self, key: &str) -> Option<&mut V> {
        match &mut self.0 {
            MapStorage::Array(array) => find(array, key).map(|index| &mut array.make_mut()[index].1),
            MapStorage::Tree(tree) => tree.contains_key(key).then(|| Arc::make_mut(tree).get_mut(key))?,
        }
    }

    /// Sets the value of a key, and returns the one that it had.
    pub fn insert(&mut self, key: impl Into<SmolStr>, value: V) -> Option<V> {
        self.insert_entry(key.into(), value)
    }

    fn insert_entry(&mut self, key: SmolStr, value: V) -> Option<V> {
        self.make_room();
        match &mut self.0 {
            MapStorage::Array(array) => match search(array, &key) {
                Ok(index) => Some(std::mem::replace(&mut array.make_mut()[index].1, value)),
                Err(index) => {
                    array.insert(index, (key, value));
                    None
                }
            },
            MapStorage::Tree(tree) => Arc::make_mut(tree).insert(key, value),
        }
    }

    /// The place of a key, whether it has a value or not.
    pub fn entry(&mut self, key: impl Into<SmolStr>) -> Entry<'_, V> {
        Entry { map: self, key: key.into() }
    }

    /// Removes a key, and returns its value.
    pub fn remove(&mut self, key: &str) -> Option<V> {
        match &mut self.0 {
            MapStorage::Array(array) => find(array, key).map(|index| array.remove(index).1),
            MapStorage::Tree(tree) => tree.contains_key(key).then(|| Arc::make_mut(tree).remove(key))?,
        }
    }

    /// Keeps the entries for which `keep` returns true.
    pub fn retain(&mut self, mut keep: impl FnMut(&SmolStr, &mut V) -> bool) {
        match &mut self.0 {
            MapStorage::Array(array) => array.retain(|(key, value)| keep(key, value)),
            MapStorage::Tree(tree) => Arc::make_mut(tree).retain(keep),
        }
    }

    /// Turns a full array into a tree.
    fn make_room(&mut self) {
        if let MapStorage::Array(array) = &mut self.0
            && array.len() == MAX_ARRAY_ENTRIES
        {
            self.0 = MapStorage::Tree(Arc::new(std::mem::take(array).into_iter().collect()));
        }
    }
}

/// The index of a key. Most keys differ in their length, so a scan compares fewer bytes than a binary search.
fn find<V>(array: &[(SmolStr, V)], key: &str) -> Option<usize> {
    array.iter().position(|(known, _)| known.as_str() == key)
}

/// The index of a key, or the one at which it belongs. Keys mostly arrive in their order.
fn search<V>(array: &[(SmolStr, V)], key: &str) -> Result<usize, usize> {
    if array.last().is_none_or(|(last, _)| last.as_str() < key) {
        return Err(array.len());
    }
    array.binary_search_by(|(known, _)| known.as_str().cmp(key))
}

/// The place of a key in a map.
pub struct Entry<'a, V> {
    map: &'a mut SortedMap<V>,
    key: SmolStr,
}

impl<'a, V: Clone> Entry<'a, V> {
    /// The key's value, which is `value` if it had none.
    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    /// The key's value, which is the default if it had none.
    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    /// The key's value, which `create` gives if it had none.
    pub fn or_insert_with(self, create: impl FnOnce() -> V) -> &'a mut V {
        let Self { map, key } = self;
        map.make_room();
        match &mut map.0 {
            MapStorage::Array(array) => {
                let index = find(array, &key).unwrap_or_else(|| {
                    let index = array.partition_point(|(known, _)| *known < key);
                    array.insert(index, (key, create()));
                    index
                });
                &mut array.make_mut()[index].1
            }
            MapStorage::Tree(tree) => Arc::make_mut(tree).entry(key).or_insert_with(create),
        }
    }
}

impl<V> Default for SortedMap<V> {
    fn default() -> Self {
        Self::new()
    }
}

/// Shared entries are not compared. So comparing an object with its changed clone takes about as long as the change.
impl<V: Eq> PartialEq for SortedMap<V> {
    fn eq(&self, other: &Self) -> bool {
        self.shares_entries_with(other) || (self.len() == other.len() && self.iter().eq(other))
    }
}

impl<V: Eq> Eq for SortedMap<V> {}

impl<V: Hash> Hash for SortedMap<V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        self.iter().for_each(|entry| entry.hash(state));
    }
}

impl<V: fmt::Debug> fmt::Debug for SortedMap<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self).finish()
    }
}

/// Panics if the key has no value.
impl<V> ops::Index<&str> for SortedMap<V> {
    type Output = V;

    fn index(&self, key: &str) -> &V {
        self.get(key).unwrap_or_else(|| panic!("the map has no key {key:?}"))
    }
}

impl<V: Clone> ops::IndexMut<&str> for SortedMap<V> {
    fn index_mut(&mut self, key: &str) -> &mut V {
        self.get_mut(key).unwrap_or_else(|| panic!("the map has no key {key:?}"))
    }
}
