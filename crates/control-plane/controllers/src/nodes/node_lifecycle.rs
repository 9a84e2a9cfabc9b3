//! Node lifecycle: sets the `Ready` condition of nodes without heartbeats to `Unknown`, and marks
//! their pods as not ready. It also maintains the taints that follow from conditions, and the
//! legacy names of node labels.
//!
//! [`crate::nodes::taint_eviction`] evicts the pods.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_json::json;
use xebec_model::ConditionStatus::{False, True, Unknown};
use xebec_model::object::metadata;
use xebec_model::taint::{MEMORY_PRESSURE, NOT_READY, Taint, UNREACHABLE, taints};
use xebec_model::{TaintEffect, condition, node, pod};

use crate::conditions::{self, NewCondition};
use crate::controller::{Controller, ObjectKey};
use crate::nodes::node_health;
use crate::object_link::is_settled_node;
use crate::plan::Plan;
use crate::resources::{LEASES, NODES};
use crate::view::ClusterView;

const COMPONENT: &str = "node-controller";
/// The reason of a `Ready` condition that this controller wrote.
const HEARTBEAT_LOST: &str = "NodeStatusUnknown";
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(100);
const UNSCHEDULABLE: &str = "node.kubernetes.io/unschedulable";

/// Conditions other than `Ready`, with the taint that each causes while it is true.
const CONDITION_TAINTS: [(&str, &str); 4] = [
    ("MemoryPressure", MEMORY_PRESSURE),
    ("DiskPressure", "node.kubernetes.io/disk-pressure"),
    ("PIDPressure", "node.kubernetes.io/pid-pressure"),
    ("NetworkUnavailable", "node.kubernetes.io/network-unavailable"),
];

/// Labels and their legacy names.
const LEGACY_LABELS: [(&str, &str); 2] =
    [("kubernetes.io/os", "beta.kubernetes.io/os"), ("kubernetes.io/arch", "beta.kubernetes.io/arch")];

/// The node lifecycle controller.
pub(crate) struct NodeLifecycle;

impl Controller for NodeLifecycle {
    fn name(&self) -> &'static str {
        "node-lifecycle"
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let is_node_lease = resource == LEASES && object.namespace() == node_health::LEASE_NAMESPACE;
        if resource == NODES || is_node_lease {
            vec![ObjectKey::new(NODES, "", object.name())]
        } else {
            Vec::new()
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if is_settled_node(view, &key.name)
            && let Some(left) = node_health::time_until_timeout(view, &key.name, now)
        {
            plan.requeue(left.max(MIN_CHECK_INTERVAL));
        } else if let Some(node) = view.get(NODES, "", &key.name) {
            sync(view, &node, now, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(NODES)
    }
}

/// Whether a node needs nothing for as long as its heartbeats arrive.
pub(crate) fn is_settled(node: &Object) -> bool {
    node_health::is_ready(node)
        && taints(node).iter().all(|taint| taint.effect != TaintEffect::NoExecute)
        && with_taints_and_labels(node, Timestamp::UNIX_EPOCH) == *node
}

/// Writes the node once, since each write needs the current resourceVersion: the status first, and
/// taints and labels once the status is unchanged.
fn sync(view: &dyn ClusterView, node: &Object, now: Timestamp, plan: &mut Plan) {
    let elapsed = node_health::time_since_heartbeat(view, node, now);
    let timeout = view.settings().node_timeout;
    if elapsed < timeout {
        plan.requeue(timeout.saturating_sub(elapsed).max(MIN_CHECK_INTERVAL));
    }
    let mut updated = node.clone();
    update_ready_condition(view, &mut updated, elapsed >= timeout, now);
    if updated != *node {
        let ready = node_health::is_ready(&updated);
        plan.update_status(node, updated);
        let reason = if ready { "NodeReady" } else { "NodeNotReady" };
        let message = format!("Node {} status is now: {reason}", node.name());
        plan.record(COMPONENT, node, reason, message);
    } else {
        plan.update(node, with_taints_and_labels(node, now));
    }
    if condition::STATUS.is(condition::get(node, "Ready"), Unknown) && elapsed >= timeout {
        mark_pods_not_ready(view, node, now, plan);
    }
}

/// Sets `Ready` to `Unknown` after a missed heartbeat, and back to `True` when the heartbeats
/// resume. The agent then reports its actual status.
fn update_ready_condition(view: &dyn ClusterView, node: &mut Object, timed_out: bool, now: Timestamp) {
    let unknown = condition::STATUS.is(condition::get(node, "Ready"), Unknown);
    if timed_out && !unknown {
        let message = "Kubelet stopped posting node status.".to_owned();
        let condition = NewCondition { kind: "Ready", status: Unknown, reason: HEARTBEAT_LOST, message };
        conditions::set(node, &condition, now);
    }
    let marked = unknown && conditions::reason(node, "Ready") == HEARTBEAT_LOST;
    if !timed_out && marked && node_health::is_heard(view, node.name(), now) {
        let message = "the node's agent resumed its heartbeats".to_owned();
        let condition = NewCondition { kind: "Ready", status: True, reason: "KubeletReady", message };
        conditions::set(node, &condition, now);
    }
}

/// Copies label values to the legacy names.
fn copy_legacy_labels(node: &mut Object) {
    for (name, legacy_name) in LEGACY_LABELS {
        if let Some(value) = metadata::LABELS.get(node).get(name).map(str::to_owned) {
            metadata::LABELS.insert(node, legacy_name, value);
        }
    }
}

/// Updates the taints that follow from conditions and `spec.unschedulable`, and the legacy labels.
/// Other taints are unchanged.
fn with_taints_and_labels(node: &Object, now: Timestamp) -> Object {
    let desired = expected_taints(node);
    let is_managed = |taint: &Taint| {
        let keys = CONDITION_TAINTS.iter().map(|(_, key)| *key);
        keys.chain([UNREACHABLE, NOT_READY, UNSCHEDULABLE]).any(|key| key == taint.key)
    };
    let same = |a: &Taint, b: &Taint| a.key == b.key && a.effect == b.effect;
    let mut list: Vec<_> = node::spec::TAINTS.get(node).cloned().collect();
    list.retain(|entry| {
        entry
            .to_taint()
            .is_none_or(|taint| !is_managed(&taint) || desired.iter().any(|other| same(other, &taint)))
    });
    let stored = taints(node);
    for taint in desired.iter().filter(|taint| !stored.iter().any(|other| same(other, taint))) {
        list.push(json!({"key": taint.key, "effect": taint.effect, "timeAdded": rfc3339(now)}).into());
    }
    let mut new = node.clone();
    copy_legacy_labels(&mut new);
    node::spec::TAINTS.set_or_omit(&mut new, list);
    new
}

/// The taints that follow from the node's status. A node that has not reported its status gets no
/// new pods. A node that is not ready or not reachable also loses its pods after some time.
fn expected_taints(node: &Object) -> Vec<Taint> {
    let both = |key| vec![Taint::new(key, TaintEffect::NoSchedule), Taint::new(key, TaintEffect::NoExecute)];
    let ready = condition::get(node, "Ready");
    let mut desired = match condition::STATUS.find(ready) {
        Some(True) => Vec::new(),
        Some(False) => both(NOT_READY),
        _ if condition::STATUS.is_set(ready) => both(UNREACHABLE),
        _ => vec![Taint::new(NOT_READY, TaintEffect::NoSchedule)],
    };
    for (condition, key) in CONDITION_TAINTS {
        if condition::is_true(node, condition) {
            desired.push(Taint::new(key, TaintEffect::NoSchedule));
        }
    }
    if node::spec::UNSCHEDULABLE.get(node) {
        desired.push(Taint::new(UNSCHEDULABLE, TaintEffect::NoSchedule));
    }
    desired
}

/// Marks the pods of an unreachable node as not ready, which removes them from the endpoints.
/// While no other node is healthy they stay: they may still serve, and nothing else does.
fn mark_pods_not_ready(view: &dyn ClusterView, node: &Object, now: Timestamp, plan: &mut Plan) {
    let mut ready = view.pods_on(node.name());
    ready.retain(pod::is_ready);
    if !ready.is_empty() && node_health::healthy_peers(view, node, now).next().is_none() {
        plan.requeue(Duration::from_secs(1));
        return;
    }
    for pod in &ready {
        let mut marked = pod.clone();
        let message = "the pod's node stopped sending heartbeats".to_owned();
        let condition = NewCondition { kind: "Ready", status: False, reason: "NodeNotReady", message };
        conditions::set(&mut marked, &condition, now);
        plan.update_status(pod, marked);
        plan.warn(COMPONENT, pod, "NodeNotReady", "Node is not ready".to_owned());
    }
}

#[cfg(test)]
mod tests;
