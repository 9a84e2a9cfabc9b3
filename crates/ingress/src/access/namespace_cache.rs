//! A cache in which a busy namespace cannot push out the entries of a quiet one.
//!
//! Nobody gives an entry back, so with shares the first namespace would keep most of the room for ever. Instead,
//! the namespace with the most entries loses its least recently used one.

use std::collections::HashMap;
use std::hash::Hash;

use lru::LruCache;

pub(super) struct NamespaceCache<K, V> {
    /// None of them is empty.
    by_namespace: HashMap<String, LruCache<K, V>>,
    free_entries: usize,
}

impl<K: Hash + Eq, V> NamespaceCache<K, V> {
    pub(super) fn new(capacity: usize) -> Self {
        Self { by_namespace: HashMap::new(), free_entries: capacity }
    }

    pub(super) fn get_mut(&mut self, namespace: &str, key: &K) -> Option<&mut V> {
        self.by_namespace.get_mut(namespace)?.get_mut(key)
    }

    pub(super) fn insert(&mut self, namespace: &str, key: K, value: V) {
        let entries = self.by_namespace.entry(namespace.to_owned()).or_insert_with(LruCache::unbounded);
        if entries.put(key, value).is_some() {
            return;
        }
        match self.free_entries.checked_sub(1) {
            Some(rest) => self.free_entries = rest,
            None => self.evict(),
        }
    }

    fn evict(&mut self) {
        let largest = self.by_namespace.iter_mut().max_by_key(|(_, entries)| entries.len());
        let (namespace, entries) = largest.expect("an entry was just added");
        tracing::debug!(%namespace, "forgot the least recently seen client");
        entries.pop_lru();
        if entries.is_empty() {
            self.by_namespace.retain(|_, entries| !entries.is_empty());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_namespace_makes_room() {
        let mut cache = NamespaceCache::new(5);
        cache.insert("early", 0, ());
        (0..100).for_each(|key| cache.insert("busy", key, ()));
        cache.insert("late", 0, ());
        let kept = ["early", "busy", "late"]
            .map(|namespace| Vec::from_iter((0..100).filter(|key| cache.get_mut(namespace, key).is_some())));
        assert_eq!(kept, [vec![0], vec![97, 98, 99], vec![0]]);
    }
}
