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

use std::collections::BTreeSet;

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
    let filters = PodFilters::new(pod, nodes, namespaces);
    nodes.iter().map(|node| filters.check(node)).collect()
}

/// All filters for one pod, with what they have counted across nodes.
pub(crate) struct PodFilters<'a> {
    pod: &'a PodInfo,
    allowed_names: Option<BTreeSet<&'a str>>,
    spread: TopologySpread<'a>,
    inter_pod_affinity: InterPodAffinity<'a>,
}

impl<'a> PodFilters<'a> {
    pub(crate) fn new(pod: &'a PodInfo, nodes: &'a [NodeInfo], namespaces: &'a NamespaceLabels) -> Self {
        Self {
            pod,
            allowed_names: pod.affinity.names(),
            spread: TopologySpread::count(pod, nodes),
            inter_pod_affinity: InterPodAffinity::evaluate(pod, nodes, namespaces),
        }
    }

    pub(crate) fn check(&self, node: &NodeInfo) -> Vec<FilterFailure> {
        // Kubernetes runs no filters on nodes that the pod's affinity excludes by name.
        if self.allowed_names.as_ref().is_some_and(|names| !names.contains(node.name.as_str())) {
            return vec![FilterFailure::NotInNodeNames];
        }
        let mut results = FILTERS.iter().map(|filter| filter(self.pod, node));
        results.find(|reasons| !reasons.is_empty()).unwrap_or_else(|| {
            let cross_node = self.spread.check(node).or_else(|| self.inter_pod_affinity.check(node));
            cross_node.into_iter().collect()
        })
    }

    /// Counts as if another pod had left (-1) or joined (1) a node.
    pub(crate) fn recount(&mut self, other: &'a PodInfo, node: &'a NodeInfo, change: i64) {
        self.spread.recount(other, node, change);
        self.inter_pod_affinity.recount(other, node, change);
    }
}

/// Whether a pod tolerates the `NoSchedule` and `NoExecute` taints of a node.
pub(crate) fn is_tolerated(pod: &PodInfo, node: &NodeInfo) -> bool {
    taints::check(pod, node).is_empty()
}

/// The result of a filter with a single reason.
fn fail_unless(fits: bool, reason: FilterFailure) -> Vec<FilterFailure> {
    if fits { Vec::new() } else { vec![reason] }
}
