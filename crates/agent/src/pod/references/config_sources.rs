//! Reads ConfigMaps and Secrets for pods. A node may only get them one at a time, not watch them. Refreshes
//! of running pods share a short-lived cache.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use tokio::sync::OnceCell;
use tokio::time::Instant;
use xebec_api::object::Object;
use xebec_client::Client;
use xebec_kinds::resource_table;

/// The entries of a ConfigMap or a Secret.
pub(crate) type SourceEntries = BTreeMap<String, Vec<u8>>;

/// How recent the data must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SourceFreshness {
    /// Read from the API now, for a container that starts.
    Fresh,
    /// May come from the cache, for a container that runs.
    Recent,
}

/// How long an entry is cached.
const MAX_CACHE_AGE: Duration = Duration::from_secs(4);

/// A reference to a ConfigMap or a Secret.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SourceRef<'a> {
    pub(crate) plural: &'static str,
    pub(crate) namespace: &'a str,
    pub(crate) name: &'a str,
    pub(crate) optional: bool,
}

type SourceKey = (&'static str, String, String);

/// The outcome of a read. Refreshes also share one that is under way or has failed, or a slow master would get
/// a request from every pod.
struct SourceRead {
    ended_at: Instant,
    outcome: Result<Option<SourceEntries>, String>,
}

/// Reads ConfigMaps and Secrets, and caches them briefly.
pub(crate) struct SourceCache {
    client: Client,
    cached: Mutex<BTreeMap<SourceKey, Arc<OnceCell<SourceRead>>>>,
}

impl SourceCache {
    pub(crate) fn new(client: Client) -> Self {
        Self { client, cached: Mutex::default() }
    }

    /// Returns the entries; none for an optional object that does not exist.
    ///
    /// # Errors
    /// The object does not exist, or cannot be read.
    pub(crate) async fn entries(
        &self,
        reference: SourceRef<'_>,
        freshness: SourceFreshness,
    ) -> Result<SourceEntries, String> {
        let SourceRef { plural, namespace, name, optional } = reference;
        let shared = self.shared_read((plural, namespace.to_owned(), name.to_owned()), freshness);
        let read = || async {
            let resource = resource_table::find("", plural).expect("a built-in kind");
            let found = self.client.find(resource, namespace, name).await.map_err(|error| error.message);
            let outcome = found.and_then(|found| found.as_ref().map(parse_entries).transpose());
            SourceRead { ended_at: Instant::now(), outcome }
        };
        match shared.get_or_init(read).await.outcome.clone()? {
            Some(found) => Ok(found),
            None if optional => Ok(SourceEntries::new()),
            None => Err(format!("{} {name:?} not found", plural.trim_end_matches('s'))),
        }
    }

    fn shared_read(&self, key: SourceKey, freshness: SourceFreshness) -> Arc<OnceCell<SourceRead>> {
        let is_recent = |shared: &Arc<OnceCell<SourceRead>>| match shared.get() {
            Some(read) => read.ended_at.elapsed() < MAX_CACHE_AGE,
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

fn parse_entries(object: &Object) -> Result<SourceEntries, String> {
    let unreadable = |error| format!("{} {:?}: {error}", object.kind(), object.name());
    if object.kind() == "Secret" {
        let secret: Secret = object.typed().map_err(unreadable)?;
        return Ok(secret.data.into_iter().flatten().map(|(key, value)| (key, value.0)).collect());
    }
    let map: ConfigMap = object.typed().map_err(unreadable)?;
    let text = map.data.into_iter().flatten().map(|(key, value)| (key, value.into_bytes()));
    Ok(text.chain(map.binary_data.into_iter().flatten().map(|(key, value)| (key, value.0))).collect())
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
        let source = SourceRef { plural: "configmaps", namespace: "default", name: "app", optional: true };
        let refreshes = join_all((0..20).map(|_| cache.entries(source, SourceFreshness::Recent))).await;
        assert!(refreshes.iter().all(Result::is_ok));
        assert_eq!(master.take_calls().len(), 1);
        cache.entries(source, SourceFreshness::Fresh).await.expect("the source is optional");
        assert_eq!(master.take_calls().len(), 1);
    }
}
