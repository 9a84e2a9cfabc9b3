//! Visits the entries of a [`SortedMap`] in the order of their keys, and collects entries into one.

use std::collections::btree_map;
use std::slice;
use std::sync::Arc;

use either::Either::{self, Left, Right};
use smol_str::SmolStr;

use super::{MapStorage, SortedMap};

/// The entries of a map.
pub struct Iter<'a, V>(Either<slice::Iter<'a, (SmolStr, V)>, btree_map::Iter<'a, SmolStr, V>>);

/// The entries of a map, with their values for changing.
pub struct IterMut<'a, V>(Either<slice::IterMut<'a, (SmolStr, V)>, btree_map::IterMut<'a, SmolStr, V>>);

/// The entries that a map had.
pub type IntoIter<V> = Either<ecow::vec::IntoIter<(SmolStr, V)>, btree_map::IntoIter<SmolStr, V>>;

impl<V> SortedMap<V> {
    /// The entries.
    #[must_use]
    pub fn iter(&self) -> Iter<'_, V> {
        Iter(match &self.0 {
            MapStorage::Array(array) => Left(array.iter()),
            MapStorage::Tree(tree) => Right(tree.iter()),
        })
    }

    /// The keys.
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &SmolStr> + Clone {
        self.iter().map(|(key, _)| key)
    }

    /// The values.
    pub fn values(&self) -> impl ExactSizeIterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }
}

impl<V: Clone> SortedMap<V> {
    /// The entries, with their values for changing. It copies them if another map shares them.
    pub fn iter_mut(&mut self) -> IterMut<'_, V> {
        IterMut(match &mut self.0 {
            MapStorage::Array(array) => Left(array.make_mut().iter_mut()),
            MapStorage::Tree(tree) => Right(Arc::make_mut(tree).iter_mut()),
        })
    }

    /// The values, for changing.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.iter_mut().map(|(_, value)| value)
    }
}

impl<'a, V> Iterator for Iter<'a, V> {
    type Item = (&'a SmolStr, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        match &mut self.0 {
            Left(array) => array.next().map(|(key, value)| (key, value)),
            Right(tree) => tree.next(),
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        either::for_both!(&self.0, entries => entries.size_hint())
    }
}

impl<V> ExactSizeIterator for Iter<'_, V> {}

// A derived implementation would demand the same of `V`.
impl<V> Clone for Iter<'_, V> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<'a, V> Iterator for IterMut<'a, V> {
    type Item = (&'a SmolStr, &'a mut V);

    fn next(&mut self) -> Option<Self::Item> {
        match &mut self.0 {
            Left(array) => array.next().map(|(key, value)| (&*key, value)),
            Right(tree) => tree.next(),
        }
    }
}

impl<'a, V> IntoIterator for &'a SortedMap<V> {
    type Item = (&'a SmolStr, &'a V);
    type IntoIter = Iter<'a, V>;

    fn into_iter(self) -> Iter<'a, V> {
        self.iter()
    }
}

impl<'a, V: Clone> IntoIterator for &'a mut SortedMap<V> {
    type Item = (&'a SmolStr, &'a mut V);
    type IntoIter = IterMut<'a, V>;

    fn into_iter(self) -> IterMut<'a, V> {
        self.iter_mut()
    }
}

impl<V: Clone> IntoIterator for SortedMap<V> {
    type Item = (SmolStr, V);
    type IntoIter = IntoIter<V>;

    fn into_iter(self) -> IntoIter<V> {
        match self.0 {
            MapStorage::Array(array) => Left(array.into_iter()),
            MapStorage::Tree(tree) => Right(Arc::unwrap_or_clone(tree).into_iter()),
        }
    }
}

/// Of several values for one key, the last stays.
impl<K: Into<SmolStr>, V: Clone> Extend<(K, V)> for SortedMap<V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Into<SmolStr>, V: Clone> FromIterator<(K, V)> for SortedMap<V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let entries = entries.into_iter();
        let mut map = Self::with_capacity(entries.size_hint().0);
        map.extend(entries);
        map
    }
}
