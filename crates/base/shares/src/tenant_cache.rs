//! A cache in which a busy tenant cannot push out the entries of a quiet one.
//!
//! Nobody gives an entry back, so with shares the first tenant would keep most of the room for ever. Instead,
//! the tenant with the most entries loses its least recently used one.

use std::collections::HashMap;
use std::hash::Hash;

use lru::LruCache;

/// A bounded number of entries, each of one tenant.
pub struct TenantCache<K, V> {
    /// None of them is empty.
    by_tenant: HashMap<String, LruCache<K, V>>,
    free_entries: usize,
}

impl<K: Hash + Eq, V> TenantCache<K, V> {
    /// Creates a cache for this many entries of all tenants together.
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self { by_tenant: HashMap::new(), free_entries: capacity }
    }

    /// Returns an entry, and marks it as used.
    pub fn get_mut(&mut self, tenant: &str, key: &K) -> Option<&mut V> {
        self.by_tenant.get_mut(tenant)?.get_mut(key)
    }

    /// All entries. Of each tenant, the least recently used one comes first.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.by_tenant.values().flat_map(|entries| entries.iter().rev())
    }

    /// Adds or replaces an entry.
    pub fn insert(&mut self, tenant: &str, key: K, value: V) {
        let entries = match self.by_tenant.get_mut(tenant) {
            Some(entries) => entries,
            None => self.by_tenant.entry(tenant.to_owned()).or_insert_with(LruCache::unbounded),
        };
        if entries.put(key, value).is_some() {
            return;
        }
        match self.free_entries.checked_sub(1) {
            Some(rest) => self.free_entries = rest,
            None => self.evict(),
        }
    }

    fn evict(&mut self) {
        let largest = self.by_tenant.iter_mut().max_by_key(|(_, entries)| entries.len());
        let (tenant, entries) = largest.expect("an entry was just added");
        tracing::debug!(%tenant, "forgot the least recently used entry");
        entries.pop_lru();
        if entries.is_empty() {
            self.by_tenant.retain(|_, entries| !entries.is_empty());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_tenant_makes_room() {
        let mut cache = TenantCache::new(5);
        cache.insert("early", 0, ());
        (0..100).for_each(|key| cache.insert("busy", key, ()));
        cache.insert("late", 0, ());
        let kept = ["early", "busy", "late"]
            .map(|tenant| Vec::from_iter((0..100).filter(|key| cache.get_mut(tenant, key).is_some())));
        assert_eq!(kept, [vec![0], vec![97, 98, 99], vec![0]]);
    }
}
