//! Filters: which nodes can run a pod. Each filter is one file and returns why it rejects a
//! node. The first filter that fails determines the reason.

mod devices;
mod inter_pod_affinity;
mod node_affinity;
mod node_name;
mod ports;
mod resources;
mod taints;
mod topology_spread;
mod unschedulable;

use std::collections::BTreeSet;

use crate::devices::DeviceInventory;
use crate::volumes::VolumeFit;
use crate::{FilterFailure, NodeInfo, PodInfo, SchedulingCache, SchedulingOutcome};

pub(crate) use devices::deallocate;
use inter_pod_affinity::InterPodAffinity;
pub(crate) use taints::{blocks_scheduling, is_tolerated};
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

/// Returns the name of each node, and why it cannot run the pod. The list of a feasible node is empty.
///
/// # Errors
/// The failure that keeps the pod from every node, such as a missing claim.
pub fn filter_failures(
    pod: &PodInfo,
    cache: &SchedulingCache,
) -> Result<Vec<(String, Vec<FilterFailure>)>, FilterFailure> {
    let filters = PodFilters::new(pod, cache)?;
    Ok(cache.nodes.iter().map(|node| (node.name.clone(), filters.check(node))).collect())
}

/// All filters for one pod, with what they have counted across nodes.
pub(crate) struct PodFilters<'a> {
    pod: &'a PodInfo,
    allowed_names: Option<BTreeSet<&'a str>>,
    volumes: VolumeFit<'a>,
    devices: &'a DeviceInventory,
    spread: TopologySpread<'a>,
    inter_pod_affinity: InterPodAffinity<'a>,
}

impl<'a> PodFilters<'a> {
    /// Fails if something keeps the pod from every node.
    pub(crate) fn new(pod: &'a PodInfo, cache: &'a SchedulingCache) -> Result<Self, FilterFailure> {
        if let Some(limit) = pod.oversized {
            return Err(FilterFailure::Oversized(limit));
        }
        cache.devices.check(&pod.device_claims).map_err(FilterFailure::DeviceClaim)?;
        Ok(Self {
            pod,
            devices: &cache.devices,
            allowed_names: pod.affinity.names(),
            volumes: VolumeFit::new(pod, cache).map_err(FilterFailure::Volume)?,
            spread: TopologySpread::count(pod, cache),
            inter_pod_affinity: InterPodAffinity::evaluate(pod, cache),
        })
    }

    pub(crate) fn check(&self, node: &NodeInfo) -> Vec<FilterFailure> {
        #[cfg(test)]
        crate::tests::count_visits(1);
        // Kubernetes runs no filters on nodes that the pod's affinity excludes by name.
        if self.allowed_names.as_ref().is_some_and(|names| !names.contains(node.name.as_str())) {
            return vec![FilterFailure::NotInNodeNames];
        }
        let mut results = FILTERS.iter().map(|filter| filter(self.pod, node));
        results.find(|reasons| !reasons.is_empty()).unwrap_or_else(|| {
            let failure = self.volumes.check(node).err().map(FilterFailure::Volume);
            let failure = failure.or_else(|| self.spread.check(node));
            let failure = failure.or_else(|| self.inter_pod_affinity.check(node));
            failure.or_else(|| devices::allocate(self.pod, node, self.devices).err()).into_iter().collect()
        })
    }

    /// What to do once a feasible node is chosen.
    pub(crate) fn outcome_on(&self, node: &NodeInfo) -> SchedulingOutcome {
        let mut updates = self.volumes.updates(node);
        updates.extend(devices::allocate(self.pod, node, self.devices).into_iter().flatten());
        if updates.is_empty() && self.volumes.is_bound() {
            return SchedulingOutcome::Bind { node: node.name.clone() };
        }
        SchedulingOutcome::Reserve { node: node.name.clone(), updates }
    }

    /// Counts as if another pod had left (-1) or joined (1) a node.
    pub(crate) fn recount(&mut self, other: &'a PodInfo, node: &'a NodeInfo, change: i64) {
        self.volumes.recount(other, change);
        self.spread.recount(other, node, change);
        self.inter_pod_affinity.recount(other, node, change);
    }
}

/// The result of a filter with a single reason.
fn fail_unless(fits: bool, reason: FilterFailure) -> Vec<FilterFailure> {
    if fits { Vec::new() } else { vec![reason] }
}
