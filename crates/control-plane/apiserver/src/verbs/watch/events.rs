//! The events that a watcher receives for a change. Pure: computed from the stored event and the
//! watcher's selectors.
//!
//! | matched before | matches now | event |
//! |---|---|---|
//! | no  | yes | ADDED |
//! | yes | yes | MODIFIED |
//! | yes | no  | DELETED, with the object as it last matched |
//! | no  | no  | none |

use bytes::Bytes;
use xebec_apimachinery::error::ApiError;
use xebec_json::json;
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_state::{Event, EventKind, ObjectEntry};

use crate::selection::object_filter::ObjectFilter;
use crate::{StoredEvent, Target, WatchKind};

/// The versions of an object that decide a watcher's event, each with the revision that wrote it.
pub(super) struct ObjectChange {
    revision: u64,
    /// Without selectors, a modified object has matched, and there is no need to look at it.
    has_matched: bool,
    before: Option<ObjectEntry>,
    after: Option<ObjectEntry>,
    /// See [`StoredEvent::previous`].
    previous: Option<Bytes>,
}

impl ObjectChange {
    /// `None` if the watcher asks for another namespace or name.
    pub(super) fn new(event: &Event, filter: &ObjectFilter) -> Option<Self> {
        let has_matched = event.kind == EventKind::Modified && !filter.has_selectors();
        let before = || ObjectEntry { value: event.previous.clone(), revision: event.previous_revision };
        let after = || ObjectEntry { value: event.value.clone(), revision: event.revision };
        filter.matches_key(&event.key.namespace, &event.key.name).then(|| Self {
            revision: event.revision,
            has_matched,
            before: (event.kind != EventKind::Added && !has_matched).then(before),
            after: (event.kind != EventKind::Deleted).then(after),
            previous: (filter.target.row.serves_stored_bytes(&event.previous, event.previous_revision))
                .then(|| event.previous.clone()),
        })
    }

    /// The versions, which the caller converts before the selectors apply.
    pub(super) fn entries(&mut self) -> impl Iterator<Item = &mut ObjectEntry> {
        self.before.iter_mut().chain(&mut self.after)
    }

    pub(super) fn into_event(self, filter: &ObjectFilter) -> Result<Option<StoredEvent>, ApiError> {
        let if_matching = |entry: Option<ObjectEntry>| match entry {
            Some(entry) => filter.matches(&entry).map(|matches| matches.then_some(entry.value)),
            None => Ok(None),
        };
        let (kind, value) = match (if_matching(self.before)?, if_matching(self.after)?) {
            (None, Some(after)) if !self.has_matched => (WatchKind::Added, after),
            (_, Some(after)) => (WatchKind::Modified, after),
            (Some(before), None) => (WatchKind::Deleted, before),
            (None, None) => return Ok(None),
        };
        let previous = if kind == WatchKind::Modified { self.previous } else { None };
        Ok(Some(StoredEvent {
            previous,
            ..StoredEvent::new(kind, ObjectEntry { value, revision: self.revision })
        }))
    }
}

/// A revision to resume from. `first` marks the end of the initial objects.
pub(super) fn bookmark(target: &Target, revision: u64, first: bool) -> StoredEvent {
    let mut object = json!({"apiVersion": target.row.api_version(), "kind": target.row.kind()});
    if first {
        ANNOTATIONS.in_json().insert(&mut object, "k8s.io/initial-events-end", "true");
    }
    StoredEvent::for_one_watcher(
        WatchKind::Bookmark,
        ObjectEntry { value: object.to_string().into(), revision },
    )
}
