//! Reads ConfigMaps and Secrets for pods. A node may only get them one at a time, not watch them. Refreshes
//! of running pods share a short-lived cache.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Secret};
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

/// Reads ConfigMaps and Secrets, and caches them briefly.
pub(crate) struct SourceCache {
    client: Client,
    cached: Mutex<BTreeMap<SourceKey, (Instant, Option<SourceEntries>)>>,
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
        let key = (plural, namespace.to_owned(), name.to_owned());
        let cached = if freshness == SourceFreshness::Recent { self.get_recent(&key) } else { None };
        let found = match cached {
            Some(found) => found,
            None => {
                let resource = resource_table::find("", plural).expect("a built-in kind");
                let found =
                    self.client.find(resource, namespace, name).await.map_err(|error| error.message)?;
                let found = found.map(|object| parse_entries(&object)).transpose()?;
                self.insert(key, found.clone());
                found
            }
        };
        match found {
            Some(found) => Ok(found),
            None if optional => Ok(SourceEntries::new()),
            None => Err(format!("{} {name:?} not found", plural.trim_end_matches('s'))),
        }
    }

    fn get_recent(&self, key: &SourceKey) -> Option<Option<SourceEntries>> {
        let cached = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        cached.get(key).filter(|(at, _)| at.elapsed() < MAX_CACHE_AGE).map(|(_, entries)| entries.clone())
    }

    fn insert(&self, key: SourceKey, entries: Option<SourceEntries>) {
        let mut cached = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        // Expired entries are dropped, which bounds the cache.
        cached.retain(|_, (at, _)| at.elapsed() < MAX_CACHE_AGE);
        cached.insert(key, (Instant::now(), entries));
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
