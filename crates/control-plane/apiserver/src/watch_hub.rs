//! Hands the events of the state to the watchers of this master.
//!
//! ```text
//!  applied state ─► dispatcher ─┬─► event history ◄── reads a batch ── watcher ─► shared results
//!                               └─► subscribers ─── wakes if concerned ──▲
//! ```
//!
//! One task reads each event once. A watcher has a position or a few revisions, and no queue of events, so a
//! slow one costs no memory. While no event concerns a watcher, it keeps no position at all, so it neither
//! runs nor expires.

mod event_history;
pub(crate) mod shared_results;
mod subscribers;
mod unread_events;
mod wakeups;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;
use xebec_kinds::custom::DEFINITIONS;
use xebec_state::{Compacted, Event, State};

use self::event_history::EventHistory;
use self::shared_results::ResultRegistry;
use self::subscribers::{SubscriberId, Subscribers};
use self::unread_events::UnreadEvents;
use crate::Store;
use crate::authorizer::named_certificates::NAMING_RESOURCES;
use crate::selection::object_filter::ObjectFilter;
use crate::selection::take_batch;

/// How often old events are dropped.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(10);

/// What the watches of a master share.
pub(crate) struct WatchHub {
    feed: SharedFeed,
    pub(crate) results: ResultRegistry,
    _dispatcher: AbortOnDropHandle<()>,
}

impl WatchHub {
    /// Starts the dispatcher, which ends with the hub.
    pub(crate) fn start(store: Arc<dyn Store>) -> Self {
        let feed = SharedFeed(Arc::new(Mutex::new(EventFeed {
            state: store.state(),
            history: Default::default(),
            subscribers: Default::default(),
        })));
        let dispatcher = AbortOnDropHandle::new(tokio::spawn(dispatch(
            Arc::downgrade(&store),
            store.revisions(),
            feed.clone(),
        )));
        Self { feed, results: ResultRegistry::default(), _dispatcher: dispatcher }
    }

    /// Subscribes to the events after a revision that `state` has reached.
    pub(crate) fn subscribe(
        &self,
        state: Arc<State>,
        filter: Arc<ObjectFilter>,
        after: u64,
    ) -> Result<Subscription, Compacted> {
        let mut feed = self.feed.at_least(state);
        feed.history.events_after(&feed.state, &filter.resource, after, None).map(drop)?;
        let wakeup = Arc::new(Notify::new());
        let id = feed.subscribers.insert(filter, wakeup.clone(), after);
        Ok(Subscription { feed: self.feed.clone(), id, wakeup })
    }

    /// The objects of a resource at a revision that `state` has reached.
    pub(crate) fn state_at(&self, state: Arc<State>, resource: &str, revision: u64) -> Option<State> {
        let feed = self.feed.at_least(state);
        let state = feed.state.clone();
        let events: Vec<_> = feed.history.events_after(&state, resource, revision, None).ok()?.collect();
        drop(feed);
        Some(state.reverted(events.iter().map(Arc::as_ref), revision))
    }

    /// The filters of all open watches.
    pub(crate) fn filters(&self) -> Vec<Arc<ObjectFilter>> {
        self.feed.lock().subscribers.filters().cloned().collect()
    }
}

/// A watcher's place in the hub. Dropping it unsubscribes.
pub(crate) struct Subscription {
    feed: SharedFeed,
    id: SubscriberId,
    wakeup: Arc<Notify>,
}

/// What a subscription reads.
pub(crate) enum FeedItem {
    /// The next events of the resource. Some may not concern the watcher.
    Events(Vec<Arc<Event>>),
    /// The watcher has read all that concerns it in this state.
    CaughtUp(Arc<State>),
    /// The events after `position` are gone.
    Expired { position: u64, floor: u64 },
}

impl Subscription {
    /// Makes the events of a state readable without waiting for the dispatcher.
    pub(crate) fn include(&self, state: Arc<State>) {
        drop(self.feed.at_least(state));
    }

    pub(crate) fn read(&self) -> FeedItem {
        let EventFeed { state, history, subscribers } = &mut *self.feed.lock();
        let subscriber = subscribers.get_mut(self.id);
        let Some(position) = subscriber.unread.position() else { return FeedItem::CaughtUp(state.clone()) };
        let resource = &subscriber.filter.resource;
        let after = |revision| history.events_after(state, resource, revision, subscriber.filter.node());
        let events = match (after(position), &subscriber.unread) {
            (Err(Compacted { floor }), _) => return FeedItem::Expired { position, floor },
            (Ok(_), UnreadEvents::Listed(revisions)) => {
                Box::new(revisions.iter().filter_map(|revision| after(revision - 1).ok()?.next()))
            }
            (Ok(all), _) => all,
        };
        let events = take_batch(events, |event| event.value.len().max(event.previous.len()));
        let read = events.last().map_or(u64::MAX, |event| event.revision);
        subscriber.unread.mark_read(read, state.changed_at(resource));
        FeedItem::Events(events)
    }

    /// Waits until there may be something new to read.
    pub(crate) async fn changed(&self) {
        self.wakeup.notified().await;
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.feed.lock().subscribers.remove(self.id);
    }
}

/// The history and the subscribers know all events of `state` and no later one.
struct EventFeed {
    state: Arc<State>,
    history: EventHistory,
    subscribers: Subscribers,
}

impl EventFeed {
    fn advance(&mut self, state: Arc<State>, now: Instant) {
        let known = self.state.revision();
        if state.events_floor() > known {
            // A snapshot without events has replaced the state.
            self.history = EventHistory::default();
            self.subscribers.wake_matching(known, |_| true);
        }
        for (resource, _) in state.ring_extents().filter(|(_, extent)| extent.last > known) {
            let Ok(events) = state.events(resource, known) else {
                self.history.forget(resource);
                self.subscribers.wake_matching(known, |filter| *filter.resource == **resource);
                continue;
            };
            for event in events {
                self.subscribers.wake_concerned(event);
                self.history.push(event.clone(), self.state.changed_at(resource), now);
            }
        }
        if state.changed_at(DEFINITIONS) > known {
            // These watchers check whether their kind is still the same.
            self.subscribers.wake_matching(known, |filter| filter.target.row.custom.is_some());
        }
        if NAMING_RESOURCES.iter().any(|resource| state.changed_at(resource) > known) {
            self.subscribers.wake_matching(known, |filter| filter.named.is_some());
        }
        self.state = state;
    }
}

#[derive(Clone)]
struct SharedFeed(Arc<Mutex<EventFeed>>);

impl SharedFeed {
    fn lock(&self) -> MutexGuard<'_, EventFeed> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the feed and brings it up to a state, unless it is further.
    fn at_least(&self, state: Arc<State>) -> MutexGuard<'_, EventFeed> {
        let mut feed = self.lock();
        if state.revision() > feed.state.revision() {
            feed.advance(state, Instant::now());
        }
        feed
    }
}

/// Follows the store. It goes on reading during a pause, because the state's rings are short.
///
/// An aborted task is dropped some time later, and must not keep the store open until then.
async fn dispatch(store: Weak<dyn Store>, mut revisions: watch::Receiver<u64>, feed: SharedFeed) {
    let mut expiry = tokio::time::interval(EXPIRY_INTERVAL);
    let mut pause = std::pin::pin!(tokio::time::sleep(Duration::ZERO));
    while let Some(state) = store.upgrade().map(|store| store.state()) {
        let (wakeups, next_due) = feed.at_least(state).subscribers.wakeups.take_due(Instant::now());
        wakeups.iter().for_each(|wakeup| wakeup.notify_one());
        if let Some(due) = next_due.filter(|due| *due != pause.deadline()) {
            pause.as_mut().reset(due);
        }
        tokio::select! {
            () = &mut pause, if next_due.is_some() => {}
            now = expiry.tick() => feed.lock().history.expire(now),
            changed = revisions.changed() => if changed.is_err() { return },
        }
    }
}

#[cfg(test)]
mod tests;
