//! A watcher that moves from master to master and goes on where it was. Wherever it asks, it sees every change
//! once and in order.

use std::collections::BTreeMap;

use xebec_api::error::{ApiError, Reason};
use xebec_client::{Client, Event, WatchParams};

use crate::operation::ObjectVersion;

/// It stops behind the creation of the ConfigMap of this name.
pub(crate) const END_MARKER: &str = "the-end";
/// Events that it takes from one master.
const EVENTS_PER_MASTER: usize = 50;

/// A change by its revision: of which ConfigMap, and the new value, `None` when it was deleted.
pub(crate) type Changes = BTreeMap<u64, (String, Option<u64>)>;

/// Follows the ConfigMaps of the default namespace behind a revision, and begins at one of the masters. Where a
/// master does not answer, the next one is asked.
///
/// # Panics
/// On an event that comes again or too late, and when a master does not know the revision any more: masters keep
/// their events over a restart.
pub(crate) async fn follow_changes(masters: Vec<Client>, first: usize, mut revision: u64) -> Changes {
    let mut changes = Changes::new();
    for master in masters.iter().cycle().skip(first) {
        let params = WatchParams { resource_version: revision.to_string(), ..WatchParams::default() };
        let mut stream = match master.watch(("", "configmaps"), "default", &params).await {
            Ok(stream) => stream,
            Err(error) => {
                assert_not_expired(&error, revision);
                continue;
            }
        };
        for _ in 0..EVENTS_PER_MASTER {
            let (event, event_revision) = match stream.next().await {
                Ok(Some(change)) => change,
                Ok(None) => break,
                Err(error) => {
                    assert_not_expired(&error, revision);
                    break;
                }
            };
            let event_revision: u64 = event_revision.parse().expect("a revision");
            let is_bookmark = event == Event::Bookmark;
            assert!(
                event_revision > revision || (is_bookmark && event_revision == revision),
                "{event:?} at {event_revision}, behind {revision}"
            );
            revision = event_revision;
            let Some((name, value)) = read_change(event) else { continue };
            if name == END_MARKER {
                return changes;
            }
            changes.insert(revision, (name, value));
        }
    }
    changes
}

fn assert_not_expired(error: &ApiError, revision: u64) {
    assert_ne!(error.reason, Reason::Expired, "behind {revision}: {error}");
}

/// `None` for a bookmark.
fn read_change(event: Event) -> Option<(String, Option<u64>)> {
    let (object, exists) = match event {
        Event::Added(object) | Event::Modified(object) => (object, true),
        Event::Deleted(object) => (object, false),
        Event::Bookmark => return None,
    };
    let name = object.name().to_owned();
    let version = ObjectVersion::read(&object.into_value());
    Some((name, version.filter(|_| exists).map(|version| version.value)))
}
