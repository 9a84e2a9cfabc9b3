//! A watcher that moves from master to master and resumes at its last revision. It must see every change
//! exactly once and in order.

use std::collections::BTreeMap;

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_client::{Client, Event, WatchParams};

use super::operation::ObjectVersion;

/// The watcher stops at a ConfigMap whose name begins with this.
pub(crate) const END_MARKER: &str = "end-";
/// The number of events after which the watcher moves to the next master.
const EVENTS_PER_MASTER: usize = 50;

/// Changes by revision: the ConfigMap's name and its new value, or `None` for a deletion.
pub(crate) type Changes = BTreeMap<u64, (String, Option<u64>)>;

/// Watches the ConfigMaps of the default namespace after `revision`, starting at the master `first`.
/// Skips masters that do not respond.
///
/// # Panics
/// If an event is repeated or out of order, or if the revision has expired on more than `max_expired` masters: they
/// keep their events across a restart, and lose them only with a snapshot.
pub(crate) async fn follow_changes(
    masters: Vec<Client>,
    first: usize,
    mut revision: u64,
    max_expired: usize,
) -> Changes {
    let mut changes = Changes::new();
    let mut expired_on = BTreeMap::new();
    for (index, master) in masters.iter().enumerate().cycle().skip(first) {
        let mut note_error = |error: ApiError, revision: u64| {
            expired_on.retain(|_, expired| *expired == revision);
            expired_on.extend((error.reason == Reason::Expired).then_some((index, revision)));
            assert!(expired_on.len() <= max_expired, "watch from {revision}: {error}");
        };
        let params = WatchParams { resource_version: revision.to_string(), ..WatchParams::default() };
        let mut stream = match master.watch(("", "configmaps"), "default", &params).await {
            Ok(stream) => stream,
            Err(error) => {
                note_error(error, revision);
                continue;
            }
        };
        for _ in 0..EVENTS_PER_MASTER {
            let (event, event_revision) = match stream.next().await {
                Ok(Some(change)) => change,
                Ok(None) => break,
                Err(error) => {
                    note_error(error, revision);
                    break;
                }
            };
            let event_revision: u64 = event_revision.parse().expect("the revision is a number");
            let is_bookmark = event == Event::Bookmark;
            assert!(
                event_revision > revision || (is_bookmark && event_revision == revision),
                "{event:?} at {event_revision} arrived after {revision}"
            );
            revision = event_revision;
            let Some((name, value)) = read_change(event) else { continue };
            if name.starts_with(END_MARKER) {
                return changes;
            }
            changes.insert(revision, (name, value));
        }
    }
    changes
}

/// `None` for a bookmark.
fn read_change(event: Event) -> Option<(String, Option<u64>)> {
    let (object, exists) = match event {
        Event::Added(object) | Event::Modified(object) => (object, true),
        Event::Deleted(object) => (object, false),
        Event::Bookmark => return None,
    };
    let name = object.name().to_owned();
    let version = if exists { ObjectVersion::read(&object.into_value()) } else { None };
    Some((name, version.map(|version| version.value)))
}
