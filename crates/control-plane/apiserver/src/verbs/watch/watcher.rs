//! One open watch: the existing objects if they were requested, then the changes, in batches.
//!
//! A master that is cut off receives no events, so it ends its watches, and their clients reconnect to another
//! master. A quiet watch also requests a read point before each bookmark.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, Sleep};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_state::Event;

use super::certificate_scope::CertificateScope;
use super::events::{ObjectChange, bookmark};
use super::permission::WatchPermission;
use super::too_old;
use crate::selection::object_filter::ObjectFilter;
use crate::selection::object_scan::{ObjectScan, convert_entries, needing_conversion};
use crate::watch_hub::shared_results::SharedResults;
use crate::watch_hub::{FeedItem, Subscription};
use crate::{ApiServer, StoredEvent, User, WatchKind};

/// The maximum time without an event. The master then checks that it is up to date and sends a bookmark
/// if the client accepts them. Clients treat a much longer silence as a dead connection.
const CONFIRM_INTERVAL: Duration = Duration::from_secs(10);
const NODE_TURNS: u32 = 50;

/// Events to send, or `None` at the end of the watch.
type WatchStep = Result<Option<Vec<StoredEvent>>, ApiError>;

pub(super) struct Watcher {
    pub(super) server: Arc<ApiServer>,
    pub(super) filter: Arc<ObjectFilter>,
    pub(super) scope: Option<Box<CertificateScope>>,
    pub(super) subscription: Subscription,
    pub(super) conversions: SharedResults,
    pub(super) permission: WatchPermission,
    /// The existing objects that are still to send.
    pub(super) initial: Option<ObjectScan>,
    pub(super) bookmarks: bool,
    pub(super) is_bookmark_due: bool,
    pub(super) end: Instant,
    /// See [`first_confirmation`].
    pub(super) first_confirmation: Instant,
    /// Expires at the next confirmation or at the end.
    pub(super) timer: Pin<Box<Sleep>>,
}

impl Watcher {
    /// Waits for at least one event.
    pub(super) async fn next_batch(&mut self) -> WatchStep {
        while !self.should_end() {
            self.server.settings().majority_contact.check()?;
            match self.step().await? {
                Some(events) if events.is_empty() => tokio::task::coop::consume_budget().await,
                step => return Ok(step),
            }
        }
        Ok(None)
    }

    /// Checked before every batch, because a busy watch never waits.
    fn should_end(&mut self) -> bool {
        let now = Instant::now();
        self.server.settings().shutdown.is_cancelled()
            || self.end <= now
            || self.permission.is_lost(self.server.access_control(), self.server.authentication(), now)
    }

    async fn step(&mut self) -> WatchStep {
        if let Some(scan) = self.initial.take() {
            return self.initial_events(scan).await.map(Some);
        }
        if let Some(events) = self.scope.as_mut().and_then(|scope| scope.take_unsent()) {
            return Ok(Some(events));
        }
        match self.subscription.read() {
            FeedItem::Events(events) => return self.visible_events(&events).await.map(Some),
            FeedItem::Expired { position, floor } => return Err(too_old(position, floor)),
            FeedItem::CaughtUp(state) => {
                if self.server.served_kinds().is_outdated(&state, &self.filter.target.row) {
                    return Ok(None);
                }
                if let Some(scope) = &mut self.scope
                    && scope.follow(
                        self.server.authorizer().named_certificates(&state),
                        &state,
                        &self.filter,
                    )?
                {
                    // Those Secrets keep their old revisions.
                    self.is_bookmark_due = self.bookmarks;
                    return Ok(scope.take_unsent());
                }
                if std::mem::take(&mut self.is_bookmark_due) {
                    return Ok(Some(vec![bookmark(&self.filter.target, state.revision(), false)]));
                }
            }
        }
        self.wait().await?;
        Ok(Some(Vec::new()))
    }

    async fn initial_events(&mut self, mut scan: ObjectScan) -> Result<Vec<StoredEvent>, ApiError> {
        let revision = scan.revision();
        let Some(objects) = scan.next_batch(self.server.served_kinds(), &self.filter).await? else {
            return Ok(Vec::from_iter(self.bookmarks.then(|| bookmark(&self.filter.target, revision, true))));
        };
        let events =
            objects.into_iter().map(|object| StoredEvent::new(WatchKind::Added, object.entry)).collect();
        self.initial = Some(scan);
        Ok(events)
    }

    async fn visible_events(&self, events: &[Arc<Event>]) -> Result<Vec<StoredEvent>, ApiError> {
        let filter = &self.filter;
        let row = &self.filter.target.row;
        let in_scope =
            events.iter().filter(|event| self.scope.as_ref().is_none_or(|scope| scope.contains(&event.key)));
        let mut changes: Vec<_> = in_scope.filter_map(|event| ObjectChange::new(event, filter)).collect();
        let mut entries = needing_conversion(row, changes.iter_mut().flat_map(ObjectChange::entries));
        entries.retain_mut(|entry| {
            let Some(converted) = self.conversions.object(entry.revision) else { return true };
            entry.value = converted;
            false
        });
        convert_entries(self.server.served_kinds(), row, &mut entries).await?;
        entries.iter().for_each(|entry| self.conversions.offer_object(entry.revision, &entry.value));
        changes.into_iter().filter_map(|change| change.into_event(filter).transpose()).collect()
    }

    async fn wait(&mut self) -> Result<(), ApiError> {
        tokio::select! {
            biased;
            () = &mut self.timer => {}
            () = self.subscription.changed() => return Ok(()),
            () = self.server.settings().shutdown.cancelled() => return Ok(()),
            error = self.server.settings().majority_contact.lost() => return Err(error.into()),
        }
        if Instant::now() < self.end { self.confirm_current().await } else { Ok(()) }
    }

    /// Requests a read point. Events that it reveals are sent first, then the bookmark.
    async fn confirm_current(&mut self) -> Result<(), ApiError> {
        let server = &self.server;
        let confirmed = tokio::select! {
            biased;
            () = server.settings().shutdown.cancelled() => return Ok(()),
            confirmed = server.store().barrier() => confirmed,
        };
        confirmed.map_err(|error| {
            let message = format!("this master cannot confirm that the watch is up to date: {error}");
            ApiError::new(Reason::ServiceUnavailable, message)
        })?;
        self.subscription.include(server.state());
        self.is_bookmark_due = self.bookmarks;
        self.timer.as_mut().reset(next_confirmation(self.first_confirmation, Instant::now()).min(self.end));
        Ok(())
    }
}

/// Watches check at the same moments, and so share a read point and a write to their socket. Nodes take turns, or
/// thousands of them would hold up all requests.
pub(super) fn first_confirmation(started_at: Instant, user: &User) -> Instant {
    let hash = user.node().map_or(0, |node| BuildHasherDefault::<DefaultHasher>::default().hash_one(node));
    started_at + CONFIRM_INTERVAL / NODE_TURNS * (hash as u32 % NODE_TURNS)
}

pub(super) fn next_confirmation(first: Instant, now: Instant) -> Instant {
    let Some(elapsed) = now.checked_duration_since(first) else { return first };
    let rounds = elapsed.as_secs() / CONFIRM_INTERVAL.as_secs();
    first + CONFIRM_INTERVAL * u32::try_from(rounds + 1).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watches_confirm_at_the_same_moments() {
        let started_at = Instant::now();
        let due = [0, 1, 9_999, 10_000, 25_000].map(|millis| {
            next_confirmation(started_at, started_at + Duration::from_millis(millis))
                .duration_since(started_at)
                .as_secs()
        });
        assert_eq!(due, [10, 10, 10, 20, 30]);
    }
}
