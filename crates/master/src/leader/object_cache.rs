//! The objects that the leader's loops have read last, decoded.
//!
//! The controllers and the scheduler read a changed object several times within moments, and this decodes it
//! once. A tree takes about ten times the memory of its JSON, so the state itself keeps only bytes.

use std::sync::{Mutex, MutexGuard, PoisonError};

use lru::LruCache;
use xebec_api::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_state::{Event, ObjectEntry};

/// The limit for the JSON of all cached objects, which is about a thousand pods.
const MAX_JSON_BYTES: usize = 2 << 20;

/// A cache that the loops of one term share.
pub(crate) struct ObjectCache(Mutex<CachedObjects>);

struct CachedObjects {
    /// Each object with the size of its JSON. A revision belongs to one change of one object.
    by_revision: LruCache<u64, (Object, usize)>,
    json_bytes: usize,
}

impl Default for ObjectCache {
    fn default() -> Self {
        Self(Mutex::new(CachedObjects { by_revision: LruCache::unbounded(), json_bytes: 0 }))
    }
}

impl ObjectCache {
    /// The API object of a store entry, with its resourceVersion.
    pub(crate) fn read(&self, entry: &ObjectEntry) -> Option<Object> {
        if let Some((object, _)) = self.lock().by_revision.get(&entry.revision) {
            return Some(object.clone());
        }
        let object = decode_entry(entry)?;
        self.lock().insert(entry, object.clone());
        Some(object)
    }

    /// The object of an event. Drops the version that it replaces.
    pub(crate) fn read_event(&self, event: &Event) -> Option<Object> {
        self.lock().remove(event.previous_revision);
        self.read(&ObjectEntry { value: event.value.clone(), revision: event.revision })
    }

    fn lock(&self) -> MutexGuard<'_, CachedObjects> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl CachedObjects {
    fn insert(&mut self, entry: &ObjectEntry, object: Object) {
        self.remove(entry.revision);
        self.by_revision.put(entry.revision, (object, entry.value.len()));
        self.json_bytes += entry.value.len();
        while self.json_bytes > MAX_JSON_BYTES
            && let Some((_, (_, bytes))) = self.by_revision.pop_lru()
        {
            self.json_bytes -= bytes;
        }
    }

    fn remove(&mut self, revision: u64) {
        self.json_bytes -= self.by_revision.pop(&revision).map_or(0, |(_, bytes)| bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(revision: u64, bytes: usize) -> ObjectEntry {
        ObjectEntry { value: format!(r#"{{"data":"{}"}}"#, "x".repeat(bytes)).into(), revision }
    }

    fn is_shared(first: &Object, second: &Object) -> bool {
        std::ptr::eq(first.as_map(), second.as_map())
    }

    #[test]
    fn an_object_is_decoded_once_until_others_push_it_out() {
        let cache = ObjectCache::default();
        let read = |revision| cache.read(&entry(revision, MAX_JSON_BYTES / 3)).expect("JSON");
        let (first, second) = (read(1), read(2));
        assert_eq!((first.resource_version(), second.resource_version()), ("1", "2"));
        assert!(is_shared(&first, &read(1)));
        read(3);
        assert!(is_shared(&first, &read(1)) && !is_shared(&second, &read(2)));
    }

    #[test]
    fn a_reader_cannot_change_the_cached_object() {
        let cache = ObjectCache::default();
        cache.read(&entry(1, 1)).expect("JSON").set(&["data"], "changed");
        assert_eq!(cache.read(&entry(1, 1)).expect("JSON").text(&["data"]), "x");
    }
}
