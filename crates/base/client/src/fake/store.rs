//! The store of a fake master: objects, a revision counter, and the events since the last
//! compaction.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_kinds::resource_table;
use xebec_rpc::v1::watch_event::Type;

/// Storage name, namespace, name.
pub(crate) type ObjectKey = (String, String, String);

/// A change, as a watch reports it.
#[derive(Clone)]
pub(crate) struct LoggedEvent {
    pub(crate) revision: u64,
    pub(crate) resource: String,
    pub(crate) kind: Type,
    pub(crate) object: Object,
}

#[derive(Default)]
struct StoreState {
    objects: BTreeMap<ObjectKey, Object>,
    log: Vec<LoggedEvent>,
    revision: u64,
    compacted_revision: u64,
    uids: u64,
}

/// Objects and their history.
#[derive(Default)]
pub struct Store {
    state: Mutex<StoreState>,
    revisions: watch::Sender<u64>,
}

impl Store {
    fn lock(&self) -> MutexGuard<'_, StoreState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn revisions(&self) -> watch::Receiver<u64> {
        self.revisions.subscribe()
    }

    pub(crate) fn revision(&self) -> u64 {
        self.lock().revision
    }

    /// Creates or replaces an object. Returns it with its uid and version.
    ///
    /// # Panics
    /// The object's kind is not in the resource table.
    pub fn put(&self, object: Object) -> Object {
        let row = resource_table::by_kind(object.api_version(), object.kind())
            .expect("the kind is in the resource table");
        self.put_at(row.storage_name(), object)
    }

    pub(crate) fn put_at(&self, resource: &str, mut object: Object) -> Object {
        let mut state = self.lock();
        let key = (resource.to_owned(), object.namespace().to_owned(), object.name().to_owned());
        state.revision += 1;
        let kind = match state.objects.get(&key) {
            Some(old) => {
                object.set(&["metadata", "uid"], old.uid());
                Type::Modified
            }
            None => {
                state.uids += 1;
                object.set(&["metadata", "uid"], format!("uid-{}", state.uids));
                Type::Added
            }
        };
        object.set(&["metadata", "resourceVersion"], state.revision.to_string());
        state.objects.insert(key, object.clone());
        self.log(state, resource, kind, object)
    }

    /// Deletes an object.
    #[must_use]
    pub fn remove(&self, resource: &str, namespace: &str, name: &str) -> Option<Object> {
        let mut state = self.lock();
        let key = (resource.to_owned(), namespace.to_owned(), name.to_owned());
        let mut object = state.objects.remove(&key)?;
        state.revision += 1;
        object.set(&["metadata", "resourceVersion"], state.revision.to_string());
        Some(self.log(state, resource, Type::Deleted, object))
    }

    fn log(
        &self,
        mut state: MutexGuard<'_, StoreState>,
        resource: &str,
        kind: Type,
        object: Object,
    ) -> Object {
        let revision = state.revision;
        state.log.push(LoggedEvent { revision, resource: resource.to_owned(), kind, object: object.clone() });
        drop(state);
        self.revisions.send_replace(revision);
        object
    }

    /// Finds an object by its storage name (`apps/deployments`), namespace and name.
    #[must_use]
    pub fn get(&self, resource: &str, namespace: &str, name: &str) -> Option<Object> {
        let key = (resource.to_owned(), namespace.to_owned(), name.to_owned());
        self.lock().objects.get(&key).cloned()
    }

    /// Lists a collection. The namespace `""` means all.
    #[must_use]
    pub fn list(&self, resource: &str, namespace: &str) -> Vec<Object> {
        let state = self.lock();
        let all = state
            .objects
            .iter()
            .filter(|((r, n, _), _)| r == resource && (namespace.is_empty() || n == namespace));
        all.map(|(_, object)| object.clone()).collect()
    }

    /// Discards all events so far. Watches from older revisions get `Expired`.
    pub fn compact(&self) {
        let mut state = self.lock();
        state.compacted_revision = state.revision;
        state.log.clear();
    }

    /// The events after a revision.
    pub(crate) fn since(&self, revision: u64) -> Result<Vec<LoggedEvent>, ApiError> {
        let state = self.lock();
        if revision < state.compacted_revision {
            return Err(ApiError::new(Reason::Expired, format!("too old resource version: {revision}")));
        }
        Ok(state.log.iter().filter(|logged| logged.revision > revision).cloned().collect())
    }
}
