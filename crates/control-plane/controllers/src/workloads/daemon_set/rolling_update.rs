//! The rolling update of a DaemonSet, within `maxUnavailable` or `maxSurge`.
//!
//! - Without `maxSurge`, an old pod is deleted first, and then replaced.
//! - With `maxSurge`, the new pod is created first. The old pod is deleted once the new one is
//!   available.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_model::daemon_set::spec;
use xebec_model::{DaemonSetUpdateType, pod};

use super::node_pods::NodePods;
use super::placement::Placement;
use super::{COMPONENT, RolloutContext};
use crate::plan::Plan;
use crate::workloads::{self, PercentRounding, count, delete_pod};

fn is_rolling(set: &Object) -> bool {
    !spec::update_strategy::TYPE.is(set, DaemonSetUpdateType::OnDelete)
}

/// The number of nodes that may run an old and a new pod at the same time.
fn max_surge(set: &Object, nodes: i64) -> i64 {
    let limit = spec::update_strategy::rolling_update::MAX_SURGE.find(set);
    workloads::int_or_percent(limit, "0", nodes, PercentRounding::Up)
}

/// Whether the new pod is created before the old one is deleted.
pub(super) fn uses_surge(set: &Object) -> bool {
    is_rolling(set) && max_surge(set, 100) > 0
}

/// Takes all steps that the limits allow now. Returns the nodes that get a new pod beside their old
/// one.
pub(super) fn advance(
    rollout: &RolloutContext<'_>,
    nodes_by_name: &mut BTreeMap<String, NodePods>,
    plan: &mut Plan,
) -> Vec<String> {
    if !is_rolling(rollout.set) {
        return Vec::new();
    }
    if uses_surge(rollout.set) {
        return create_then_delete(rollout, nodes_by_name, plan);
    }
    delete_then_create(rollout, nodes_by_name, plan);
    Vec::new()
}

fn eligible_nodes(nodes_by_name: &mut BTreeMap<String, NodePods>) -> Vec<(&String, &mut NodePods)> {
    nodes_by_name.iter_mut().filter(|(_, node_pods)| node_pods.placement == Placement::Run).collect()
}

/// Deletes old pods: all that are unavailable, and as many available ones as `maxUnavailable`
/// allows.
fn delete_then_create(
    rollout: &RolloutContext<'_>,
    nodes_by_name: &mut BTreeMap<String, NodePods>,
    plan: &mut Plan,
) {
    let nodes = eligible_nodes(nodes_by_name);
    let limit = spec::update_strategy::rolling_update::MAX_UNAVAILABLE.find(rollout.set);
    let unavailable = nodes
        .iter()
        .filter(|(_, node_pods)| !node_pods.active_pod().is_some_and(|pod| rollout.is_available(pod)));
    let mut allowed = workloads::int_or_percent(limit, "1", count(nodes.iter()), PercentRounding::Up).max(1)
        - count(unavailable);
    for (_, node_pods) in nodes {
        let Some(pod) = node_pods.active_pod().filter(|pod| !rollout.is_current(pod)).cloned() else {
            continue;
        };
        if rollout.is_available(&pod) {
            if allowed <= 0 {
                continue;
            }
            allowed -= 1;
        }
        delete_old_pod(rollout, node_pods, &pod, plan);
    }
}

/// Returns the nodes that get their new pod now, and deletes old pods whose replacement is
/// available. Nodes whose old pod is unavailable do not count against `maxSurge`.
fn create_then_delete(
    rollout: &RolloutContext<'_>,
    nodes_by_name: &mut BTreeMap<String, NodePods>,
    plan: &mut Plan,
) -> Vec<String> {
    let nodes = eligible_nodes(nodes_by_name);
    let mut surge_left = max_surge(rollout.set, count(nodes.iter()));
    let mut to_create = Vec::new();
    let mut waiting = Vec::new();
    for (node, node_pods) in nodes {
        let active = || node_pods.pods.iter().filter(|pod| pod::is_active(pod));
        let new = active().find(|pod| rollout.is_current(pod)).cloned();
        let Some(old) = active().find(|pod| !rollout.is_current(pod)).cloned() else { continue };
        match new {
            Some(new) if rollout.is_available(&new) || !rollout.is_available(&old) => {
                delete_old_pod(rollout, node_pods, &old, plan);
            }
            Some(_) => surge_left -= 1,
            None if rollout.is_available(&old) => waiting.push(node.clone()),
            None => to_create.push(node.clone()),
        }
    }
    waiting.truncate(usize::try_from(surge_left).unwrap_or_default());
    to_create.extend(waiting);
    to_create
}

fn delete_old_pod(rollout: &RolloutContext<'_>, node_pods: &mut NodePods, pod: &Object, plan: &mut Plan) {
    delete_pod(COMPONENT, rollout.set, pod, plan);
    node_pods.pods.retain(|other| other.uid() != pod.uid());
}
