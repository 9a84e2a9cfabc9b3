//! The pods of one DaemonSet on one node: creates the missing pod, and deletes those that must go. Reads
//! nothing about other nodes.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::pod;
use xebec_model::proxy_pod::is_proxy_pod;

use super::placement::{self, Placement, PlacementRules};
use super::{COMPONENT, RolloutContext, rolling_update};
use crate::api::namespace::is_namespace_terminating;
use crate::controller::ObjectKey;
use crate::object_link::ObjectLink;
use crate::owner::owner_selector;
use crate::plan::Plan;
use crate::pods;
use crate::resources::{DAEMON_SETS, PODS};
use crate::view::ClusterView;
use crate::workloads::controller_revisions::{self, hash_label};
use crate::workloads::delete_pod;

/// A node's placement and the set's pods on it.
pub(super) struct NodePods {
    pub(super) placement: Placement,
    /// Oldest first, including terminating pods.
    pub(super) pods: Vec<Object>,
}

impl NodePods {
    pub(super) fn new(placement: Placement, mut pods: Vec<Object>) -> Self {
        pods.sort_by_key(|pod| metadata::CREATION_TIMESTAMP.find(pod));
        Self { placement, pods }
    }

    /// The oldest pod that is active.
    pub(super) fn active_pod(&self) -> Option<&Object> {
        self.pods.iter().find(|pod| pod::is_active(pod))
    }

    /// Takes out the active pods that are too many, or that may not run on the node.
    pub(super) fn take_surplus(&mut self, rollout: &RolloutContext<'_>) -> Vec<Object> {
        let active = || self.pods.iter().filter(|pod| pod::is_active(pod));
        let surplus: Vec<Object> = if self.placement == Placement::Evict {
            active().cloned().collect()
        } else if rolling_update::uses_surge(rollout.set) {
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
        self.pods.retain(|pod| surplus.iter().all(|other| other.uid() != pod.uid()));
        surplus
    }
}

/// The key of a set's pods on a node. Neither name can contain a slash.
pub(super) fn key(namespace: &str, set: &str, node: &str) -> ObjectKey {
    ObjectKey::new(DAEMON_SETS, namespace, format!("{set}/{node}"))
}

pub(super) fn sync(
    view: &dyn ClusterView,
    key: &ObjectKey,
    set: &Object,
    node: &Object,
    now: Timestamp,
    plan: &mut Plan,
) {
    // The set's own key adopts pods before it writes the revision, which queues this key again.
    let Some(revision) = controller_revisions::find_current(view, set) else { return };
    let rollout = RolloutContext::new(set, hash_label(&revision), now);
    let mut owned = view.related(&ObjectLink::DaemonPodsOfNode(set.uid().into(), node.name().into()));
    let selector = owner_selector(set);
    let is_selected = |pod: &Object| selector.as_ref().is_some_and(|selector| selector.matches(pod));
    owned.retain(|pod| pod.namespace() == set.namespace() && is_selected(pod));
    let mut node_pods = NodePods::new(PlacementRules::new(set).for_node(node), owned);
    delete_failed_pods(&rollout, node.name(), &node_pods, plan);
    node_pods.take_surplus(&rollout).iter().for_each(|pod| delete_pod(COMPONENT, set, pod, plan));
    let waits_for_successor = |pod: &Object| pod.is_terminating() && is_proxy_pod(pod);
    if node_pods.placement == Placement::Run && node_pods.pods.iter().all(waits_for_successor) {
        create_pods(view, key, &rollout, &[node.name().to_owned()], plan);
    }
}

/// Creates a pod on each of these nodes.
pub(super) fn create_pods(
    view: &dyn ClusterView,
    key: &ObjectKey,
    rollout: &RolloutContext<'_>,
    nodes: &[String],
    plan: &mut Plan,
) {
    if nodes.is_empty() || is_namespace_terminating(view, rollout.set.namespace()) {
        return;
    }
    if let Some(error) = view.last_rejection(key) {
        // The event comes first, since the driver stops at the first create that fails.
        plan.warn(COMPONENT, rollout.set, "FailedCreate", format!("Error creating: {error}"));
    }
    for pod in plan.create_while_room(nodes.iter().map(|node| placement::new_daemon_pod(rollout, node))) {
        plan.record(COMPONENT, rollout.set, "SuccessfulCreate", format!("Created pod: {}", pod.name()));
    }
}

fn delete_failed_pods(rollout: &RolloutContext<'_>, node: &str, node_pods: &NodePods, plan: &mut Plan) {
    let set = rollout.set;
    for failed in node_pods.pods.iter().filter(|pod| pod::is_terminal(pod) && !pod.is_terminating()) {
        if let Some(wait) = pods::replacement_delay(failed, rollout.now) {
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
}
