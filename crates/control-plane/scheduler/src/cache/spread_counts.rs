//! How many pods match a topology spread constraint in each domain. They are counted for the first pod that
//! has the constraint. The cache then keeps the counts up to date, so further such pods need no counting.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};

use super::{PodLookup, SchedulingCache};
use crate::spread_constraint::SpreadConstraint;
use crate::{NodeInfo, PodInfo};

/// The number of constraints whose counts are kept. Every placement tests the pod against each.
const MAX_CONSTRAINTS: usize = 64;

/// The counts of the constraints that were used last, the latest first.
#[derive(Debug, Default)]
pub(super) struct SpreadCounts(VecDeque<(SpreadConstraint, DomainCounts)>);

impl SpreadCounts {
    /// Counts a pod that has joined (1) or left (-1) a node.
    pub(super) fn adjust_pod(&mut self, pod: &PodInfo, node: &NodeInfo, change: i64) {
        for (constraint, counts) in self.0.iter_mut().filter(|(constraint, _)| constraint.counts(pod)) {
            counts.adjust(constraint.domain(node), 0, change);
        }
    }

    /// Counts a node that has come (1) or gone (-1) with its pods.
    pub(super) fn adjust_node(&mut self, node: &NodeInfo, change: i64) {
        for (constraint, counts) in &mut self.0 {
            let pods = node.pods.iter().filter(|pod| constraint.counts(pod)).map(|_| change).sum();
            counts.adjust(constraint.domain(node), change, pods);
        }
    }
}

/// The domains of one constraint, including those without matching pods.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DomainCounts {
    /// By the value of the topology key.
    domains: BTreeMap<String, DomainSize>,
    pub(crate) histogram: DomainHistogram,
}

/// The nodes of a domain, and the matching pods on them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct DomainSize {
    nodes: i64,
    pods: i64,
}

impl DomainCounts {
    pub(crate) fn count_domains(&self) -> usize {
        self.domains.len()
    }

    pub(crate) fn matching_pods(&self, domain: &str) -> i64 {
        self.domains.get(domain).map_or(0, |size| size.pods)
    }

    fn adjust(&mut self, domain: Option<&str>, more_nodes: i64, more_pods: i64) {
        let Some(domain) = domain else { return };
        let (name, DomainSize { nodes, pods }) =
            self.domains.remove_entry(domain).unwrap_or_else(|| (domain.to_owned(), DomainSize::default()));
        if nodes > 0 {
            self.histogram.adjust(pods, -1);
        }
        if nodes + more_nodes > 0 {
            self.histogram.adjust(pods + more_pods, 1);
            self.domains.insert(name, DomainSize { nodes: nodes + more_nodes, pods: pods + more_pods });
        }
    }
}

/// How many domains have each number of matching pods.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DomainHistogram(BTreeMap<i64, i64>);

impl DomainHistogram {
    /// Counts one more (1) or one less (-1) domain with this many pods.
    pub(crate) fn adjust(&mut self, pods: i64, change: i64) {
        if *self.0.entry(pods).and_modify(|domains| *domains += change).or_insert(change) == 0 {
            self.0.remove(&pods);
        }
    }

    /// The matching pods of the emptiest domain.
    pub(crate) fn fewest_pods(&self) -> i64 {
        self.0.keys().next().copied().unwrap_or_default()
    }
}

impl SchedulingCache {
    /// Keeps the counts of a pod's constraints from now on.
    pub(crate) fn track_spread(&mut self, pod: &PodInfo) {
        for constraint in pod.required_spread.iter().chain(&pod.preferred_spread) {
            let position = self.spread_counts.0.iter().position(|(known, _)| known == constraint);
            let known = position.and_then(|position| self.spread_counts.0.remove(position));
            let entry = known.unwrap_or_else(|| (constraint.clone(), self.count_anew(constraint)));
            self.spread_counts.0.push_front(entry);
        }
        self.spread_counts.0.truncate(MAX_CONSTRAINTS);
    }

    pub(crate) fn domain_counts(&self, constraint: &SpreadConstraint) -> Cow<'_, DomainCounts> {
        match self.spread_counts.0.iter().find(|(known, _)| known == constraint) {
            Some((_, counts)) => Cow::Borrowed(counts),
            None => Cow::Owned(self.count_anew(constraint)),
        }
    }

    fn count_anew(&self, constraint: &SpreadConstraint) -> DomainCounts {
        let mut counts = DomainCounts::default();
        self.nodes.iter().for_each(|node| counts.adjust(constraint.domain(node), 1, 0));
        let candidates = self.find_pods(constraint.selector.as_ref().map(PodLookup::selected_by));
        for (_, node) in candidates.into_iter().filter(|(pod, _)| constraint.counts(pod)) {
            counts.adjust(constraint.domain(node), 0, 1);
        }
        counts
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use xebec_apimachinery::object::Object;
    use xebec_json::json;

    use super::*;
    use crate::tests::{TestScheduler, node, pod, with};

    proptest! {
        #[test]
        fn kept_counts_equal_new_ones(steps in prop::collection::vec((0_u8..5, 0_u8..4, 0_u8..4), 0..40)) {
            let constraint = json!({"topologyKey": "topology.kubernetes.io/zone", "nodeTaintsPolicy": "Honor",
                "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {"matchLabels": {"app": "0"}}});
            let spread = with(pod("spread", "0"), "spec.topologySpreadConstraints", json!([constraint]));
            let spread = PodInfo::from_object(&Object::from_typed(&spread));
            let mut scheduler = TestScheduler::with_two_nodes();
            scheduler.cache.track_spread(&spread);
            for (step, first, second) in steps {
                let host = node(&format!("n{first}"), &format!("z{}", second % 2));
                let placed = with(pod(&format!("p{second}"), "0"), "spec.nodeName", format!("n{first}"));
                match step {
                    0 => scheduler.put("nodes", host),
                    1 => scheduler.put("nodes", with(host, "spec.taints", json!([{"key": "k", "effect": "NoSchedule"}]))),
                    2 => scheduler.delete("nodes", host),
                    3 => scheduler.put("pods", with(placed, "metadata.labels.app", (first / 3).to_string())),
                    _ => scheduler.delete("pods", placed),
                };
                let (constraint, kept) = &scheduler.cache.spread_counts.0[0];
                prop_assert_eq!(kept, &scheduler.cache.count_anew(constraint));
            }
        }
    }
}
