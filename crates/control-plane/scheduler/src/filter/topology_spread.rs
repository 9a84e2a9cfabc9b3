//! The pod must satisfy its `DoNotSchedule` topology spread constraints.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::cache::{DomainCounts, DomainHistogram};
use crate::spread_constraint::SpreadConstraint;
use crate::{FilterFailure, NodeInfo, PodInfo, SchedulingCache};

/// The number of matching pods per domain, for each constraint of the pod.
pub(super) struct TopologySpread<'a> {
    constraints: Vec<CountedConstraint<'a>>,
    pod: &'a PodInfo,
}

struct CountedConstraint<'a> {
    constraint: &'a SpreadConstraint,
    counts: Cow<'a, DomainCounts>,
    /// What [`TopologySpread::recount`] has added to each domain.
    changes: BTreeMap<&'a str, i64>,
    /// Includes `changes`.
    histogram: DomainHistogram,
}

impl<'a> TopologySpread<'a> {
    pub(super) fn count(pod: &'a PodInfo, cache: &'a SchedulingCache) -> Self {
        let count = |constraint: &'a SpreadConstraint| {
            let counts = cache.domain_counts(constraint);
            let histogram = counts.histogram.clone();
            CountedConstraint { constraint, counts, changes: BTreeMap::new(), histogram }
        };
        Self { constraints: pod.required_spread.iter().map(count).collect(), pod }
    }

    pub(super) fn recount(&mut self, other: &PodInfo, node: &'a NodeInfo, change: i64) {
        for counted in self.constraints.iter_mut().filter(|counted| counted.constraint.counts(other)) {
            if let Some(domain) = counted.constraint.domain(node) {
                let before = counted.matching_pods(domain);
                counted.histogram.adjust(before, -1);
                counted.histogram.adjust(before + change, 1);
                *counted.changes.entry(domain).or_default() += change;
            }
        }
    }

    pub(super) fn check(&self, node: &NodeInfo) -> Option<FilterFailure> {
        self.constraints.iter().find_map(|counted| counted.check(self.pod, node))
    }
}

impl CountedConstraint<'_> {
    fn matching_pods(&self, domain: &str) -> i64 {
        self.counts.matching_pods(domain) + self.changes.get(domain).copied().unwrap_or_default()
    }

    fn check(&self, pod: &PodInfo, node: &NodeInfo) -> Option<FilterFailure> {
        let constraint = self.constraint;
        let Some(domain) = node.labels.get(&constraint.topology_key) else {
            return Some(FilterFailure::TopologyLabel);
        };
        let has_enough_domains = self.counts.count_domains() >= constraint.min_domains;
        let fewest = if has_enough_domains { self.histogram.fewest_pods() } else { 0 };
        let self_match = i64::from(pod.is_selected(constraint.selector.as_ref()));
        let skew = self.matching_pods(domain) + self_match - fewest;
        (skew > constraint.max_skew).then_some(FilterFailure::TopologySpread)
    }
}
