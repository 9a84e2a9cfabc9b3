//! The pod must satisfy its `DoNotSchedule` topology spread constraints.

use std::collections::BTreeMap;

use crate::spread_constraint::SpreadConstraint;
use crate::{FilterFailure, NodeInfo, PodInfo, SchedulingCache};

/// The number of matching pods per domain, for each constraint of the pod.
pub(super) struct TopologySpread<'a> {
    constraints: Vec<(&'a SpreadConstraint, DomainCounts<'a>)>,
    pod: &'a PodInfo,
}

/// Keyed by the value of the topology key. Domains without matching pods are included.
type DomainCounts<'a> = BTreeMap<&'a str, i64>;

impl<'a> TopologySpread<'a> {
    pub(super) fn count(pod: &'a PodInfo, cache: &'a SchedulingCache) -> Self {
        let count = |constraint: &'a SpreadConstraint| (constraint, count_per_domain(constraint, pod, cache));
        Self { constraints: pod.required_spread.iter().map(count).collect(), pod }
    }

    pub(super) fn recount(&mut self, other: &PodInfo, node: &'a NodeInfo, change: i64) {
        for (constraint, domains) in &mut self.constraints {
            if constraint.counts(self.pod, other)
                && let Some(domain) = counted_domain(constraint, self.pod, node)
            {
                *domains.entry(domain).or_default() += change;
            }
        }
    }

    pub(super) fn check(&self, node: &NodeInfo) -> Option<FilterFailure> {
        self.constraints.iter().find_map(|(constraint, domains)| {
            let Some(domain) = node.labels.get(&constraint.topology_key) else {
                return Some(FilterFailure::TopologyLabel);
            };
            let fewest = domains.values().min().filter(|_| domains.len() >= constraint.min_domains);
            let matching_pods = domains.get(domain.as_str()).copied().unwrap_or_default();
            let self_match = i64::from(self.pod.is_selected(constraint.selector.as_ref()));
            let skew = matching_pods + self_match - fewest.copied().unwrap_or_default();
            (skew > constraint.max_skew).then_some(FilterFailure::TopologySpread)
        })
    }
}

fn count_per_domain<'a>(
    constraint: &SpreadConstraint,
    pod: &PodInfo,
    cache: &'a SchedulingCache,
) -> DomainCounts<'a> {
    let domain_of = |node: &'a NodeInfo| counted_domain(constraint, pod, node);
    let mut domains = DomainCounts::new();
    domains.extend(cache.nodes.iter().filter_map(domain_of).map(|domain| (domain, 0)));
    for domain in constraint.nodes_of_matching_pods(pod, cache).into_iter().filter_map(domain_of) {
        *domains.entry(domain).or_default() += 1;
    }
    domains
}

/// A node counts only if it has the labels of all constraints and the pod is eligible for it.
fn counted_domain<'a>(constraint: &SpreadConstraint, pod: &PodInfo, node: &'a NodeInfo) -> Option<&'a str> {
    let domain = node.labels.get(&constraint.topology_key)?;
    let has_labels = pod.required_spread.iter().all(|other| node.labels.contains_key(&other.topology_key));
    (has_labels && constraint.includes_node(pod, node)).then_some(domain.as_str())
}
