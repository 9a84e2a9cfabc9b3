//! Lists the objects that changed between two applied states, for the leader's loops.

use std::collections::BTreeMap;

use smol_str::SmolStr;
use xebec_apimachinery::object::Object;
use xebec_state::{Event, EventKind, INTERNAL_PREFIX, ObjectEntry, State};

use crate::leader::object_cache::ObjectCache;

/// A changed object.
pub(crate) struct ObjectChange {
    /// The storage name of its resource.
    pub(crate) resource: SmolStr,
    /// Whether the object was deleted. `object` is then its last version.
    pub(crate) deleted: bool,
    /// The object with its resourceVersion.
    pub(crate) object: Object,
}

/// The changes between two states, in order for each object and decoded one at a time. Skips values that are not API
/// objects. `None` if they are no longer known.
///
/// If the events of a resource are gone, only the last change of each of its objects appears. A loop that lags
/// behind a burst thus catches up without reading everything again.
pub(crate) fn changes_since<'a>(
    earlier: &'a State,
    state: &'a State,
    cache: &'a ObjectCache,
) -> Option<impl Iterator<Item = ObjectChange>> {
    let resources = state.changed_resources(earlier.revision()).ok()?;
    let mut events = Vec::new();
    let mut compared = Vec::new();
    for resource in resources.filter(|resource| !resource.starts_with(INTERNAL_PREFIX)) {
        match state.events(resource, earlier.revision()) {
            Ok(more) => events.extend(more),
            Err(_) => compared.push(compare_states(earlier, state, resource, cache)),
        }
    }
    events.sort_by_key(|event| event.revision);
    Some(
        compared
            .into_iter()
            .flatten()
            .chain(events.into_iter().filter_map(|event| object_change(event, cache))),
    )
}

/// The newest version of each object of a resource that differs between two states. An object that was
/// deleted and created again may appear only as the new one.
pub(crate) fn latest_changes<'a>(
    earlier: &'a State,
    state: &'a State,
    resource: &'a str,
    cache: &'a ObjectCache,
) -> Box<dyn Iterator<Item = ObjectChange> + 'a> {
    if state.changed_at(resource) <= earlier.revision() {
        return Box::new(std::iter::empty());
    }
    let events = match state.events(resource, earlier.revision()) {
        Ok(events) if earlier.revision() > 0 => events,
        _ => return Box::new(compare_states(earlier, state, resource, cache)),
    };
    let latest: BTreeMap<_, _> = events.map(|event| (&event.key, event)).collect();
    Box::new(latest.into_values().filter_map(|event| object_change(event, cache)))
}

/// Finds the changes of a resource when its events are gone. Decodes only the objects that differ, one at a time.
fn compare_states<'a>(
    earlier: &'a State,
    state: &'a State,
    resource: &'a str,
    cache: &'a ObjectCache,
) -> impl Iterator<Item = ObjectChange> {
    let mut before = earlier.list(resource, None).peekable();
    let mut differing = Vec::new();
    for (namespace, name, entry) in state.list(resource, None) {
        while let Some((.., gone)) = before.next_if(|old| (old.0, old.1) < (namespace, name)) {
            differing.push((Some(gone), None));
        }
        let old = before.next_if(|old| (old.0, old.1) == (namespace, name)).map(|(.., old)| old);
        if old.is_none_or(|old| old.revision != entry.revision) {
            differing.push((old, Some(entry)));
        }
    }
    differing.extend(before.map(|(.., gone)| (Some(gone), None)));
    let change = move |entry: Option<&ObjectEntry>, deleted| {
        Some(ObjectChange { resource: resource.into(), deleted, object: cache.read(entry?)? })
    };
    differing.into_iter().flat_map(move |(old, new)| {
        let new = change(new, false);
        let is_gone =
            |old: &ObjectChange| new.as_ref().is_none_or(|new| new.object.uid() != old.object.uid());
        let gone = change(old, true).filter(is_gone);
        gone.into_iter().chain(new)
    })
}

fn object_change(event: &Event, cache: &ObjectCache) -> Option<ObjectChange> {
    Some(ObjectChange {
        object: cache.read_event(event)?,
        resource: event.key.resource.clone(),
        deleted: event.kind == EventKind::Deleted,
    })
}

/// The resources of a state that hold API objects.
pub(crate) fn resources(state: &State) -> impl Iterator<Item = &SmolStr> {
    state.resources().filter(|resource| !resource.starts_with(INTERNAL_PREFIX))
}
