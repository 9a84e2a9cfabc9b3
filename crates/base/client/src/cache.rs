//! An in-memory copy of a collection, kept up to date by list and watch.
//!
//! After an interruption the watch resumes at the last revision, with any master, so that no event
//! is lost or repeated. If that revision was compacted, the cache lists again. The content may be
//! older than the store, but is always one consistent state.

mod group;
mod list_watch;
mod saved_copy;

use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use tokio::sync::{broadcast, watch};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;

use crate::client::Client;
use crate::verbs::read::ListParams;
use crate::verbs::watch::{WatchParams, WatchStream};
pub use group::CacheGroup;
use list_watch::{CacheEntry, CachedObjects, WatchAction, WatchMachine, WatchResult};
use xebec_model::ResourceName;
use xebec_model::field::{Field, Json};

/// How many changes a subscriber may lag behind before it has to read the whole list again.
const CHANGE_CAPACITY: usize = 1024;
/// How long a watch may be silent before it is reopened at the next master. Masters send a bookmark
/// every ten seconds, and end the watch when they lose their peers. This timeout covers a master
/// that does neither.
const WATCH_IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Which objects to cache.
#[derive(Clone, Debug)]
pub struct CacheSelection {
    /// The resource.
    pub resource: ResourceName,
    /// The namespace, or `""` for all.
    pub namespace: String,
    /// A label selector, or `""` for all.
    pub label_selector: String,
    /// A field selector, or `""` for all.
    pub field_selector: String,
    /// Paths such as `spec.ports`. If there are any, the master may leave out other fields.
    pub fields: Vec<String>,
}

impl CacheSelection {
    /// The whole collection, in all namespaces.
    pub fn all(resource: impl Into<ResourceName>) -> Self {
        Self {
            resource: resource.into(),
            namespace: Default::default(),
            label_selector: Default::default(),
            field_selector: Default::default(),
            fields: Default::default(),
        }
    }

    /// Asks only for these fields.
    #[must_use]
    pub fn with_fields(self, fields: &[Field<Object, Json>]) -> Self {
        Self { fields: fields.iter().map(ToString::to_string).collect(), ..self }
    }
}

/// A change of the cache.
#[derive(Debug, PartialEq)]
pub enum Change<T = Object> {
    /// The object was created or changed.
    Applied(Arc<T>),
    /// The object was deleted. This is its last state.
    Deleted(Arc<T>),
}

impl<T> Clone for Change<T> {
    fn clone(&self) -> Self {
        match self {
            Self::Applied(object) => Self::Applied(Arc::clone(object)),
            Self::Deleted(object) => Self::Deleted(Arc::clone(object)),
        }
    }
}

/// The outcome of a cache's latest list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListState {
    /// The first list has not ended.
    Pending,
    /// The list is complete, and the watch continues from it.
    Listed,
    /// The cache is empty or out of date, and lists again.
    Failed(ApiError),
}

/// The cached collection: whole objects, or an extract of each. Dropping it stops its task;
/// [`Cache::stop`] also waits for that.
pub struct Cache<T = Object> {
    objects: Arc<RwLock<CachedObjects<T>>>,
    changes: broadcast::Sender<Change<T>>,
    list_state: watch::Receiver<ListState>,
    task: Arc<CacheTask>,
}

impl Cache {
    /// Starts a cache. The receiver gets every change, beginning with the first list.
    #[must_use]
    pub fn start(client: Client, selection: CacheSelection) -> (Arc<Self>, broadcast::Receiver<Change>) {
        Self::start_with(client, selection, |object| object)
    }
}

impl<T: PartialEq + Send + Sync + 'static> Cache<T> {
    /// Starts a cache that stores only what `extract` returns for each object. Updates that do not
    /// change the extract are not reported.
    #[must_use]
    pub fn start_with(
        client: Client,
        selection: CacheSelection,
        extract: fn(Object) -> T,
    ) -> (Arc<Self>, broadcast::Receiver<Change<T>>) {
        Self::spawn(client, selection, extract, Vec::new())
    }

    fn spawn(
        client: Client,
        selection: CacheSelection,
        extract: fn(Object) -> T,
        signals: Vec<watch::Sender<()>>,
    ) -> (Arc<Self>, broadcast::Receiver<Change<T>>) {
        let (changes, receiver) = broadcast::channel(CHANGE_CAPACITY);
        let synced = watch::Sender::new(false);
        let (list_state_sender, list_state) = watch::channel(ListState::Pending);
        let objects = Arc::new(RwLock::new(CachedObjects::new()));
        let cancel = CancellationToken::new();
        let driver = CacheDriver {
            client,
            selection,
            extract,
            objects: Arc::clone(&objects),
            changes: changes.clone(),
            synced: synced.clone(),
            list_state: list_state_sender,
            signals,
            stream: None,
        };
        let token = cancel.clone();
        let handle = tokio::spawn(async move {
            let _ended = token.drop_guard_ref();
            let _ = token.run_until_cancelled(driver.run()).await;
        });
        let task = Arc::new(CacheTask { synced, cancel, handle: Some(handle).into() });
        (Arc::new(Self { objects, changes, list_state, task }), receiver)
    }

    /// Finds an object by namespace (`""` for cluster scope) and name.
    #[must_use]
    pub fn get(&self, namespace: &str, name: &str) -> Option<Arc<T>> {
        let key = (namespace.to_owned(), name.to_owned());
        let objects = self.objects.read().unwrap_or_else(PoisonError::into_inner);
        objects.get(&key).map(|cached| Arc::clone(&cached.object))
    }

    /// All objects, sorted by namespace and name.
    #[must_use]
    pub fn list(&self) -> Vec<Arc<T>> {
        let objects = self.objects.read().unwrap_or_else(PoisonError::into_inner);
        objects.values().map(|cached| Arc::clone(&cached.object)).collect()
    }

    /// Whether it has no objects.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.objects.read().unwrap_or_else(PoisonError::into_inner).is_empty()
    }

    /// Subscribes to changes. A receiver that lags by more than a thousand gets `Lagged`, and must
    /// read [`Cache::list`] again.
    #[must_use]
    pub fn changes(&self) -> broadcast::Receiver<Change<T>> {
        self.changes.subscribe()
    }

    /// Whether the first list is complete.
    #[must_use]
    pub fn is_synced(&self) -> bool {
        *self.task.synced.borrow()
    }

    /// Waits for the first list. Returns `false` if the cache is stopped first.
    pub async fn synced(&self) -> bool {
        self.task.synced().await
    }

    /// Follows the outcome of the lists, so that the owner can tell why the cache is not current.
    #[must_use]
    pub fn list_state(&self) -> watch::Receiver<ListState> {
        self.list_state.clone()
    }

    /// Stops the task and waits for it. The content stays readable.
    pub async fn stop(&self) {
        self.task.stop().await;
    }
}

/// The task that updates a cache. It is canceled on drop.
struct CacheTask {
    synced: watch::Sender<bool>,
    /// Also fires when the task ends.
    cancel: CancellationToken,
    handle: Mutex<Option<JoinHandle<()>>>,
}

impl CacheTask {
    async fn synced(&self) -> bool {
        let mut synced = self.synced.subscribe();
        self.cancel.run_until_cancelled(synced.wait_for(|synced| *synced)).await;
        *self.synced.borrow()
    }

    async fn stop(&self) {
        self.cancel.cancel();
        let handle = self.handle.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(handle) = handle {
            // A panic was already reported by the task.
            let _ = handle.await;
        }
    }
}

impl Drop for CacheTask {
    fn drop(&mut self) {
        self.cancel.cancel();
    }
}

struct CacheDriver<T> {
    client: Client,
    selection: CacheSelection,
    extract: fn(Object) -> T,
    objects: Arc<RwLock<CachedObjects<T>>>,
    changes: broadcast::Sender<Change<T>>,
    synced: watch::Sender<bool>,
    list_state: watch::Sender<ListState>,
    /// Notify the [`CacheGroup`] and the saved copy of each change.
    signals: Vec<watch::Sender<()>>,
    stream: Option<WatchStream>,
}

impl<T: PartialEq + Send + Sync + 'static> CacheDriver<T> {
    async fn run(mut self) {
        let mut machine = WatchMachine::new(self.extract);
        loop {
            let (wait, action) = machine.action();
            if !wait.is_zero() {
                sleep(wait).await;
            }
            let input = self.execute(action).await;
            self.log(&input);
            if let WatchResult::Listed(Err(error)) = &input {
                self.list_state.send_replace(ListState::Failed(error.clone()));
            }
            let listed = matches!(input, WatchResult::Listed(Ok(_)));
            let mut objects = self.objects.write().unwrap_or_else(PoisonError::into_inner);
            for change in machine.step(&mut objects, input) {
                // An error means that there are no subscribers.
                let _ = self.changes.send(change);
                self.signals.iter().for_each(|signal| signal.send_replace(()));
            }
            // Under the lock, so that a saved copy never replaces a list.
            if listed {
                self.synced.send_replace(true);
                self.list_state.send_replace(ListState::Listed);
            }
        }
    }

    async fn execute(&mut self, action: WatchAction) -> WatchResult<T> {
        match action {
            WatchAction::List => WatchResult::Listed(self.list().await),
            WatchAction::Open { revision } => match self.open(revision).await {
                Ok(stream) => {
                    self.stream = Some(stream);
                    WatchResult::Opened(Ok(()))
                }
                Err(error) => WatchResult::Opened(Err(error)),
            },
            WatchAction::Receive => self.receive().await,
        }
    }

    async fn list(&self) -> Result<crate::ObjectList<CacheEntry<T>>, ApiError> {
        let CacheSelection { resource, namespace, label_selector, field_selector, fields } = &self.selection;
        let params = ListParams {
            label_selector: label_selector.clone(),
            field_selector: field_selector.clone(),
            fields: fields.clone(),
        };
        let extract = self.extract;
        let to_entry = |object| list_watch::cache_entry(object, extract);
        self.client.list_with(resource, namespace, &params, to_entry).await
    }

    async fn open(&self, revision: String) -> Result<WatchStream, ApiError> {
        let CacheSelection { resource, namespace, label_selector, field_selector, fields } = &self.selection;
        let params = WatchParams {
            label_selector: label_selector.clone(),
            field_selector: field_selector.clone(),
            fields: fields.clone(),
            resource_version: revision,
            timeout_seconds: 0,
        };
        self.client.watch(resource, namespace, &params).await
    }

    async fn receive(&mut self) -> WatchResult<T> {
        let Some(stream) = self.stream.as_mut() else {
            return WatchResult::Ended(None);
        };
        let input = match timeout(WATCH_IDLE_TIMEOUT, stream.next()).await {
            Ok(Ok(Some((event, revision)))) => return WatchResult::Received(event, revision),
            Ok(Ok(None)) => WatchResult::Ended(None),
            Ok(Err(error)) => WatchResult::Ended(Some(error)),
            Err(_) => {
                stream.abandon_master();
                WatchResult::Ended(None)
            }
        };
        self.stream = None;
        input
    }

    fn log(&self, input: &WatchResult<T>) {
        let resource = &self.selection.resource.plural;
        match input {
            WatchResult::Listed(Err(error)) => tracing::warn!(%resource, %error, "list failed; retrying"),
            WatchResult::Opened(Err(error)) => {
                tracing::warn!(%resource, %error, "watch failed; retrying")
            }
            WatchResult::Ended(Some(error)) => tracing::debug!(%resource, %error, "watch ended"),
            WatchResult::Ended(None) => tracing::trace!(%resource, "watch ended"),
            _ => {}
        }
    }
}
