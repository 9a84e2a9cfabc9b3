//! Reads ConfigMaps and Secrets for pods. A node may only ask for them one at a time. Refreshes of running pods
//! share a read until its [watch](super::source_watch) ends, and each read is kept as a
//! [last value](super::last_values).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{OnceCell, Semaphore};
use tokio::time::Instant;
use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, Client, Reason};
use xebec_model::{config_map, secret};

use super::last_values::LastValues;
use super::source_watch::SourceWatch;

/// The entries of a ConfigMap or a Secret. Files and pods that use an entry share its bytes.
pub(crate) type SourceEntries = BTreeMap<String, Bytes>;
/// The entries, or `None` if the object does not exist.
pub(super) type SourceValue = Option<Arc<SourceEntries>>;

/// Names a ConfigMap or a Secret.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SourceKey {
    pub(super) plural: &'static str,
    pub(super) namespace: String,
    pub(super) name: String,
}

/// The memory that an object, and each of its entries, takes beside its text.
const SOURCE_OVERHEAD_BYTES: usize = 1024;
const ENTRY_OVERHEAD_BYTES: usize = 96;

/// Why a ConfigMap or a Secret is not available.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SourceError {
    #[error("{} {name:?} not found", .plural.trim_end_matches('s'))]
    NotFound { plural: &'static str, name: String },
    /// No master has answered.
    #[error("{0}")]
    NoMaster(String),
    #[error("{0}")]
    Unreadable(String),
    #[error(
        "the pod refers to more than {max_count} ConfigMaps and Secrets, or to more than {} MiB in them: use fewer",
        .max_bytes >> 20
    )]
    TooMuchData { max_count: usize, max_bytes: usize },
}

impl From<ApiError> for SourceError {
    fn from(error: ApiError) -> Self {
        match error.reason {
            Reason::ServiceUnavailable | Reason::Timeout | Reason::TooManyRequests => {
                Self::NoMaster(error.message)
            }
            _ => Self::Unreadable(error.message),
        }
    }
}

/// How recent the data must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SourceFreshness {
    /// Read from the API now, for a container that starts.
    Fresh,
    /// May come from the cache, for a container that runs.
    Recent,
}

/// How long a read without a watch is cached.
const MAX_CACHE_AGE: Duration = Duration::from_secs(4);
/// A quarter of the streams that a master allows on a connection. Further objects are read again and again.
const MAX_WATCHES: usize = 1024;

/// The outcome of a read. Refreshes also share one that is under way or has failed, or a slow master would get
/// a request from every pod.
struct SourceRead {
    ended_at: Instant,
    outcome: Result<SourceValue, SourceError>,
    watch: Option<SourceWatch>,
}

/// Reads and caches ConfigMaps and Secrets.
pub(crate) struct SourceCache {
    client: Client,
    cached: Mutex<BTreeMap<SourceKey, Arc<OnceCell<SourceRead>>>>,
    last_values: Mutex<LastValues>,
    watch_slots: Arc<Semaphore>,
}

impl SourceCache {
    pub(crate) fn new(client: Client) -> Self {
        let watch_slots = Arc::new(Semaphore::new(MAX_WATCHES));
        Self { client, cached: Mutex::default(), last_values: Mutex::default(), watch_slots }
    }

    /// Reads an object for the pod with this UID.
    pub(super) async fn read(
        &self,
        uid: &str,
        key: &SourceKey,
        freshness: SourceFreshness,
    ) -> Result<SourceValue, SourceError> {
        let shared = self.shared_read(key.clone(), freshness);
        let read = shared.get_or_init(|| self.fetch(key, freshness)).await;
        read.watch.iter().for_each(SourceWatch::record_use);
        let value = read.outcome.clone()?;
        self.last_values().keep_for_pod(uid, key, &value);
        Ok(value)
    }

    /// The latest value of an object that this pod has read before.
    pub(super) fn last_value(&self, uid: &str, key: &SourceKey) -> Option<SourceValue> {
        self.last_values().get(uid, key)
    }

    /// Drops the values that only this pod has used.
    pub(crate) fn forget(&self, uid: &str) {
        self.last_values().forget(uid);
    }

    fn last_values(&self) -> MutexGuard<'_, LastValues> {
        self.last_values.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn fetch(&self, key: &SourceKey, freshness: SourceFreshness) -> SourceRead {
        let SourceKey { plural, namespace, name } = key;
        let found = self.client.find(("", *plural), namespace, name).await;
        // What a start reads may never be needed again.
        let watch = if freshness == SourceFreshness::Recent
            && let Ok(object) = &found
            && let Ok(slot) = self.watch_slots.clone().try_acquire_owned()
        {
            let version = object.as_ref().map(|object| object.resource_version().to_owned());
            Some(SourceWatch::start(self.client.clone(), key.clone(), version, slot))
        } else {
            None
        };
        let parse = |object: Option<Object>| object.map(|it| parse_entries(&it).map(Arc::new)).transpose();
        let value = found.map_err(SourceError::from).and_then(parse);
        let outcome = value.map(|value| self.last_values().update(key, value));
        SourceRead { ended_at: Instant::now(), outcome, watch }
    }

    fn shared_read(&self, key: SourceKey, freshness: SourceFreshness) -> Arc<OnceCell<SourceRead>> {
        let is_recent = |shared: &Arc<OnceCell<SourceRead>>| match shared.get() {
            Some(read) => {
                read.ended_at.elapsed() < MAX_CACHE_AGE
                    || read.watch.as_ref().is_some_and(SourceWatch::is_current)
            }
            None => Arc::strong_count(shared) > 1,
        };
        let mut cached = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        match cached.get(&key).filter(|shared| freshness == SourceFreshness::Recent && is_recent(shared)) {
            Some(shared) => shared.clone(),
            None => {
                // Expired entries are dropped, which bounds the cache.
                cached.retain(|_, shared| is_recent(shared));
                let shared = Arc::<OnceCell<SourceRead>>::default();
                cached.insert(key, shared.clone());
                shared
            }
        }
    }
}

/// The memory that a value takes.
pub(super) fn size_bytes(value: &SourceValue) -> usize {
    let entries = value.iter().flat_map(|entries| entries.iter());
    let entry_bytes: usize = entries.map(|(key, bytes)| key.len() + bytes.len() + ENTRY_OVERHEAD_BYTES).sum();
    SOURCE_OVERHEAD_BYTES + entry_bytes
}

fn parse_entries(object: &Object) -> Result<SourceEntries, SourceError> {
    let is_secret = object.kind() == secret::KIND.name;
    let binary = if is_secret { secret::DATA } else { config_map::BINARY_DATA }.get(object);
    let mut entries = SourceEntries::new();
    if !is_secret {
        entries
            .extend(config_map::DATA.get(object).map(|(key, text)| (key.to_owned(), text.to_owned().into())));
    }
    for key in binary.keys() {
        let unreadable =
            || format!("{} {:?}: the value of {key:?} is not base64", object.kind(), object.name());
        let bytes = binary.get(key).ok_or_else(|| SourceError::Unreadable(unreadable()))?;
        entries.insert(key.to_owned(), bytes.into());
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use xebec_client::fake::{FakeMaster, client_for};

    use super::*;

    #[tokio::test]
    async fn refreshes_share_a_read_and_a_start_has_its_own() {
        let master = FakeMaster::start().await;
        let cache = SourceCache::new(client_for(&[&master]));
        let key = SourceKey { plural: "configmaps", namespace: "default".to_owned(), name: "app".to_owned() };
        let refreshes = join_all((0..20).map(|_| cache.read("u1", &key, SourceFreshness::Recent))).await;
        assert!(refreshes.iter().all(Result::is_ok));
        assert_eq!(master.take_calls().len(), 1);
        assert_eq!(cache.read("u1", &key, SourceFreshness::Fresh).await, Ok(None));
        assert_eq!(master.take_calls().len(), 1);
    }
}
