//! The open watches, indexed by name, node, label, fields or namespace. An event is compared only with the watches
//! of its own scopes, so a pod's change costs the same with ten nodes as with a thousand.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use slab::Slab;
use tokio::sync::Notify;
use xebec_model::pod::spec::NODE_NAME;
use xebec_state::{Event, EventKind, json_scan};

use super::unread_events::UnreadEvents;
use super::wakeups::PendingWakeups;
use crate::selection::object_filter::ObjectFilter;
use crate::selection::projection::FieldProjection;

/// Clients choose them. With more on one resource, each watcher compares for itself, outside the hub's lock.
const MAX_COMPARED_PROJECTIONS: usize = 8;

pub(super) type SubscriberId = usize;

/// An open watch.
pub(super) struct Subscriber {
    pub(super) filter: Arc<ObjectFilter>,
    pub(super) unread: UnreadEvents,
    wakeup: Arc<Notify>,
}

/// A part of the objects of a resource.
#[derive(Hash)]
enum WatchScope<'a> {
    Name(Option<&'a str>, &'a str),
    Node(&'a str),
    Label((&'a str, &'a str)),
    /// Some fields of all objects.
    Fields(&'a FieldProjection),
    Namespace(Option<&'a str>),
}

/// All open watches.
#[derive(Default)]
pub(super) struct Subscribers {
    all: Slab<Subscriber>,
    /// By the hash of resource and scope, which takes no allocation to look up. A collision costs one
    /// needless comparison.
    index: BTreeSet<(u64, SubscriberId)>,
    hasher: RandomState,
    /// For each watched resource, the number of subscribers with each projection, and with none.
    projections: HashMap<String, HashMap<Option<Arc<FieldProjection>>, usize>>,
    pub(super) wakeups: PendingWakeups,
}

impl Subscribers {
    pub(super) fn insert(
        &mut self,
        filter: Arc<ObjectFilter>,
        wakeup: Arc<Notify>,
        after: u64,
    ) -> SubscriberId {
        let hash = self.scope_hash(&filter.resource, narrowest_scope(&filter));
        let counts = self.projections.entry(filter.resource.clone()).or_default();
        *counts.entry(indexed_projection(&filter).cloned()).or_default() += 1;
        let id = self.all.insert(Subscriber { filter, unread: UnreadEvents::After(after), wakeup });
        self.index.insert((hash, id));
        id
    }

    pub(super) fn remove(&mut self, id: SubscriberId) {
        let filter = self.all.remove(id).filter;
        self.index.remove(&(self.scope_hash(&filter.resource, narrowest_scope(&filter)), id));
        let counts = self.projections.get_mut(&filter.resource).expect("it was inserted");
        let projection = indexed_projection(&filter).cloned();
        let count = counts.remove(&projection).expect("it was inserted");
        counts.extend((count > 1).then_some((projection, count - 1)));
        if counts.is_empty() {
            self.projections.remove(&filter.resource);
        }
    }

    pub(super) fn get_mut(&mut self, id: SubscriberId) -> &mut Subscriber {
        &mut self.all[id]
    }

    pub(super) fn filters(&self) -> impl Iterator<Item = &Arc<ObjectFilter>> {
        self.all.iter().map(|(_, subscriber)| &subscriber.filter)
    }

    /// Gives an event to the watchers that it may concern, and wakes the idle ones.
    pub(super) fn wake_concerned(&mut self, event: &Event) {
        let Some(projections) = self.projections.get(&*event.key.resource) else { return };
        let may_hide = event.kind == EventKind::Modified && projections.len() <= MAX_COMPARED_PROJECTIONS;
        let is_visible =
            |it: &&FieldProjection| !(may_hide && it.hides_change(&event.previous, &event.value));
        let changed_fields = projections.keys().filter_map(Option::as_deref).filter(is_visible);
        for scope in scopes(event).chain(changed_fields.map(WatchScope::Fields)) {
            let is_narrow = !matches!(scope, WatchScope::Namespace(_));
            let hash = self.scope_hash(&event.key.resource, scope);
            for (_, id) in self.index.range((hash, 0)..=(hash, SubscriberId::MAX)) {
                let Subscriber { filter, unread, wakeup } = &mut self.all[*id];
                if matches!(unread, UnreadEvents::After(_)) || !may_concern(event, filter) {
                    continue;
                }
                if unread.position().is_none() {
                    self.wakeups.add(hash, wakeup.clone());
                }
                if is_narrow { unread.add(event.revision) } else { unread.add_all_after(event.revision - 1) }
            }
        }
    }

    /// Makes the watchers with a matching filter read all events after a revision.
    pub(super) fn wake_matching(&mut self, after: u64, matches: impl Fn(&ObjectFilter) -> bool) {
        for (scope, id) in &self.index {
            let subscriber = &mut self.all[*id];
            if !matches(&subscriber.filter) {
                continue;
            }
            if subscriber.unread.position().is_none() {
                self.wakeups.add(*scope, subscriber.wakeup.clone());
            }
            subscriber.unread.add_all_after(after);
        }
    }

    fn scope_hash(&self, resource: &str, scope: WatchScope<'_>) -> u64 {
        self.hasher.hash_one((resource, scope))
    }
}

fn narrowest_scope(filter: &ObjectFilter) -> WatchScope<'_> {
    match (filter.name(), filter.node()) {
        (Some(name), _) => WatchScope::Name(filter.namespace(), name),
        (None, Some(node)) => WatchScope::Node(node),
        (None, None) => match (filter.namespace(), filter.stored_labels().pop()) {
            (None, Some(label)) => WatchScope::Label(label),
            (namespace, _) => indexed_projection(filter)
                .map_or(WatchScope::Namespace(namespace), |it| WatchScope::Fields(it)),
        },
    }
}

/// The projection of a watch, if the stored bytes alone tell whether it shows a change.
fn indexed_projection(filter: &ObjectFilter) -> Option<&Arc<FieldProjection>> {
    let row = &filter.target.row;
    let takes_all = !filter.has_selectors() && filter.namespace().is_none();
    if takes_all && row.custom.is_none() && row.stored_as.is_none() {
        filter.projection.as_ref()
    } else {
        None
    }
}

/// The scopes that contain an object before or after its change.
fn scopes(event: &Event) -> impl Iterator<Item = WatchScope<'_>> {
    [None, Some(&*event.key.namespace)]
        .into_iter()
        .flat_map(|namespace| {
            [WatchScope::Namespace(namespace), WatchScope::Name(namespace, &event.key.name)]
        })
        .chain(pod_nodes(event).into_iter().flatten().map(WatchScope::Node))
        .chain(
            json_scan::labels(&event.value).chain(json_scan::labels(&event.previous)).map(WatchScope::Label),
        )
}

/// The node of a pod after and before its change.
pub(super) fn pod_nodes(event: &Event) -> [Option<&str>; 2] {
    if &*event.key.resource != "pods" {
        return [None; 2];
    }
    [&event.value, &event.previous].map(|pod| json_scan::plain_text(pod, NODE_NAME.path().iter().copied()))
}

fn may_concern(event: &Event, filter: &ObjectFilter) -> bool {
    let before =
        || event.kind != EventKind::Added && filter.may_match(&event.previous, event.previous_revision);
    let after = || event.kind != EventKind::Deleted && filter.may_match(&event.value, event.revision);
    *filter.resource == *event.key.resource
        && filter.matches_key(&event.key.namespace, &event.key.name)
        && (after() || before())
}
