//! Taint eviction: deletes pods from nodes with a `NoExecute` taint that they do not tolerate, or
//! no longer tolerate.
//!
//! Pods of an unreachable node are evicted after the cluster's eviction timeout, if their owner
//! allows the replacement to overlap with the old pod. Pods of a StatefulSet and pods without owner
//! stay until the node is deleted or marked as out of service. If many nodes fail, they are evicted
//! one by one, or not at all ([`DisruptionState`]).
//!
//! A node that shuts down loses the same pods, each as soon as its agent begins to stop it. No pod is
//! evicted for its node's health unless another node could take it. Taints of users always evict.
//!
//! The default tolerations of 300 seconds that every pod gets count only for some: see [`patience`].

mod destinations;
pub(crate) mod patience;

use std::cell::RefCell;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::taint::{NOT_READY, Taint, Toleration, UNREACHABLE, taints, tolerations};
use xebec_model::{TaintEffect, node, owner_reference, pod, taint_spec};

use self::destinations::DestinationNodes;
use self::patience::TaintedPod;
use crate::controller::{Controller, ObjectKey};
use crate::nodes::eviction::{EvictionTime, Evictor, stamp_taint};
use crate::nodes::node_health::{self, DisruptionState, time_since_heartbeat};
use crate::object_link::{ObjectLink, is_settled_node};
use crate::owner::find_controller;
use crate::plan::Plan;
use crate::resources::{NODES, PODS};
use crate::view::ClusterView;

const EVICTOR: Evictor = Evictor {
    component: "taint-eviction-controller",
    condition_reason: "DeletionByTaintManager",
    condition_message: "Taint manager: deleting due to NoExecute taint",
    event_reason: "TaintManagerEviction",
    event_message: |pod| format!("Marking for deletion Pod {}/{}", pod.namespace(), pod.name()),
};

/// The taint eviction controller.
pub(crate) struct TaintEviction;

impl Controller for TaintEviction {
    fn name(&self) -> &'static str {
        "taint-eviction"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let node = match resource {
            NODES => object.name(),
            PODS => pod::spec::NODE_NAME.get(object),
            _ => return Vec::new(),
        };
        if is_settled_node(view, node) {
            return Vec::new();
        }
        let node = view.get(NODES, "", node).filter(|node| !evicting_taints(node).is_empty());
        node.map(|node| ObjectKey::from_object(NODES, &node)).into_iter().collect()
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if let Some(node) = view.get(NODES, "", &key.name) {
            sync(view, &node, now, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        let tainted = view.scan(NODES, None).filter(|node| !evicting_taints(node).is_empty());
        tainted.map(|node| ObjectKey::from_object(NODES, &node)).collect()
    }
}

fn evicting_taints(node: &Object) -> Vec<Taint> {
    taints(node).into_iter().filter(|taint| taint.effect == TaintEffect::NoExecute).collect()
}

/// What the eviction of each pod needs to know about its node.
struct NodeFacts<'a> {
    /// See [`node_eviction_time`].
    eviction_time: Option<Timestamp>,
    is_lost: bool,
    is_shutting_down: bool,
    is_out_of_service: bool,
    destinations: RefCell<DestinationNodes<'a>>,
}

impl<'a> NodeFacts<'a> {
    fn from_view(view: &'a dyn ClusterView, node: &'a Object, now: Timestamp) -> Self {
        Self {
            eviction_time: node_eviction_time(view, node, now),
            is_lost: node_health::is_lost(view, node, now),
            is_shutting_down: node_health::is_shutting_down(node),
            is_out_of_service: node_health::is_out_of_service(node),
            destinations: DestinationNodes::new(node_health::healthy_peers(view, node, now)).into(),
        }
    }

    /// Whether this taint may evict the pod under the present conditions.
    fn allows_eviction(&self, pod: &Object, taint: &Taint) -> bool {
        match taint.key.as_str() {
            UNREACHABLE if !self.is_lost => false,
            UNREACHABLE | NOT_READY => self.destinations.borrow_mut().admit(pod),
            _ => true,
        }
    }
}

fn sync(view: &dyn ClusterView, node: &Object, now: Timestamp, plan: &mut Plan) {
    let taints = evicting_taints(node);
    if taints.is_empty() {
        return;
    }
    let facts = NodeFacts::from_view(view, node, now);
    let mut active = view.pods_on(node.name());
    active.retain(pod::is_active);
    if active.iter().any(|pod| needs_taint_time(pod, &taints)) {
        plan.update(node, with_taint_times(node.clone(), now));
    }
    for pod in &active {
        EVICTOR.evict_when_due(pod, eviction_time(view, pod, &taints, &facts, now), now, plan);
    }
}

/// Whether a toleration with a time limit applies to a taint without `timeAdded`.
fn needs_taint_time(pod: &Object, taints: &[Taint]) -> bool {
    let tolerates_untimed_taint = |toleration: &Toleration| {
        taints.iter().any(|taint| taint.time_added.is_none() && toleration.tolerates(taint))
    };
    tolerations(pod)
        .iter()
        .any(|toleration| toleration.seconds.is_some() && tolerates_untimed_taint(toleration))
}

fn with_taint_times(mut node: Object, now: Timestamp) -> Object {
    for taint in node::spec::TAINTS.items_mut(&mut node) {
        if taint_spec::EFFECT.is(taint, TaintEffect::NoExecute) {
            stamp_taint(taint_spec::TIME_ADDED, taint, now);
        }
    }
    node
}

fn eviction_time(
    view: &dyn ClusterView,
    pod: &Object,
    taints: &[Taint],
    node: &NodeFacts<'_>,
    now: Timestamp,
) -> EvictionTime {
    let time_for_taint = |taint: &Taint| {
        let tainted = TaintedPod::new(view, pod, taint, now);
        tainted.written_toleration_end().unwrap_or_else(|| untolerated_eviction(&tainted, node, now))
    };
    let allowed_time = |taint: &Taint| match time_for_taint(taint) {
        EvictionTime::At(time) if time <= now && !node.allows_eviction(pod, taint) => EvictionTime::Undecided,
        time => time,
    };
    taints.iter().map(allowed_time).fold(EvictionTime::Never, |a, b| a.earliest(b, now))
}

fn untolerated_eviction(tainted: &TaintedPod<'_>, node: &NodeFacts<'_>, now: Timestamp) -> EvictionTime {
    let pod = tainted.pod;
    match tainted.taint.key.as_str() {
        UNREACHABLE | NOT_READY if node.is_out_of_service => EvictionTime::At(now),
        UNREACHABLE | NOT_READY if !allows_overlap(pod) => EvictionTime::Never,
        UNREACHABLE => match (node.eviction_time, tainted.default_toleration_end()) {
            (None, _) => EvictionTime::Undecided,
            (Some(time), EvictionTime::At(end)) if tainted.must_not_run_twice() => {
                EvictionTime::At(time.max(end))
            }
            (Some(time), _) => EvictionTime::At(time),
        },
        NOT_READY if node.is_shutting_down && !pod::is_ready(pod) => EvictionTime::At(now),
        NOT_READY => tainted.default_toleration_end(),
        _ => EvictionTime::At(now),
    }
}

/// Whether a replacement may start while this pod may still be running.
fn allows_overlap(pod: &Object) -> bool {
    let kind = find_controller(pod).map(|reference| owner_reference::KIND.get(reference));
    matches!(kind, Some("ReplicaSet" | "ReplicationController" | "Job"))
}

/// When the pods of an unreachable node are evicted: after the eviction timeout, which also starts
/// anew with a new leader, and one interval after the previous node. `None` while eviction is
/// disabled.
fn node_eviction_time(view: &dyn ClusterView, node: &Object, now: Timestamp) -> Option<Timestamp> {
    unreachable_since(node)?;
    let settings = view.settings();
    let nodes = view.names(NODES).len();
    let not_ready = view.count_related(&ObjectLink::UnreadyNodes);
    let interval = DisruptionState::from_counts(not_ready, nodes).eviction_interval(nodes)?;
    let timeout_left = settings.eviction_timeout.saturating_sub(time_since_heartbeat(view, node, now));
    let earliest = now.checked_add(timeout_left).ok()?;
    let wait = settings.eviction_timeout.saturating_sub(settings.node_timeout);
    let unreachable = view.related(&ObjectLink::UnreachableNodes);
    let mut lost: Vec<(Timestamp, &str)> =
        unreachable.iter().filter_map(|node| Some((unreachable_since(node)?, node.name()))).collect();
    lost.sort_unstable();
    let mut previous: Option<Timestamp> = None;
    for (since, name) in lost {
        let due = since.checked_add(wait).ok()?;
        let scheduled = previous
            .and_then(|previous| previous.checked_add(interval).ok())
            .map_or(due, |next| next.max(due));
        if name == node.name() {
            return Some(scheduled.max(earliest));
        }
        previous = Some(scheduled);
    }
    None
}

fn unreachable_since(node: &Object) -> Option<Timestamp> {
    unreachable_taint(node)?.time_added?.parse().ok()
}

fn unreachable_taint(node: &Object) -> Option<Taint> {
    evicting_taints(node).into_iter().find(|taint| taint.key == UNREACHABLE)
}

#[cfg(test)]
mod tests;
