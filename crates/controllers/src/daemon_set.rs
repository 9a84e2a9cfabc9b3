//! DaemonSet: runs one pod on every node that the template's affinity and tolerations allow.
//!
//! A pod is tied to its node by node affinity, as in Kubernetes, so that the scheduler checks
//! resources and ports, and reports why a pod does not fit. Pods tolerate nodes that are not ready
//! or not reachable, and stay there. Each revision of the template is kept as a ControllerRevision
//! for rollbacks.

mod placement;
mod rolling_update;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use xebec_api::object::Object;

use crate::controller::{Controller, ObjectKey};
use crate::controller_revisions::{self, hash_label, template_hash};
use crate::fields::{daemon_set, object, pod, workload};
use crate::namespace::is_namespace_terminating;
use crate::owner::{candidates, claim};
use crate::plan::Plan;
use crate::replica_set::owner_keys;
use crate::resources::{CONTROLLER_REVISIONS, DAEMON_SETS, NODES, PODS};
use crate::view::ClusterView;
use crate::{pods, workloads};

use placement::Placement;

const COMPONENT: &str = "daemonset-controller";

/// The DaemonSet controller.
pub(crate) struct DaemonSet;

impl Controller for DaemonSet {
    fn name(&self) -> &'static str {
        "daemonset"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            DAEMON_SETS => vec![ObjectKey::from_object(DAEMON_SETS, object)],
            PODS | CONTROLLER_REVISIONS => owner_keys(view, object, "DaemonSet", DAEMON_SETS),
            NODES => self.initial_keys(view),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if let Some(set) = view.get(DAEMON_SETS, &key.namespace, &key.name) {
            sync(view, key, &set, now, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.list(DAEMON_SETS, None).iter().map(|set| ObjectKey::from_object(DAEMON_SETS, set)).collect()
    }
}

/// A node's placement and the set's pods on it.
struct NodePods {
    placement: Placement,
    /// Oldest first, including terminating pods.
    pods: Vec<Object>,
}

impl NodePods {
    /// The oldest pod that is active.
    fn active_pod(&self) -> Option<&Object> {
        self.pods.iter().find(|pod| pods::is_active(pod))
    }
}

fn sync(view: &dyn ClusterView, key: &ObjectKey, set: &Object, now: Timestamp, plan: &mut Plan) {
    let claimed = claim(set, candidates(view, PODS, set), plan);
    let mut nodes_by_name: BTreeMap<String, NodePods> = BTreeMap::new();
    for node in view.list(NODES, None) {
        let placement = placement::for_node(set, &node);
        nodes_by_name.insert(node.name().to_owned(), NodePods { placement, pods: Vec::new() });
    }
    let mut pods_of_deleted_nodes = Vec::new();
    for pod in claimed {
        let Some(node) = placement::target_node(&pod) else { continue };
        match nodes_by_name.get_mut(&node) {
            Some(node_pods) => node_pods.pods.push(pod),
            None if pod::NODE_NAME.get(&pod).is_empty() => pods_of_deleted_nodes.push(pod),
            None => {}
        }
    }
    let created = |pod: &Object| object::CREATION_TIMESTAMP.get(pod);
    nodes_by_name.values_mut().for_each(|node_pods| node_pods.pods.sort_by_key(created));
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
    // These pods are pending for nodes that were deleted. Pods that ran on such nodes are removed
    // by the pod garbage collector.
    pods_of_deleted_nodes
        .iter()
        .filter(|pod| !pod.is_terminating())
        .for_each(|pod| delete_pod(set, pod, plan));
    let rollout = RolloutContext::new(set, hash_label(&revision), now);
    for (node, node_pods) in &mut nodes_by_name {
        delete_surplus_pods(&rollout, node, node_pods, plan);
    }
    let needs_pod = |node_pods: &NodePods| node_pods.placement == Placement::Run && node_pods.pods.is_empty();
    let without_pod =
        nodes_by_name.iter().filter(|(_, node_pods)| needs_pod(node_pods)).map(|(node, _)| node.clone());
    let mut nodes: Vec<String> = without_pod.collect();
    nodes.extend(rolling_update::advance(&rollout, &mut nodes_by_name, plan));
    if is_namespace_terminating(view, set.namespace()) {
        nodes.clear();
    }
    if let Some(error) = view.last_rejection(key).filter(|_| !nodes.is_empty()) {
        // The event comes first, since the driver stops at the first create that fails.
        plan.warn(COMPONENT, set, "FailedCreate", format!("Error creating: {error}"));
        update_status(&rollout, new, &nodes_by_name, plan);
        return create_pods(&rollout, &nodes, &mut nodes_by_name, plan);
    }
    create_pods(&rollout, &nodes, &mut nodes_by_name, plan);
    update_status(&rollout, new, &nodes_by_name, plan);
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

/// Creates a pod on each of these nodes.
fn create_pods(
    rollout: &RolloutContext<'_>,
    nodes: &[String],
    nodes_by_name: &mut BTreeMap<String, NodePods>,
    plan: &mut Plan,
) {
    let new_pods =
        nodes.iter().enumerate().map(|(salt, node)| placement::new_daemon_pod(rollout, node, salt));
    let new_pods: Vec<Object> = new_pods.collect();
    // Consecutive creates are committed together.
    new_pods.iter().for_each(|pod| plan.create(pod.clone()));
    for pod in &new_pods {
        let message = format!("Created pod: {}", pod.name());
        plan.record(COMPONENT, rollout.set, "SuccessfulCreate", message);
    }
    for (node, pod) in nodes.iter().zip(new_pods) {
        if let Some(node_pods) = nodes_by_name.get_mut(node) {
            node_pods.pods.push(pod);
        }
    }
}

/// Deletes failed pods, surplus pods, and pods that may not run on the node.
fn delete_surplus_pods(rollout: &RolloutContext<'_>, node: &str, node_pods: &mut NodePods, plan: &mut Plan) {
    let (set, now) = (rollout.set, rollout.now);
    for failed in node_pods.pods.iter().filter(|pod| pods::is_terminal(pod) && !pod.is_terminating()) {
        if let Some(wait) = pods::replacement_delay(failed, now) {
            plan.requeue(wait);
            continue;
        }
        plan.delete(PODS, failed);
        let message = format!(
            "Found failed daemon pod {}/{} on node {node}, will try to kill it",
            set.namespace(),
            failed.name()
        );
        plan.warn(COMPONENT, set, "FailedDaemonPod", message);
    }
    let active = || node_pods.pods.iter().filter(|pod| pods::is_active(pod));
    let surplus: Vec<Object> = if node_pods.placement == Placement::Evict {
        active().cloned().collect()
    } else if rolling_update::uses_surge(set) {
        // During an update with surge, one pod of the current template and one older pod may run
        // side by side. Available pods are kept first.
        let mut all: Vec<&Object> = active().collect();
        all.sort_by_key(|pod| !rollout.is_available(pod));
        let (current, old): (Vec<&Object>, Vec<&Object>) =
            all.into_iter().partition(|pod| rollout.is_current(pod));
        current.into_iter().skip(1).chain(old.into_iter().skip(1)).cloned().collect()
    } else {
        active().skip(1).cloned().collect()
    };
    for pod in &surplus {
        delete_pod(set, pod, plan);
        node_pods.pods.retain(|other| other.uid() != pod.uid());
    }
}

fn delete_pod(set: &Object, pod: &Object, plan: &mut Plan) {
    plan.delete(PODS, pod);
    plan.record(COMPONENT, set, "SuccessfulDelete", format!("Deleted pod: {}", pod.name()));
}

/// Writes the status. `new` may already contain some changes.
fn update_status(
    rollout: &RolloutContext<'_>,
    mut new: Object,
    nodes_by_name: &BTreeMap<String, NodePods>,
    plan: &mut Plan,
) {
    let set = rollout.set;
    let (mut desired, mut current, mut misscheduled, mut ready, mut available, mut updated) =
        (0, 0, 0, 0, 0, 0);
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
    daemon_set::CURRENT_NUMBER_SCHEDULED.set(&mut new, current);
    daemon_set::NUMBER_MISSCHEDULED.set(&mut new, misscheduled);
    daemon_set::DESIRED_NUMBER_SCHEDULED.set(&mut new, desired);
    daemon_set::NUMBER_READY.set(&mut new, ready);
    workload::OBSERVED_GENERATION.set_or_omit(&mut new, set.generation());
    daemon_set::UPDATED_NUMBER_SCHEDULED.set_or_omit(&mut new, updated);
    daemon_set::NUMBER_AVAILABLE.set_or_omit(&mut new, available);
    daemon_set::NUMBER_UNAVAILABLE.set_or_omit(&mut new, desired - available);
    plan.update_status(set, new);
}

#[cfg(test)]
mod tests;
