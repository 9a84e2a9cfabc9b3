//! Watches a ConfigMap or a Secret that was read, so that nobody has to read it again before it changes.
//!
//! The watch delivers no values, which could be older than those of a later read. It only ends, and it does so
//! whenever the object may have changed.

use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio::time::{Instant, timeout};
use tokio_util::task::AbortOnDropHandle;
use xebec_client::{Client, Event, WatchParams};
use xebec_model::object::metadata;

use super::config_sources::SourceKey;

/// Masters send a bookmark every ten seconds.
const MAX_SILENCE: Duration = Duration::from_secs(30);
/// A watch ends if nobody has relied on it for this long.
const MAX_UNUSED_TIME: Duration = Duration::from_secs(30);

/// The watch of one version of an object. Dropping it ends the watch.
pub(super) struct SourceWatch {
    task: AbortOnDropHandle<Option<()>>,
    used_at: watch::Sender<Instant>,
}

impl SourceWatch {
    /// `version` is the object's resourceVersion, or `None` if it does not exist.
    pub(super) fn start(
        client: Client,
        key: SourceKey,
        version: Option<String>,
        permit: OwnedSemaphorePermit,
    ) -> Self {
        let (used_at, use_times) = watch::channel(Instant::now());
        let task = tokio::spawn(async move {
            let _permit = permit;
            follow(&client, &key, version.as_deref(), &use_times).await
        });
        Self { task: AbortOnDropHandle::new(task), used_at }
    }

    /// Whether the version is still the newest, as far as a master has told.
    pub(super) fn is_current(&self) -> bool {
        !self.task.is_finished()
    }

    pub(super) fn record_use(&self) {
        self.used_at.send_replace(Instant::now());
    }
}

/// Starts with the present object, since a master may have dropped the events since an old version.
async fn follow(
    client: &Client,
    SourceKey { plural, namespace, name }: &SourceKey,
    version: Option<&str>,
    used_at: &watch::Receiver<Instant>,
) -> Option<()> {
    let params =
        WatchParams { field_selector: format!("{}={name}", metadata::NAME), ..WatchParams::default() };
    let mut events = client.watch(("", *plural), namespace, &params).await.ok()?;
    let mut is_confirmed = version.is_none();
    loop {
        match timeout(MAX_SILENCE, events.next()).await.ok()?.ok()??.0 {
            Event::Added(object) if Some(object.resource_version()) == version => is_confirmed = true,
            Event::Bookmark if is_confirmed && used_at.borrow().elapsed() < MAX_UNUSED_TIME => {}
            _ => return Some(()),
        }
    }
}
