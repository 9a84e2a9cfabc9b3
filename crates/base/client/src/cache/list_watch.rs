//! The list-and-watch state machine. It has no clock and no I/O.
//!
//! [`WatchMachine::action`] tells what to do next, and [`WatchMachine::step`] takes the result and
//! returns the changes. When a watch ends, the machine reopens it at the last revision. It lists
//! again only if that revision has expired.
//!
//! ```text
//!            listed               opened
//!  Listing ─────────► Opening ─────────────► Following ──┐ event: revision moves on
//!     ▲ ▲──┐ failed    ▲ ▲──┐ failed          │  │  ▲─────┘
//!     │ └──┘ wait      │ └──┘ wait            │  │
//!     │                └── ended, silent ─────┘  │
//!     └─────────────── Expired ──────────────────┘  (from Opening too)
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use xebec_apimachinery::backoff::Backoff;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;

use crate::cache::Change;
use crate::verbs::read::ObjectList;
use crate::verbs::watch::Event;

const FIRST_WAIT: Duration = Duration::from_millis(50);
const MAX_WAIT: Duration = Duration::from_secs(2);

/// Namespace and name.
pub(crate) type ObjectKey = (String, String);
pub(crate) type CachedObjects<T> = BTreeMap<ObjectKey, CachedObject<T>>;
/// An object of a list, with its key.
pub(crate) type CacheEntry<T> = (ObjectKey, CachedObject<T>);

/// The cached extract of an object, with the uid that identifies it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct CachedObject<T> {
    pub(crate) object: Arc<T>,
    uid: Box<str>,
}

impl<T> Clone for CachedObject<T> {
    fn clone(&self) -> Self {
        Self { object: Arc::clone(&self.object), uid: self.uid.clone() }
    }
}

/// Extracts what is cached of an object.
pub(crate) fn cache_entry<T>(object: Object, extract: fn(Object) -> T) -> CacheEntry<T> {
    let key = key(&object);
    let uid = object.uid().into();
    (key, CachedObject { object: Arc::new(extract(object)), uid })
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum WatchState {
    Listing,
    Opening { revision: String },
    Following { revision: String },
}

/// The result of an action.
#[derive(Debug)]
pub(crate) enum WatchResult<T> {
    Listed(Result<ObjectList<CacheEntry<T>>, ApiError>),
    Opened(Result<(), ApiError>),
    Received(Event, String),
    /// The stream was closed, failed with this error, or was silent for too long.
    Ended(Option<ApiError>),
}

/// What to do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WatchAction {
    List,
    Open { revision: String },
    Receive,
}

pub(crate) struct WatchMachine<T> {
    extract: fn(Object) -> T,
    state: WatchState,
    backoff: Backoff,
    wait: Duration,
}

impl<T: PartialEq> WatchMachine<T> {
    pub(crate) fn new(extract: fn(Object) -> T) -> Self {
        let backoff = Backoff::new(FIRST_WAIT, MAX_WAIT);
        Self { extract, state: WatchState::Listing, backoff, wait: Duration::ZERO }
    }

    /// The next action, and how long to wait before it.
    pub(crate) fn action(&self) -> (Duration, WatchAction) {
        let action = match &self.state {
            WatchState::Listing => WatchAction::List,
            WatchState::Opening { revision } => WatchAction::Open { revision: revision.clone() },
            WatchState::Following { .. } => WatchAction::Receive,
        };
        (self.wait, action)
    }

    /// Processes a result: updates `objects` and returns the changes in order.
    pub(crate) fn step(&mut self, objects: &mut CachedObjects<T>, input: WatchResult<T>) -> Vec<Change<T>> {
        self.wait = Duration::ZERO;
        match input {
            WatchResult::Listed(Ok(list)) => {
                self.state = WatchState::Opening { revision: list.resource_version };
                replace(objects, list.items)
            }
            WatchResult::Opened(Ok(())) => {
                let revision = self.revision();
                self.state = WatchState::Following { revision };
                Vec::new()
            }
            WatchResult::Received(event, revision) => {
                self.backoff.reset();
                self.state = WatchState::Following { revision };
                apply(objects, event, self.extract).into_iter().collect()
            }
            WatchResult::Listed(Err(error)) | WatchResult::Opened(Err(error)) => self.retry(Some(&error)),
            WatchResult::Ended(error) => self.retry(error.as_ref()),
        }
    }

    fn retry(&mut self, error: Option<&ApiError>) -> Vec<Change<T>> {
        self.wait = self.backoff.next_wait();
        let expired = error.is_some_and(|error| error.reason == Reason::Expired);
        self.state = match &self.state {
            WatchState::Opening { .. } | WatchState::Following { .. } if !expired => {
                WatchState::Opening { revision: self.revision() }
            }
            _ => WatchState::Listing,
        };
        Vec::new()
    }

    fn revision(&self) -> String {
        match &self.state {
            WatchState::Listing => String::new(),
            WatchState::Opening { revision } | WatchState::Following { revision } => revision.clone(),
        }
    }
}

fn key(object: &Object) -> ObjectKey {
    (object.namespace().to_owned(), object.name().to_owned())
}

fn apply<T: PartialEq>(
    objects: &mut CachedObjects<T>,
    event: Event,
    extract: fn(Object) -> T,
) -> Option<Change<T>> {
    match event {
        Event::Added(object) | Event::Modified(object) => {
            let (key, cached) = cache_entry(object, extract);
            let object = Arc::clone(&cached.object);
            let before = objects.insert(key, cached);
            let is_unchanged = before.is_some_and(|before| before.object == object);
            (!is_unchanged).then_some(Change::Applied(object))
        }
        Event::Deleted(object) => {
            let (key, cached) = cache_entry(object, extract);
            objects.remove(&key);
            Some(Change::Deleted(cached.object))
        }
        Event::Bookmark => None,
    }
}

/// Replaces the content by a new list. Returns the changes that the watch would have reported.
fn replace<T: PartialEq>(objects: &mut CachedObjects<T>, items: Vec<CacheEntry<T>>) -> Vec<Change<T>> {
    let old = std::mem::replace(objects, items.into_iter().collect());
    let mut changes = Vec::new();
    for (key, cached) in &old {
        if objects.get(key).is_none_or(|new| new.uid != cached.uid) {
            changes.push(Change::Deleted(Arc::clone(&cached.object)));
        }
    }
    for (key, cached) in objects.iter() {
        if old.get(key).is_none_or(|old| old.uid != cached.uid || old.object != cached.object) {
            changes.push(Change::Applied(Arc::clone(&cached.object)));
        }
    }
    changes
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    fn pod(name: &str, revision: u64) -> Object {
        let value = json!({"metadata": {"name": name, "namespace": "a", "uid": name,
            "resourceVersion": revision.to_string()}});
        Object::from_json(value.to_string().as_bytes()).expect("an object")
    }

    fn listed(revision: &str, items: Vec<Object>) -> WatchResult<Object> {
        let resource_version = revision.to_owned();
        let items = items.into_iter().map(|object| super::cache_entry(object, identity)).collect();
        WatchResult::Listed(Ok(ObjectList {
            items,
            resource_version,
            kind: Default::default(),
            api_version: Default::default(),
        }))
    }

    fn identity(object: Object) -> Object {
        object
    }

    fn error(reason: Reason) -> ApiError {
        ApiError::new(reason, "test error")
    }

    fn open(revision: &str) -> WatchAction {
        WatchAction::Open { revision: revision.into() }
    }

    struct TestCache(WatchMachine<Object>, CachedObjects<Object>);

    impl TestCache {
        fn step(&mut self, input: WatchResult<Object>) -> (Vec<String>, u64, WatchAction) {
            let changes = self.0.step(&mut self.1, input);
            let (wait, action) = self.0.action();
            let descriptions = changes.iter().map(|change| match change {
                Change::Applied(o) => format!("+{}@{}", o.name(), o.resource_version()),
                Change::Deleted(o) => format!("-{}", o.name()),
            });
            (descriptions.collect(), u64::try_from(wait.as_millis()).expect("the value fits"), action)
        }
    }

    fn no_changes() -> Vec<String> {
        Vec::new()
    }

    #[test]
    fn it_lists_then_watches_and_resumes_at_its_revision() {
        let mut cache = TestCache(WatchMachine::new(identity), CachedObjects::new());
        assert_eq!(cache.0.action(), (Duration::ZERO, WatchAction::List));
        let step = cache.step(listed("5", vec![pod("x", 3), pod("y", 5)]));
        assert_eq!(step, (vec!["+x@3".into(), "+y@5".into()], 0, open("5")));
        assert_eq!(cache.step(WatchResult::Opened(Ok(()))), (no_changes(), 0, WatchAction::Receive));
        let step = cache.step(WatchResult::Received(Event::Modified(pod("x", 7)), "7".into()));
        assert_eq!(step, (vec!["+x@7".into()], 0, WatchAction::Receive));
        let step = cache.step(WatchResult::Received(Event::Bookmark, "9".into()));
        assert_eq!(step, (no_changes(), 0, WatchAction::Receive));
        assert_eq!(cache.step(WatchResult::Ended(None)), (no_changes(), 50, open("9")));
        let unavailable = WatchResult::Opened(Err(error(Reason::ServiceUnavailable)));
        assert_eq!(cache.step(unavailable), (no_changes(), 100, open("9")));
    }

    #[test]
    fn an_expired_watch_lists_again_and_reports_the_difference() {
        let mut cache = TestCache(WatchMachine::new(identity), CachedObjects::new());
        cache.step(listed("5", vec![pod("gone", 1), pod("same", 2), pod("new", 3)]));
        let expired = WatchResult::Opened(Err(error(Reason::Expired)));
        assert_eq!(cache.step(expired), (no_changes(), 50, WatchAction::List));
        let mut recreated = pod("new", 8);
        recreated.set(&["metadata", "uid"], "another");
        let step = cache.step(listed("9", vec![pod("same", 2), recreated, pod("more", 9)]));
        let changes = ["-gone", "-new", "+more@9", "+new@8"].map(String::from).to_vec();
        assert_eq!(step, (changes, 0, open("9")));
        assert_eq!(cache.1.len(), 3);
    }

    #[test]
    fn only_changes_of_the_extract_are_reported() {
        let mut machine = WatchMachine::new(|object| object.uid().to_owned());
        let mut objects = CachedObjects::new();
        let mut changes_at = |revision| {
            let event = Event::Modified(pod("x", revision));
            let changes = machine.step(&mut objects, WatchResult::Received(event, revision.to_string()));
            changes.into_iter().map(|change| format!("{change:?}")).collect::<String>()
        };
        assert_eq!(changes_at(1), "Applied(\"x\")");
        assert_eq!(changes_at(2), "", "the version changed, but the extract did not");
    }

    #[test]
    fn failed_lists_wait_longer_each_time() {
        let mut cache = TestCache(WatchMachine::new(identity), CachedObjects::new());
        let waits: Vec<u64> =
            (0..8).map(|_| cache.step(WatchResult::Listed(Err(error(Reason::Timeout)))).1).collect();
        assert_eq!(waits, [50, 100, 200, 400, 800, 1600, 2000, 2000]);
    }
}
