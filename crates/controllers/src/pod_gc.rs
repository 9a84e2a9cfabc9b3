//! Pod garbage collection: deletes pods of nodes that no longer exist without waiting for an agent.
//! A node counts as gone if it was deleted, or if it is not ready and has the taint
//! `node.kubernetes.io/out-of-service`.
//!
//! Terminated pods are kept for their logs, up to a limit. Beyond it, the oldest are deleted.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use jiff::Timestamp;
use xebec_api::object::Object;

use crate::controller::{Controller, ObjectKey};
use crate::fields::{object, pod};
use crate::plan::Plan;
use crate::resources::{NODES, PODS};
use crate::view::ClusterView;
use crate::{node_health, pods};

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
        let node = match resource {
            NODES => object.name(),
            PODS if pods::is_terminal(object) && has_too_many_terminated(view) => {
                return vec![terminated_pods_key()];
            }
            PODS => pod::NODE_NAME.get(object),
            _ => "",
        };
        let is_unavailable = !node.is_empty() && node_presence(view, node) != NodePresence::Present;
        if is_unavailable { vec![ObjectKey::new(NODES, "", node)] } else { Vec::new() }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if *key == terminated_pods_key() {
            delete_oldest_terminated(view, &mut plan);
            return plan;
        }
        let presence = node_presence(view, &key.name);
        for pod in view.pods_on(&key.name) {
            if presence == NodePresence::Deleted
                || (presence == NodePresence::OutOfService && pod.is_terminating())
            {
                plan.delete_with_grace(PODS, &pod, Some(0));
                let message = format!("PodGC: node {} is gone", key.name);
                plan.record(COMPONENT, &pod, "DeletingPod", message);
            }
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        let pods = view.list(PODS, None);
        let nodes: BTreeSet<&str> = pods.iter().map(|pod| pod::NODE_NAME.get(pod)).collect();
        let gone = nodes
            .into_iter()
            .filter(|node| !node.is_empty() && node_presence(view, node) != NodePresence::Present);
        let gone = gone.map(|node| ObjectKey::new(NODES, "", node));
        gone.chain(has_too_many_terminated(view).then(terminated_pods_key)).collect()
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
    terminated.sort_by_cached_key(|pod| Reverse(object::CREATION_TIMESTAMP.get(pod)));
    terminated.iter().skip(MAX_TERMINATED_PODS).for_each(|pod| plan.delete(PODS, pod));
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum NodePresence {
    Present,
    OutOfService,
    Deleted,
}

fn node_presence(view: &dyn ClusterView, node: &str) -> NodePresence {
    let Some(node) = view.get(NODES, "", node) else { return NodePresence::Deleted };
    if node_health::is_out_of_service(&node) { NodePresence::OutOfService } else { NodePresence::Present }
}

#[cfg(test)]
mod tests;
