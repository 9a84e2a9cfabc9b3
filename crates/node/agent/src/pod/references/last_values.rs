//! The latest value of each ConfigMap and Secret that a pod of this node has read, for restarts while no master
//! answers. There is one copy of each, in memory only, and a pod gets only what it has read itself.

use std::collections::{BTreeMap, BTreeSet};

use xebec_shares::{SharePermit, SharedLimit, TenantShare};

use super::config_sources::{SourceKey, SourceValue, size_bytes};

/// The limit for all values. A namespace beyond its share loses its own largest ones.
const MAX_BYTES: usize = 128 << 20;

struct KeptValue {
    value: SourceValue,
    size_bytes: usize,
    _room: SharePermit,
    /// The UIDs of the pods that have read it.
    readers: BTreeSet<String>,
}

pub(super) struct LastValues {
    values: BTreeMap<SourceKey, KeptValue>,
    room: SharedLimit,
}

impl Default for LastValues {
    fn default() -> Self {
        let room = SharedLimit::new("bytes for restarts without a master", MAX_BYTES, TenantShare::Half);
        Self { values: BTreeMap::new(), room }
    }
}

impl LastValues {
    /// Replaces a kept value by one that was just read. Returns the copy to use, which is the kept one if
    /// they are equal.
    pub(super) fn update(&mut self, key: &SourceKey, value: SourceValue) -> SourceValue {
        if let Some(kept) = self.values.get(key).filter(|kept| kept.value == value) {
            return kept.value.clone();
        }
        if let Some(readers) = self.values.remove(key).map(|kept| kept.readers) {
            self.insert(key, &value, readers);
        }
        value
    }

    /// Keeps the value of an object as long as this pod exists.
    pub(super) fn keep_for_pod(&mut self, uid: &str, key: &SourceKey, value: &SourceValue) {
        match self.values.get_mut(key) {
            Some(kept) => kept.readers.extend([uid.to_owned()]),
            None => self.insert(key, value, [uid.to_owned()].into()),
        }
    }

    pub(super) fn get(&self, uid: &str, key: &SourceKey) -> Option<SourceValue> {
        self.values.get(key).filter(|kept| kept.readers.contains(uid)).map(|kept| kept.value.clone())
    }

    pub(super) fn forget(&mut self, uid: &str) {
        self.values.retain(|_, kept| {
            kept.readers.remove(uid);
            !kept.readers.is_empty()
        });
    }

    fn insert(&mut self, key: &SourceKey, value: &SourceValue, readers: BTreeSet<String>) {
        let size_bytes = size_bytes(value);
        loop {
            if let Ok(room) = self.room.try_take(&key.namespace, size_bytes) {
                self.values.insert(
                    key.clone(),
                    KeptValue { value: value.clone(), size_bytes, _room: room, readers },
                );
                return;
            }
            let larger = self
                .values
                .iter()
                .filter(|(other, kept)| other.namespace == key.namespace && kept.size_bytes > size_bytes);
            let Some((largest, _)) = larger.max_by_key(|(_, kept)| kept.size_bytes) else { return };
            let largest = largest.clone();
            self.values.remove(&largest);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn key(name: &str) -> SourceKey {
        SourceKey { plural: "secrets", namespace: "default".to_owned(), name: name.to_owned() }
    }

    fn value(length: usize) -> SourceValue {
        Some(Arc::new([("k".to_owned(), vec![0; length].into())].into()))
    }

    #[test]
    fn readers_get_the_latest_value_until_they_are_gone() {
        let mut values = LastValues::default();
        let key = key("a");
        values.keep_for_pod("u1", &key, &value(1));
        values.keep_for_pod("u2", &key, &value(1));
        values.update(&key, value(2));
        values.forget("u1");
        assert_eq!(["u1", "u2", "u3"].map(|uid| values.get(uid, &key)), [None, Some(value(2)), None]);
        values.forget("u2");
        assert_eq!((values.values.len(), values.room.held()), (0, 0));
    }

    #[test]
    fn large_values_do_not_displace_a_small_one() {
        let mut values = LastValues::default();
        let large = value(1 << 20);
        values.keep_for_pod("proxy", &key("masters"), &value(50));
        (0..100).for_each(|number| values.keep_for_pod("tenant", &key(&number.to_string()), &large));
        assert_eq!((values.get("proxy", &key("masters")), values.values.len()), (Some(value(50)), 64));
    }

    #[test]
    fn small_values_do_not_displace_those_of_another_namespace() {
        let mut values = LastValues::default();
        let [before, after] =
            ["before", "after"].map(|name| SourceKey { namespace: "shop".to_owned(), ..key(name) });
        let small = value(1 << 19);
        values.keep_for_pod("db", &before, &value(1 << 20));
        (0..300).for_each(|number| values.keep_for_pod("greedy", &key(&number.to_string()), &small));
        values.keep_for_pod("db", &after, &value(1 << 20));
        assert!(values.get("db", &before).is_some() && values.get("db", &after).is_some());
    }
}
