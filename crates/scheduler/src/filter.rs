//! Filters: which nodes can run a pod. Each filter is one file and returns why it rejects a
//! node. The first filter that fails determines the reason.

mod inter_pod_affinity;
mod node_affinity;
mod node_name;
mod ports;
mod resources;
mod taints;
mod topology_spread;
mod unschedulable;

use crate::{FilterFailure, NamespaceLabels, NodeInfo, PodInfo};

use inter_pod_affinity::InterPodAffinity;
use topology_spread::TopologySpread;

type NodeFilter = fn(&PodInfo, &NodeInfo) -> Vec<FilterFailure>;

/// In the order of Kubernetes' plugins. Filters that need all nodes at once run after these.
const FILTERS: [NodeFilter; 6] = [
    unschedulable::check,
    node_name::check,
    taints::check,
    node_affinity::check,
    ports::check,
    resources::check,
];

/// Returns for each node why it cannot run the pod. The list of a feasible node is empty.
#[must_use]
pub fn filter_failures(
    pod: &PodInfo,
    nodes: &[NodeInfo],
    namespaces: &NamespaceLabels,
) -> Vec<Vec<FilterFailure>> {
    let allowed_names = pod.affinity.names();
    let spread = TopologySpread::count(pod, nodes);
    let inter_pod_affinity = InterPodAffinity::evaluate(pod, nodes, namespaces);
    let check_node = |node: &NodeInfo| {
        // Kubernetes runs no filters on nodes that the pod's affinity excludes by name.
        if allowed_names.as_ref().is_some_and(|names| !names.contains(node.name.as_str())) {
            return vec![FilterFailure::NotInNodeNames];
        }
        let mut results = FILTERS.iter().map(|filter| filter(pod, node));
        results.find(|reasons| !reasons.is_empty()).unwrap_or_else(|| {
            let cross_node = spread.check(node).or_else(|| inter_pod_affinity.check(node));
            cross_node.into_iter().collect()
        })
    };
    nodes.iter().map(check_node).collect()
}

/// Whether a pod tolerates the `NoSchedule` and `NoExecute` taints of a node.
pub(crate) fn is_tolerated(pod: &PodInfo, node: &NodeInfo) -> bool {
    taints::check(pod, node).is_empty()
}

/// The result of a filter with a single reason.
fn fail_unless(fits: bool, reason: FilterFailure) -> Vec<FilterFailure> {
    if fits { Vec::new() } else { vec![reason] }
}
