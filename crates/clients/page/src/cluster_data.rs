//! What the views know of the cluster. Asking for something starts its watch or its poll, and returns what is there.
//!
//! All tabs share these, and each ends some time after the last view has asked for it.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;
use xebec_apimachinery::object::Object;
use xebec_client::{Cache, CacheSelection, ListState};
use xebec_ctl_core::error_hints::{format_api_error, format_error};
use xebec_ctl_core::{Session, without_managed_fields};
use xebec_kinds::resource::Resource;

/// How long a watch or a poll lasts after a view has last asked for it.
const IDLE_TIME: Duration = Duration::from_secs(120);
/// How long past its interval a polled value may go unused, and still be shown.
const OUTDATED_AFTER: Duration = Duration::from_secs(5);
/// After a slow poll, the next one waits this many times as long as it took, up to [`MAX_PAUSE`].
const PAUSE_FACTOR: u32 = 3;
const MAX_PAUSE: Duration = Duration::from_secs(10);

pub(super) type Loaded<T> = Result<T, Unavailable>;
pub(super) type Objects = Vec<Arc<Object>>;

/// Why a view cannot show a value.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Unavailable {
    Loading,
    /// It does not exist, or this user may not see it.
    Absent(String),
    Failed(String),
}

/// Names the objects of one kind in one namespace.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CollectionKey {
    kind: String,
    namespace: String,
}

impl CollectionKey {
    pub(super) fn new(kind: &Resource, namespace: &str) -> Self {
        Self { kind: kind.qualified_name(), namespace: namespace.to_owned() }
    }
}

struct WatchedKind {
    cache: Arc<Cache>,
    used_at: Instant,
    _signal: AbortOnDropHandle<()>,
}

struct PolledValue {
    value: Loaded<Arc<dyn Any + Send + Sync>>,
    used_at: Instant,
    /// When to fetch the value again. `None` while it is being fetched.
    due_at: Option<Instant>,
    /// No view has asked for the value lately, so it is hidden until it has been fetched again.
    is_outdated: bool,
}

pub(super) struct ClusterData {
    pub(super) session: Session,
    /// Signals that a view may look different now.
    pub(super) changed: watch::Sender<()>,
    watches: Mutex<BTreeMap<CollectionKey, WatchedKind>>,
    polls: Mutex<BTreeMap<String, PolledValue>>,
}

impl ClusterData {
    pub(super) fn start(session: Session) -> Arc<Self> {
        let data = Arc::new(Self {
            session,
            changed: watch::Sender::new(()),
            watches: Mutex::default(),
            polls: Mutex::default(),
        });
        let weak = Arc::downgrade(&data);
        tokio::spawn(async move {
            while let Some(data) = weak.upgrade() {
                data.drop_idle();
                drop(data);
                sleep(IDLE_TIME / 4).await;
            }
        });
        data
    }

    fn drop_idle(&self) {
        lock(&self.watches).retain(|_, watch| watch.used_at.elapsed() < IDLE_TIME);
        lock(&self.polls).retain(|_, poll| poll.used_at.elapsed() < IDLE_TIME);
    }

    /// The objects of a kind in a namespace, or in all for `""`.
    pub(super) fn objects(&self, kind: &Resource, namespace: &str) -> Loaded<Objects> {
        let mut watches = lock(&self.watches);
        let key = |namespace: &str| CollectionKey::new(kind, namespace);
        // A watch of all namespaces also serves each single one.
        let is_covered = watches.get(&key("")).is_some_and(|all| all.cache.is_synced());
        let watched = if is_covered { "" } else { namespace };
        let watch = watches.entry(key(watched)).or_insert_with(|| self.watch(kind, watched));
        watch.used_at = Instant::now();
        if watch.cache.is_synced() {
            return Ok(watch
                .cache
                .list()
                .into_iter()
                .filter(|it| watched == namespace || it.namespace() == namespace)
                .collect());
        }
        match &*watch.cache.list_state().borrow() {
            ListState::Failed(error) => Err(Unavailable::Failed(format_api_error(error))),
            _ => Err(Unavailable::Loading),
        }
    }

    fn watch(&self, kind: &Resource, namespace: &str) -> WatchedKind {
        let selection = CacheSelection { namespace: namespace.to_owned(), ..CacheSelection::all(kind) };
        let extract: fn(Object) -> Object = match kind.built_in_kind() {
            Some("Secret") => |secret| xebec_why::without_unread_values(without_managed_fields(secret)),
            _ => without_managed_fields,
        };
        let (cache, mut changes) = Cache::start_with(self.session.client.clone(), selection, extract);
        let changed = self.changed.clone();
        let mut list_state = cache.list_state();
        let signal = tokio::spawn(async move {
            loop {
                tokio::select! {
                    _ = changes.recv() => {}
                    listed = list_state.changed() => if listed.is_err() { return },
                }
                changed.send_replace(());
            }
        });
        WatchedKind { cache, used_at: Instant::now(), _signal: AbortOnDropHandle::new(signal) }
    }

    /// Returns the last result of `fetch`, and starts it again if that is older than `interval`. `fetch` gets the
    /// previous result. Polls with the same type and `key` are one.
    pub(super) fn poll<T: Any + Send + Sync, F>(
        self: &Arc<Self>,
        key: &str,
        interval: Duration,
        fetch: impl FnOnce(Session, Option<Arc<T>>) -> F,
    ) -> Loaded<Arc<T>>
    where
        F: Future<Output = anyhow::Result<T>> + Send + 'static,
    {
        let mut polls = lock(&self.polls);
        let key = format!("{} {key}", std::any::type_name::<T>());
        let now = Instant::now();
        let poll = polls.entry(key.clone()).or_insert(PolledValue {
            value: Err(Unavailable::Loading),
            used_at: now,
            due_at: Some(now),
            is_outdated: false,
        });
        poll.is_outdated |= now - poll.used_at > interval + OUTDATED_AFTER;
        poll.used_at = now;
        let value = poll.value.clone().map(|value| value.downcast().expect("the key names the type"));
        if poll.due_at.take_if(|due_at| *due_at <= now).is_some() {
            let data = self.clone();
            let fetched = tokio::spawn(fetch(self.session.clone(), value.clone().ok()));
            tokio::spawn(async move {
                let outcome = fetched.await.unwrap_or_else(|panic| Err(panic.into()));
                if let Some(poll) = lock(&data.polls).get_mut(&key) {
                    let interval = if outcome.is_ok() { interval } else { interval.min(MAX_PAUSE) };
                    poll.due_at =
                        Some(Instant::now() + interval.max(MAX_PAUSE.min(now.elapsed() * PAUSE_FACTOR)));
                    poll.is_outdated = false;
                    poll.value = outcome
                        .map(|it| Arc::new(it) as _)
                        .map_err(|error| Unavailable::Failed(format_error(&error)));
                }
                data.changed.send_replace(());
            });
        }
        if poll.is_outdated { Err(Unavailable::Loading) } else { value }
    }

    /// Makes every poll due, so that the user sees a write of their own.
    pub(super) fn refresh(&self) {
        lock(&self.polls)
            .values_mut()
            .flat_map(|poll| &mut poll.due_at)
            .for_each(|due_at| *due_at = Instant::now());
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
