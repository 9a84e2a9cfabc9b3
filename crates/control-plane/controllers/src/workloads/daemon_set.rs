//! DaemonSet: runs one pod on every node that the template's affinity and tolerations allow.
//!
//! A pod is tied to its node by node affinity, as in Kubernetes, so that the scheduler checks
//! resources and ports, and reports why a pod does not fit. Pods tolerate nodes that are not ready
//! or not reachable, and stay there. Each revision of the template is kept as a ControllerRevision
//! for rollbacks.
//!
//! A set has one key for each node, which keeps that node's pod ([`node_pods`]). The key of the set
//! itself does what needs all nodes: adoption, revisions, the rolling update and the status.

mod node_pods;
mod placement;
mod rolling_update;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::daemon_set::status;
use xebec_model::object::metadata;
use xebec_model::pod;
use xebec_model::pod::spec::affinity::node_affinity::REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION as REQUIRED_AFFINITY;

use crate::controller::{Controller, ObjectKey};
use crate::object_update::ObjectUpdate;
use crate::owner::{claim_one, controller_name, owner_selector};
use crate::plan::Plan;
use crate::resources::{CONTROLLER_REVISIONS, DAEMON_SETS, NODES, PODS};
use crate::view::ClusterView;
use crate::workloads::controller_revisions::{self, hash_label, template_hash};
use crate::workloads::replica_set::owner_keys;
use crate::{pods, workloads};

use node_pods::NodePods;
pub(crate) use placement::target_node;
use placement::{Placement, PlacementRules};

const COMPONENT: &str = "daemonset-controller";

/// The DaemonSet controller.
pub(crate) struct DaemonSet;

impl Controller for DaemonSet {
    fn name(&self) -> &'static str {
        "daemonset"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let namespace = object.namespace();
        let owner = controller_name(object, "DaemonSet");
        match (resource, owner) {
            (DAEMON_SETS, _) if status::OBSERVED_GENERATION.get(object) == object.generation() => {
                vec![ObjectKey::from_object(DAEMON_SETS, object)]
            }
            (DAEMON_SETS, _) => set_keys(namespace, object.name(), view.names(NODES)),
            (CONTROLLER_REVISIONS, Some(set)) => set_keys(namespace, set, view.names(NODES)),
            (PODS, _) => keys_for_pod(view, object, owner),
            (CONTROLLER_REVISIONS, None) => owner_keys(view, object, "DaemonSet", DAEMON_SETS),
            (NODES, _) => keys_for_node(view, object),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let (name, node) = key.name.split_once('/').unwrap_or((&key.name, ""));
        let Some(set) = view.get(DAEMON_SETS, &key.namespace, name) else { return plan };
        if node.is_empty() {
            sync(view, key, &set, now, &mut plan);
        } else if !set.is_terminating()
            && let Some(node) = view.get(NODES, "", node)
        {
            node_pods::sync(view, key, &set, &node, now, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        let sets = view.object_keys(DAEMON_SETS);
        sets.iter().flat_map(|set| set_keys(&set.namespace, &set.name, view.names(NODES))).collect()
    }
}

/// The keys of a set on these nodes, and then its own.
fn set_keys(namespace: &str, set: &str, nodes: impl IntoIterator<Item = String>) -> Vec<ObjectKey> {
    let on_nodes = nodes.into_iter().map(|node| node_pods::key(namespace, set, &node));
    on_nodes.chain([ObjectKey::new(DAEMON_SETS, namespace, set)]).collect()
}

/// The keys of a pod's set or of those that could adopt it, and of the set that a user has just taken it from.
fn keys_for_pod(view: &dyn ClusterView, pod: &Object, owner: Option<&str>) -> Vec<ObjectKey> {
    let keys_of = |set: &str| set_keys(pod.namespace(), set, target_node(pod));
    let mut keys = owner.map_or_else(|| owner_keys(view, pod, "DaemonSet", DAEMON_SETS), keys_of);
    // Every pod that a set has created has a node affinity.
    let previous = REQUIRED_AFFINITY.json(pod).and_then(|_| view.previous(PODS, pod.namespace(), pod.name()));
    let former_set = previous.as_ref().and_then(|previous| controller_name(previous, "DaemonSet"));
    keys.extend(former_set.filter(|set| Some(*set) != owner).into_iter().flat_map(keys_of));
    keys
}

/// The keys of the sets whose placement on a node has changed.
fn keys_for_node(view: &dyn ClusterView, node: &Object) -> Vec<ObjectKey> {
    let update = ObjectUpdate::read(view, NODES, node);
    let sets = view.scan(DAEMON_SETS, None).filter(|set| {
        let rules = PlacementRules::new(set);
        update.changes(|node| rules.for_node(node))
    });
    sets.flat_map(|set| set_keys(set.namespace(), set.name(), [node.name().to_owned()])).collect()
}

fn sync(view: &dyn ClusterView, key: &ObjectKey, set: &Object, now: Timestamp, plan: &mut Plan) {
    let selector = owner_selector(set);
    let candidates = view.scan_dependents(PODS, set.namespace(), set.uid(), selector.as_ref());
    let claimed = candidates.filter_map(|pod| claim_one(set, selector.as_ref(), pod, plan));
    let (mut nodes_by_name, pods_of_deleted_nodes) = group_by_node(view, set, claimed);
    let mut new = set.clone();
    if set.is_terminating() {
        let rollout = RolloutContext::new(set, template_hash(set), now);
        return update_status(&rollout, new, &nodes_by_name, plan);
    }
    let hashes: BTreeSet<String> =
        nodes_by_name.values().flat_map(|node_pods| &node_pods.pods).map(hash_label).collect();
    let in_use = |revision: &Object| hashes.contains(&hash_label(revision));
    let Some(revision) = controller_revisions::sync(view, &mut new, &in_use, plan) else {
        return plan.update_status(set, new);
    };
    // Pods that ran on deleted nodes are removed by the pod garbage collector.
    pods_of_deleted_nodes
        .iter()
        .filter(|pod| pod::node_name(pod).is_none() && !pod.is_terminating())
        .for_each(|pod| workloads::delete_pod(COMPONENT, set, pod, plan));
    let rollout = RolloutContext::new(set, hash_label(&revision), now);
    for node_pods in nodes_by_name.values_mut() {
        // The key of their node deletes them.
        node_pods.take_surplus(&rollout);
    }
    let surge_nodes = rolling_update::advance(&rollout, &mut nodes_by_name, plan);
    update_status(&rollout, new, &nodes_by_name, plan);
    node_pods::create_pods(view, key, &rollout, &surge_nodes, plan);
}

/// The pods of each node, and those whose node was deleted.
fn group_by_node(
    view: &dyn ClusterView,
    set: &Object,
    pods: impl Iterator<Item = Object>,
) -> (BTreeMap<String, NodePods>, Vec<Object>) {
    let mut pods_by_node: BTreeMap<String, Vec<Object>> = BTreeMap::new();
    for (node, pod) in pods.filter_map(|pod| Some((target_node(&pod)?, outline(&pod)))) {
        pods_by_node.entry(node).or_default().push(pod);
    }
    let rules = PlacementRules::new(set);
    let with_pods = |node: Object| {
        let pods = pods_by_node.remove(node.name()).unwrap_or_default();
        (node.name().to_owned(), NodePods::new(rules.for_node(&node), pods))
    };
    let nodes_by_name = view.scan(NODES, None).map(with_pods).collect();
    (nodes_by_name, pods_by_node.into_values().flatten().collect())
}

/// What the set's own key needs of a pod. The whole pods of 5,000 nodes would take 200 MiB.
fn outline(whole: &Object) -> Object {
    let mut outline = Object::default();
    for field in [
        metadata::NAMESPACE.untyped(),
        metadata::NAME.untyped(),
        metadata::UID.untyped(),
        metadata::LABELS.untyped(),
        metadata::CREATION_TIMESTAMP.untyped(),
        metadata::DELETION_TIMESTAMP.untyped(),
        pod::spec::NODE_NAME.untyped(),
        pod::status::PHASE.untyped(),
        pod::status::CONDITIONS.untyped(),
    ] {
        field.copy(whole, &mut outline);
    }
    outline
}

/// The context of one reconcile.
struct RolloutContext<'a> {
    set: &'a Object,
    /// The hash of the current template.
    hash: String,
    min_ready: Duration,
    now: Timestamp,
}

impl<'a> RolloutContext<'a> {
    fn new(set: &'a Object, hash: String, now: Timestamp) -> Self {
        Self { set, hash, min_ready: workloads::min_ready(set), now }
    }

    fn is_current(&self, pod: &Object) -> bool {
        hash_label(pod) == self.hash
    }

    fn is_available(&self, pod: &Object) -> bool {
        pods::time_until_available(pod, self.min_ready, self.now).is_some_and(|wait| wait.is_zero())
    }
}

/// Writes the status. `new` may already contain some changes.
fn update_status(
    rollout: &RolloutContext<'_>,
    mut new: Object,
    nodes_by_name: &BTreeMap<String, NodePods>,
    plan: &mut Plan,
) {
    let set = rollout.set;
    let mut desired = 0;
    let mut current = 0;
    let mut misscheduled = 0;
    let mut ready = 0;
    let mut available = 0;
    let mut updated = 0;
    for node_pods in nodes_by_name.values() {
        let pod = node_pods.active_pod();
        if node_pods.placement != Placement::Run {
            misscheduled += i64::from(pod.is_some());
            continue;
        }
        desired += 1;
        let Some(pod) = pod else { continue };
        current += 1;
        updated += i64::from(rollout.is_current(pod));
        let wait = pods::time_until_available(pod, rollout.min_ready, rollout.now);
        ready += i64::from(wait.is_some());
        available += i64::from(wait.is_some_and(|wait| wait.is_zero()));
        wait.filter(|wait| !wait.is_zero()).into_iter().for_each(|wait| plan.requeue(wait));
    }
    status::CURRENT_NUMBER_SCHEDULED.set(&mut new, current);
    status::NUMBER_MISSCHEDULED.set(&mut new, misscheduled);
    status::DESIRED_NUMBER_SCHEDULED.set(&mut new, desired);
    status::NUMBER_READY.set(&mut new, ready);
    status::OBSERVED_GENERATION.set_or_omit(&mut new, set.generation());
    status::UPDATED_NUMBER_SCHEDULED.set_or_omit(&mut new, updated);
    status::NUMBER_AVAILABLE.set_or_omit(&mut new, available);
    status::NUMBER_UNAVAILABLE.set_or_omit(&mut new, desired - available);
    plan.update_status(set, new);
}

#[cfg(test)]
mod tests;
