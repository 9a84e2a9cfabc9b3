//! The objects that the leader's loops have read last, decoded.
//!
//! The controllers and the scheduler read a changed object several times within moments, and this decodes it
//! once. A tree takes several times the memory of its JSON, so the state itself keeps only bytes.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use lru::LruCache;
use xebec_apimachinery::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_model::object::metadata::MANAGED_FIELDS;
use xebec_model::{ingress, object};
use xebec_state::{Event, ObjectEntry, json_scan};

/// The limit for the JSON of all cached objects, which is about a thousand pods.
const MAX_JSON_BYTES: usize = 2 << 20;
const EXPIRY_INTERVAL: Duration = Duration::from_secs(10);

/// A cache that the loops of one term share.
pub(crate) struct ObjectCache(Mutex<CachedObjects>);

struct CachedObjects {
    /// A revision belongs to one change of one object.
    by_revision: LruCache<u64, CachedObject>,
    json_bytes: usize,
}

/// Loops that ask at the same moment wait for the first one to decode it. `None` if it cannot be read.
type SharedDecoding = Arc<OnceLock<Option<Object>>>;

struct CachedObject {
    object: SharedDecoding,
    json_bytes: usize,
    /// Whether it was read since the last expiry.
    is_used: bool,
}

impl Default for ObjectCache {
    fn default() -> Self {
        Self(Mutex::new(CachedObjects { by_revision: LruCache::unbounded(), json_bytes: 0 }))
    }
}

impl ObjectCache {
    /// The API object of a store entry, with its resourceVersion.
    pub(crate) fn read(&self, entry: &ObjectEntry) -> Option<Object> {
        let object = self.lock().find_or_insert(entry);
        object.get_or_init(|| decode_for_loops(entry)).clone()
    }

    /// Like [`ObjectCache::read`], but leaves the cache as it is.
    pub(crate) fn read_in_passing(&self, entry: &ObjectEntry) -> Option<Object> {
        let cached =
            self.lock().by_revision.peek(&entry.revision).and_then(|cached| cached.object.get().cloned());
        cached.unwrap_or_else(|| decode_for_loops(entry))
    }

    /// The object of an event. Drops the version that it replaces.
    pub(crate) fn read_event(&self, event: &Event) -> Option<Object> {
        self.lock().remove(event.previous_revision);
        self.read(&ObjectEntry { value: event.value.clone(), revision: event.revision })
    }

    /// Drops the objects that nobody reads any more. Never returns.
    pub(crate) async fn expire(self: Arc<Self>) {
        loop {
            tokio::time::sleep(EXPIRY_INTERVAL).await;
            let mut objects = self.lock();
            while let Some((&revision, _)) =
                objects.by_revision.peek_lru().filter(|(_, oldest)| !oldest.is_used)
            {
                objects.remove(revision);
            }
            objects.by_revision.iter_mut().for_each(|(_, cached)| cached.is_used = false);
        }
    }

    fn lock(&self) -> MutexGuard<'_, CachedObjects> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Leaves out the field owners, which are up to half of an object's tree. Only those of an Ingress are read.
pub(crate) fn decode_for_loops(entry: &ObjectEntry) -> Option<Object> {
    let kind = json_scan::plain_text(&entry.value, [object::KIND.name()]);
    if kind.is_none_or(|kind| kind == ingress::KIND.name) {
        return decode_entry(entry);
    }
    let value = json_scan::without_members(&entry.value, &[MANAGED_FIELDS.path()]);
    decode_entry(&ObjectEntry { value: value.into(), revision: entry.revision })
}

impl CachedObjects {
    fn find_or_insert(&mut self, entry: &ObjectEntry) -> SharedDecoding {
        if let Some(cached) = self.by_revision.get_mut(&entry.revision) {
            cached.is_used = true;
            return cached.object.clone();
        }
        let object = SharedDecoding::default();
        let cached = CachedObject { object: object.clone(), json_bytes: entry.value.len(), is_used: true };
        self.by_revision.put(entry.revision, cached);
        self.json_bytes += entry.value.len();
        while self.json_bytes > MAX_JSON_BYTES
            && let Some((_, oldest)) = self.by_revision.pop_lru()
        {
            self.json_bytes -= oldest.json_bytes;
        }
        object
    }

    fn remove(&mut self, revision: u64) {
        self.json_bytes -= self.by_revision.pop(&revision).map_or(0, |cached| cached.json_bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(revision: u64, bytes: usize) -> ObjectEntry {
        ObjectEntry { value: format!(r#"{{"data":"{}"}}"#, "x".repeat(bytes)).into(), revision }
    }

    fn is_shared(first: &Object, second: &Object) -> bool {
        first.as_map().shares_entries_with(second.as_map())
    }

    #[test]
    fn an_object_is_decoded_once_until_others_push_it_out() {
        let cache = ObjectCache::default();
        let read = |revision| cache.read(&entry(revision, MAX_JSON_BYTES / 3)).expect("JSON");
        let first = read(1);
        let second = read(2);
        assert_eq!((first.resource_version(), second.resource_version()), ("1", "2"));
        assert!(is_shared(&first, &read(1)));
        read(3);
        assert!(is_shared(&first, &read(1)) && !is_shared(&second, &read(2)));
    }

    #[tokio::test(start_paused = true)]
    async fn an_object_goes_once_nobody_reads_it() {
        let cache = Arc::new(ObjectCache::default());
        let read = |revision| cache.read(&entry(revision, 1)).expect("JSON");
        let used = read(1);
        let unused = read(2);
        for _ in 0..2 {
            tokio::time::timeout(EXPIRY_INTERVAL * 3 / 2, cache.clone().expire())
                .await
                .expect_err("never ends");
            assert!(is_shared(&used, &read(1)));
        }
        assert!(!is_shared(&unused, &read(2)));
    }

    #[test]
    fn only_an_ingress_keeps_its_field_owners() {
        let has_owners = |kind| {
            let value =
                format!(r#"{{"kind":"{kind}","metadata":{{"managedFields":[{{}}],"name":"a"}}}}"#).into();
            let object = decode_for_loops(&ObjectEntry { value, revision: 1 }).expect("JSON");
            assert_eq!(object.name(), "a");
            MANAGED_FIELDS.is_set(&object)
        };
        assert_eq!(["Ingress", "Pod"].map(has_owners), [true, false]);
    }

    #[test]
    fn a_reader_cannot_change_the_cached_object() {
        let cache = ObjectCache::default();
        cache.read(&entry(1, 1)).expect("JSON").set(&["data"], "changed");
        assert_eq!(cache.read(&entry(1, 1)).expect("JSON").text(&["data"]), "x");
    }
}
