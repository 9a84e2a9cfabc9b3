//! The events that a watcher receives for a change. Pure: computed from the stored event and the
//! watcher's selectors.
//!
//! | matched before | matches now | event |
//! |---|---|---|
//! | no  | yes | ADDED |
//! | yes | yes | MODIFIED |
//! | yes | no  | DELETED, with the object as it last matched |
//! | no  | no  | none |

use std::collections::VecDeque;

use serde_json::json;
use xebec_api::error::ApiError;
use xebec_api::object::Object;
use xebec_state::{Event, EventKind, State};

use crate::store::codec;
use crate::verbs::list::ObjectFilter;
use crate::{Target, WatchEvent, WatchKind};

/// The existing objects as ADDED events.
pub(super) fn initial(
    state: &State,
    resource: &str,
    namespace: &str,
    matcher: &ObjectFilter,
) -> Result<VecDeque<WatchEvent>, ApiError> {
    let mut events = VecDeque::new();
    for (_, _, entry) in state.list(resource, (!namespace.is_empty()).then_some(namespace)) {
        let object = matcher.read(&entry.value, entry.revision)?;
        if matcher.matches(&object)? {
            events.push_back(WatchEvent { kind: WatchKind::Added, object, revision: entry.revision });
        }
    }
    Ok(events)
}

/// The event that a watcher receives for a stored event.
pub(super) fn transition(event: &Event, matcher: &ObjectFilter) -> Result<Option<WatchEvent>, ApiError> {
    let new = || matcher.read(&event.value, event.revision);
    let emit = |kind, object| Ok(Some(WatchEvent { kind, object, revision: event.revision }));
    match event.kind {
        EventKind::Added => {
            let object = new()?;
            if matcher.matches(&object)? { emit(WatchKind::Added, object) } else { Ok(None) }
        }
        EventKind::Deleted => {
            let object = new()?;
            if matcher.matches(&object)? { emit(WatchKind::Deleted, object) } else { Ok(None) }
        }
        EventKind::Modified if matcher.is_empty() => emit(WatchKind::Modified, new()?),
        EventKind::Modified => {
            let (object, previous) = (new()?, matcher.read(&event.previous, event.revision)?);
            match (matcher.matches(&previous)?, matcher.matches(&object)?) {
                (true, true) => emit(WatchKind::Modified, object),
                (false, true) => emit(WatchKind::Added, object),
                (true, false) => emit(WatchKind::Deleted, previous),
                (false, false) => Ok(None),
            }
        }
    }
}

/// A revision to resume from. `first` marks the end of the initial objects.
pub(super) fn bookmark(target: &Target, revision: u64, first: bool) -> WatchEvent {
    let mut object = Object::default();
    object.set(&["apiVersion"], target.row.api_version());
    object.set(&["kind"], target.row.kind());
    codec::set_revision(&mut object, revision);
    if first {
        object.set(&["metadata", "annotations"], json!({"k8s.io/initial-events-end": "true"}));
    }
    WatchEvent { kind: WatchKind::Bookmark, object, revision }
}
