//! Pod garbage collection: deletes pods of nodes that no longer exist without waiting for an agent.
//! A node counts as gone if it was deleted, or if it is not ready and has the taint
//! `node.kubernetes.io/out-of-service`.
//!
//! Terminated pods are kept for their logs, up to a limit. Beyond it, the oldest are deleted.
//! Pods that no Job will count lose their tracking finalizer.

use std::cmp::Reverse;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::pod;

use crate::controller::{Controller, ObjectKey};
use crate::nodes::node_health;
use crate::object_link::{ObjectLink, is_settled_node};
use crate::plan::Plan;
use crate::pods;
use crate::resources::{NODES, PODS};
use crate::view::ClusterView;
use crate::workloads::job::tracking;

const COMPONENT: &str = "pod-garbage-collector";
/// The maximum number of terminated pods, as in Kubernetes.
const MAX_TERMINATED_PODS: usize = 12_500;
/// The excess at which a clean-up starts, so that not every terminated pod causes one.
const CLEAN_UP_SLACK: usize = 500;

/// The pod garbage collector.
pub(crate) struct PodGc;

impl Controller for PodGc {
    fn name(&self) -> &'static str {
        "pod-gc"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let mut keys = tracking::abandoned_keys(view, resource, object);
        let node = match resource {
            NODES => object.name(),
            PODS => pod::spec::NODE_NAME.get(object),
            _ => "",
        };
        if resource == PODS && pod::is_terminal(object) && has_too_many_terminated(view) {
            keys.push(terminated_pods_key());
        } else if !node.is_empty() && node_presence(view, node) != NodePresence::Present {
            keys.push(ObjectKey::new(NODES, "", node));
        }
        keys
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if *key == terminated_pods_key() {
            delete_oldest_terminated(view, &mut plan);
        } else if key.resource == NODES {
            delete_pods_of_gone_node(view, &key.name, now, &mut plan);
        } else if let Some(pod) = view.get(PODS, &key.namespace, &key.name)
            && tracking::is_abandoned(view, &pod)
        {
            tracking::release(&pod, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        let mut nodes = view.nodes_with_pods();
        let tracked = view.related(&ObjectLink::TrackedPods);
        let abandoned = tracked.iter().flat_map(|pod| tracking::abandoned_keys(view, PODS, pod));
        nodes.retain(|node| node_presence(view, node) != NodePresence::Present);
        let gone = nodes.into_iter().map(|node| ObjectKey::new(NODES, "", node));
        gone.chain(abandoned).chain(has_too_many_terminated(view).then(terminated_pods_key)).collect()
    }
}

fn delete_pods_of_gone_node(view: &dyn ClusterView, node: &str, now: Timestamp, plan: &mut Plan) {
    let presence = node_presence(view, node);
    for pod in view.pods_on(node).iter().filter(|pod| !pods::is_force_deleted(pod)) {
        if presence == NodePresence::Deleted
            || (presence == NodePresence::OutOfService && pod.is_terminating())
        {
            let message = format!("PodGC: node {node} is gone");
            pods::mark_disrupted(pod, "DeletionByPodGC", &message, now, plan);
            plan.delete_with_grace(PODS, pod, Some(0));
            plan.record(COMPONENT, pod, "DeletingPod", message);
        }
    }
}

/// The key that stands for all terminated pods.
fn terminated_pods_key() -> ObjectKey {
    ObjectKey::new(PODS, "", "*")
}

fn has_too_many_terminated(view: &dyn ClusterView) -> bool {
    view.count_terminated_pods() > MAX_TERMINATED_PODS + CLEAN_UP_SLACK
}

/// Deletes the oldest terminated pods beyond the limit.
fn delete_oldest_terminated(view: &dyn ClusterView, plan: &mut Plan) {
    if !has_too_many_terminated(view) {
        return;
    }
    let mut terminated = view.terminated_pods();
    terminated.sort_by_cached_key(|pod| Reverse(metadata::CREATION_TIMESTAMP.find(pod)));
    terminated.iter().skip(MAX_TERMINATED_PODS).for_each(|pod| plan.delete(PODS, pod));
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum NodePresence {
    Present,
    OutOfService,
    Deleted,
}

fn node_presence(view: &dyn ClusterView, node: &str) -> NodePresence {
    if is_settled_node(view, node) {
        return NodePresence::Present;
    }
    let Some(node) = view.get(NODES, "", node) else { return NodePresence::Deleted };
    if node_health::is_out_of_service(&node) { NodePresence::OutOfService } else { NodePresence::Present }
}

#[cfg(test)]
mod tests;
