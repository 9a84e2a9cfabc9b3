//! The open watches, indexed by name, node or namespace. An event is compared only with the watches
//! of its own scopes, so a pod's change costs the same with ten nodes as with a thousand.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use slab::Slab;
use tokio::sync::Notify;
use xebec_model::pod::spec::NODE_NAME;
use xebec_state::{Event, EventKind, json_scan};

use super::unread_events::UnreadEvents;
use super::wakeups::PendingWakeups;
use crate::selection::object_filter::ObjectFilter;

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
        let id = self.all.insert(Subscriber { filter, unread: UnreadEvents::After(after), wakeup });
        self.index.insert((hash, id));
        id
    }

    pub(super) fn remove(&mut self, id: SubscriberId) {
        let filter = self.all.remove(id).filter;
        self.index.remove(&(self.scope_hash(&filter.resource, narrowest_scope(&filter)), id));
    }

    pub(super) fn get_mut(&mut self, id: SubscriberId) -> &mut Subscriber {
        &mut self.all[id]
    }

    pub(super) fn filters(&self) -> impl Iterator<Item = &Arc<ObjectFilter>> {
        self.all.iter().map(|(_, subscriber)| &subscriber.filter)
    }

    /// Gives an event to the watchers that it may concern, and wakes the idle ones.
    pub(super) fn wake_concerned(&mut self, event: &Event) {
        for scope in scopes(event) {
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
        (None, None) => WatchScope::Namespace(filter.namespace()),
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
