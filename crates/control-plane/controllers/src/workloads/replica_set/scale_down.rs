//! Selects the pods to delete when a ReplicaSet is scaled down, in the order of Kubernetes'
//! `ActivePodsWithRanks`.

use std::cmp::{Ordering, Reverse};
use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::{PodPhase, pod};

use crate::pods;
use crate::view::ClusterView;

/// Removes the `surplus` pods to delete from `active` and returns them.
pub(super) fn pods_to_delete(
    view: &dyn ClusterView,
    set: &Object,
    active: &mut Vec<Object>,
    surplus: usize,
) -> Vec<Object> {
    let pods_per_node = pods_per_node(view, set, active);
    active.sort_by(|a, b| deletion_order(a, b, &pods_per_node));
    active.drain(..surplus).collect()
}

/// The number of active pods per node, including pods of other ReplicaSets with the same owner.
fn pods_per_node(view: &dyn ClusterView, set: &Object, active: &[Object]) -> BTreeMap<String, usize> {
    let siblings = set.controller_uid().map(|owner| view.owned_by(owner)).unwrap_or_default();
    let siblings = siblings.iter().filter(|sibling| sibling.uid() != set.uid());
    let others: Vec<Object> = siblings.flat_map(|sibling| view.owned_by(sibling.uid())).collect();
    let others = others.iter().filter(|object| object.kind() == "Pod" && pod::is_active(object));
    let mut pods_per_node = BTreeMap::new();
    for pod in active.iter().chain(others) {
        *pods_per_node.entry(pod::spec::NODE_NAME.get(pod).to_owned()).or_default() += 1;
    }
    pods_per_node
}

/// Pods that compare as less are deleted first.
fn deletion_order(a: &Object, b: &Object, pods_per_node: &BTreeMap<String, usize>) -> Ordering {
    let key = |pod: &Object| {
        let node = pod::spec::NODE_NAME.get(pod);
        let neighbors = pods_per_node.get(node).copied().unwrap_or_default();
        (!node.is_empty(), phase_rank(pod), pod::is_ready(pod), deletion_cost(pod), Reverse(neighbors))
    };
    let created = |pod: &Object| metadata::CREATION_TIMESTAMP.find(pod);
    let ready = |pod: &Object| Reverse(pods::ready_since(pod));
    key(a)
        .cmp(&key(b))
        .then_with(|| ready(a).cmp(&ready(b)))
        .then_with(|| pod::restart_count(b).cmp(&pod::restart_count(a)))
        .then_with(|| created(b).cmp(&created(a)))
        .then_with(|| a.name().cmp(b.name()))
}

fn phase_rank(pod: &Object) -> u8 {
    match pod::phase(pod) {
        PodPhase::Pending => 0,
        _ if pod::status::PHASE.is(pod, PodPhase::Unknown) => 1,
        _ => 2,
    }
}

fn deletion_cost(pod: &Object) -> i32 {
    pod.annotation("controller.kubernetes.io/pod-deletion-cost")
        .and_then(|cost| cost.parse().ok())
        .unwrap_or_default()
}
