//! Lets the watchers of one kind and form share their work: the first one converts or encodes an event,
//! and the others take its bytes. Lists in that form use them too, so the thousandth node that joins cuts
//! no Service down again. Only the results that were used last are kept, and none for a single watcher.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use bytes::Bytes;
use lru::LruCache;
use xebec_kinds::resource::Resource;

use crate::{StoredEvent, WatchKind};

/// The size of the results of one kind and form, apart from the newest. It grows with the watchers that share them.
const BYTES_PER_WATCHER: usize = 16 << 10;
const MIN_BYTES: usize = 256 << 10;
const MAX_BYTES: usize = 16 << 20;
/// What a result takes beside its bytes. It may have none.
const RESULT_OVERHEAD_BYTES: usize = 128;

/// The results that open watches use, by the address of their row and the name of their form. A changed
/// definition of a kind is another row.
#[derive(Default)]
pub(crate) struct ResultRegistry(Mutex<HashMap<(usize, String), Weak<FormCache>>>);

impl ResultRegistry {
    /// The results for a kind in a form. Equal names of forms must mean equal bytes.
    pub(crate) fn join(&self, row: &Arc<Resource>, form: &str) -> SharedResults {
        let mut caches = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (Arc::as_ptr(row).addr(), form.to_owned());
        SharedResults(caches.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| {
            let results = Mutex::new(RecentResults { by_revision: LruCache::unbounded(), bytes: 0 });
            let cache = Arc::new(FormCache { _row: row.clone(), results });
            caches.retain(|_, cache| cache.strong_count() > 0);
            caches.insert(key, Arc::downgrade(&cache));
            cache
        }))
    }
}

struct FormCache {
    /// Keeps the address in the key from being reused.
    _row: Arc<Resource>,
    results: Mutex<RecentResults>,
}

/// A revision belongs to one change. Selectors may turn it into events of different types. An object
/// by itself has no type.
type ResultKey = (u64, Option<WatchKind>);

struct RecentResults {
    by_revision: LruCache<ResultKey, Bytes>,
    bytes: usize,
}

impl RecentResults {
    fn insert(&mut self, key: ResultKey, result: Bytes, watchers: usize) {
        let limit = (watchers * BYTES_PER_WATCHER).clamp(MIN_BYTES, MAX_BYTES);
        while self.bytes + self.by_revision.len() * RESULT_OVERHEAD_BYTES > limit
            && let Some((_, oldest)) = self.by_revision.pop_lru()
        {
            self.bytes -= oldest.len();
        }
        self.bytes += result.len();
        self.bytes -= self.by_revision.put(key, result).map_or(0, |replaced| replaced.len());
    }
}

/// One watcher's handle to the results of its kind and form.
pub(crate) struct SharedResults(Arc<FormCache>);

impl SharedResults {
    /// The encoding of an event. Calls `encode` unless another watcher has done so.
    pub(crate) fn event<E>(
        &self,
        event: &StoredEvent,
        encode: impl FnOnce() -> Result<Bytes, E>,
    ) -> Result<Bytes, E> {
        if !self.has_other_watchers() || !event.is_shared {
            return encode();
        }
        let mut results = self.lock();
        let key = (event.entry.revision, Some(event.kind));
        if let Some(result) = results.by_revision.get(&key) {
            return Ok(result.clone());
        }
        encode().inspect(|result| results.insert(key, result.clone(), self.watchers()))
    }

    /// The object that was written at a revision, if a watcher has offered it.
    pub(crate) fn object(&self, written_at: u64) -> Option<Bytes> {
        self.lock().by_revision.get(&(written_at, None)).cloned()
    }

    /// Offers an object to the other watchers.
    pub(crate) fn offer_object(&self, written_at: u64, value: &Bytes) {
        if self.has_other_watchers() {
            self.lock().insert((written_at, None), value.clone(), self.watchers());
        }
    }

    fn has_other_watchers(&self) -> bool {
        self.watchers() > 1
    }

    fn watchers(&self) -> usize {
        Arc::strong_count(&self.0)
    }

    fn lock(&self) -> MutexGuard<'_, RecentResults> {
        self.0.results.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use xebec_kinds::resource_table;
    use xebec_state::ObjectEntry;

    use super::*;

    fn has_to_encode(results: &SharedResults, revision: u64, kind: WatchKind) -> bool {
        let event = StoredEvent::new(kind, ObjectEntry { value: Bytes::new(), revision });
        let mut has_encoded = false;
        let encode = || {
            has_encoded = true;
            Ok::<Bytes, ()>(vec![0; MIN_BYTES / 4].into())
        };
        results.event(&event, encode).expect("encoded");
        has_encoded
    }

    #[test]
    fn watchers_of_one_form_encode_a_recent_event_once() {
        let registry = ResultRegistry::default();
        let pods = resource_table::find("", "pods").expect("a kind");
        let [first, second, other, _other] = ["a", "a", "b", "b"].map(|form| registry.join(pods, form));
        let encoded = [&first, &second, &other].map(|results| has_to_encode(results, 1, WatchKind::Added));
        assert_eq!(encoded, [true, false, true]);
        assert!(has_to_encode(&second, 1, WatchKind::Deleted), "another type");
        assert!((2..9).all(|revision| has_to_encode(&first, revision, WatchKind::Added)));
        assert_eq!([8, 1].map(|revision| has_to_encode(&second, revision, WatchKind::Added)), [false, true]);
    }
}
