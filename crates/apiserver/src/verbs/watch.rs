//! Watch: the events after a revision, read from the state's ring of events.
//!
//! A watcher keeps only its position in the ring, so a slow watcher costs no memory. When the ring
//! has dropped that position, the client must list again.
//!
//! A master that lost the quorum receives no events. A quiet watch therefore requests a read point
//! from time to time and ends if there is none, so that the client reconnects to another master.
//!
//! Every watch has a time limit, and ends earlier if the user loses the permission to watch.

mod events;
pub(super) mod permission;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch::Receiver;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use xebec_api::error::{ApiError, Reason};
use xebec_state::State;

use self::events::{bookmark, initial, transition};
use self::permission::WatchPermission;
use super::list::{ObjectFilter, parse_revision};
use super::method_not_allowed;
use crate::pipeline::Selectors;
use crate::{ApiServer, RequestContext, Store, Target, Verb, WatchEvent, WatchOptions, WatchStream};

/// The maximum duration of a watch. The client then resumes with another one.
const MAX_DURATION: Duration = Duration::from_secs(3600);
/// The minimum duration of a watch without a timeout. The maximum is twice as long, so that watchers
/// are spread over the masters again.
const MIN_DEFAULT_DURATION: Duration = Duration::from_secs(1800);
/// The maximum time without an event. The master then checks that it is up to date and sends a bookmark
/// if the client accepts them. Clients treat a much longer silence as a dead connection.
const CONFIRM_INTERVAL: Duration = Duration::from_secs(10);

impl ApiServer {
    /// Watches a collection. Without a revision, or with `0`, it starts with the existing objects as
    /// ADDED events, followed by a bookmark if the client accepts them.
    ///
    /// # Errors
    /// [`ApiError`]; `Expired` if the revision is too old, `Timeout` if this master does not reach it.
    pub async fn watch(
        &self,
        ctx: &RequestContext,
        target: &Target,
        options: &WatchOptions,
    ) -> Result<WatchStream, ApiError> {
        let handler = async {
            target.check_scope(false)?;
            if !target.subresource.is_empty() {
                return Err(method_not_allowed(target, "watch"));
            }
            let matcher = ObjectFilter::parse(target, &options.label_selector, &options.field_selector)?;
            let permission = WatchPermission::new(self.authorizer(), ctx, target, &options.field_selector);
            let watcher = self.open(target, matcher, permission, options).await?;
            let stream = futures::stream::unfold(Some(watcher), |watcher| async move {
                let mut watcher = watcher?;
                match watcher.next().await {
                    Ok(None) => None,
                    Ok(Some(event)) => Some((Ok(event), Some(watcher))),
                    Err(error) => Some((Err(error), None)),
                }
            });
            Ok(Box::pin(stream) as WatchStream)
        };
        let selectors = Selectors { field: &options.field_selector };
        self.run(ctx, Verb::Watch, target, selectors, handler).await
    }

    async fn open(
        &self,
        target: &Target,
        matcher: ObjectFilter,
        permission: WatchPermission,
        options: &WatchOptions,
    ) -> Result<Watcher, ApiError> {
        let now = Instant::now();
        let spread = || {
            MIN_DEFAULT_DURATION
                + Duration::from_secs(self.settings().ids.random() % MIN_DEFAULT_DURATION.as_secs())
        };
        let mut watcher = Watcher {
            store: self.store().clone(),
            revisions: self.store().revisions(),
            shutdown: self.settings().shutdown.clone(),
            resource: target.stored().row.storage_name(),
            namespace: target.namespace.clone(),
            target: target.clone(),
            matcher,
            position: 0,
            pending: VecDeque::new(),
            bookmarks: options.bookmarks,
            started_at: self.started_at(),
            next_confirmation: next_confirmation(self.started_at(), now),
            end: now + options.timeout.unwrap_or_else(spread).min(MAX_DURATION),
            permission,
        };
        let version = options.resource_version.as_str();
        let is_any_revision = matches!(version, "" | "0");
        if version.is_empty() {
            self.barrier().await?;
        }
        let revision = if is_any_revision { 0 } else { parse_revision(version)? };
        self.wait_for(revision).await?;
        let state = self.state();
        if options.initial_events.unwrap_or(is_any_revision) {
            watcher.start_with(&state)?;
        } else {
            watcher.position = if is_any_revision { state.revision() } else { revision };
            // An expired revision is reported as the response and not in the stream.
            watcher.read(&state)?;
        }
        Ok(watcher)
    }
}

/// All watches check at the same moments and so share one read point.
fn next_confirmation(started_at: Instant, now: Instant) -> Instant {
    let rounds = now.saturating_duration_since(started_at).as_secs() / CONFIRM_INTERVAL.as_secs();
    started_at + CONFIRM_INTERVAL * u32::try_from(rounds + 1).unwrap_or(u32::MAX)
}

struct Watcher {
    store: Arc<dyn Store>,
    revisions: Receiver<u64>,
    shutdown: CancellationToken,
    resource: String,
    namespace: String,
    target: Target,
    matcher: ObjectFilter,
    /// The revision up to which all events were read.
    position: u64,
    /// Events that were read from the ring and not sent yet, from one read at most.
    pending: VecDeque<WatchEvent>,
    bookmarks: bool,
    started_at: Instant,
    next_confirmation: Instant,
    end: Instant,
    permission: WatchPermission,
}

impl Watcher {
    fn start_with(&mut self, state: &State) -> Result<(), ApiError> {
        self.pending = initial(state, &self.resource, &self.namespace, &self.matcher)?;
        self.position = state.revision();
        if self.bookmarks {
            self.pending.push_back(bookmark(&self.target, self.position, true));
        }
        Ok(())
    }

    /// The next event, or `None` at the end.
    async fn next(&mut self) -> Result<Option<WatchEvent>, ApiError> {
        loop {
            if self.should_end() {
                return Ok(None);
            }
            if let Some(event) = self.pending.pop_front() {
                return Ok(Some(event));
            }
            // Marked as seen before the state is read, so that no batch is missed.
            self.revisions.mark_unchanged();
            let state = self.store.state();
            self.read(&state)?;
            if !self.pending.is_empty() {
                continue;
            }
            tokio::select! {
                biased;
                () = self.shutdown.cancelled() => return Ok(None),
                () = tokio::time::sleep_until(self.end) => return Ok(None),
                changed = self.revisions.changed() => {
                    if changed.is_err() {
                        return Ok(None);
                    }
                }
                () = tokio::time::sleep_until(self.next_confirmation) => {
                    if !self.confirm_current().await? {
                        return Ok(None);
                    }
                }
            }
        }
    }

    /// Requests a read point. Events that it reveals are sent first, then the bookmark. Returns `false`
    /// if this master is stopping.
    async fn confirm_current(&mut self) -> Result<bool, ApiError> {
        let confirmed = tokio::select! {
            biased;
            () = self.shutdown.cancelled() => return Ok(false),
            confirmed = self.store.barrier() => confirmed,
        };
        confirmed.map_err(|error| {
            let message = format!("this master cannot confirm that the watch is up to date: {error}");
            ApiError::new(Reason::ServiceUnavailable, message)
        })?;
        self.next_confirmation = next_confirmation(self.started_at, Instant::now());
        let state = self.store.state();
        self.read(&state)?;
        if self.bookmarks {
            self.pending.push_back(bookmark(&self.target, self.position, false));
        }
        Ok(true)
    }

    /// Checked before every event, because a busy watch never waits.
    fn should_end(&mut self) -> bool {
        let now = Instant::now();
        self.shutdown.is_cancelled() || self.end <= now || self.permission.is_lost(self.store.as_ref(), now)
    }

    /// Reads the new events from the ring.
    fn read(&mut self, state: &State) -> Result<(), ApiError> {
        if state.revision() <= self.position {
            return Ok(());
        }
        let events = state.events_after(&self.resource, self.position).map_err(|compacted| {
            let message = format!("too old resource version: {} ({})", self.position, compacted.floor);
            ApiError::new(Reason::Expired, message)
        })?;
        for event in &events {
            if !self.namespace.is_empty() && *event.key.namespace != *self.namespace {
                continue;
            }
            self.pending.extend(transition(event, &self.matcher)?);
        }
        self.position = state.revision();
        Ok(())
    }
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
