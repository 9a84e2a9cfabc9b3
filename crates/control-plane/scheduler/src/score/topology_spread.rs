//! Prefers domains with fewer matching pods, by the pod's `ScheduleAnyway` topology spread
//! constraints. Nodes without the topology labels score lowest.

use std::collections::BTreeSet;

use crate::{NodeInfo, PodInfo, SchedulingCache};

pub(super) fn scores(pod: &PodInfo, cache: &SchedulingCache, candidates: &[usize]) -> Vec<i128> {
    if pod.preferred_spread.is_empty() {
        return vec![0; candidates.len()];
    }
    let loads: Vec<Option<i128>> = loads(pod, cache, candidates);
    let highest = loads.iter().flatten().copied().max().unwrap_or_default();
    let lowest = loads.iter().flatten().copied().min().unwrap_or_default();
    let score = |load: i128| if highest == 0 { 100 } else { 100 * (highest + lowest - load) / highest };
    loads.into_iter().map(|load| load.map_or(0, score)).collect()
}

/// The weighted number of matching pods in each candidate's domains, in thousandths. `None` if the
/// node lacks a topology label.
fn loads(pod: &PodInfo, cache: &SchedulingCache, candidates: &[usize]) -> Vec<Option<i128>> {
    let nodes: Vec<&NodeInfo> = candidates.iter().map(|index| &cache.nodes[*index]).collect();
    let mut loads: Vec<Option<i128>> = vec![Some(0); nodes.len()];
    for constraint in &pod.preferred_spread {
        let with_labels = nodes.iter().map(|node| constraint.has_labels(node).then_some(*node));
        let domains: Vec<Option<&String>> =
            with_labels.map(|node| node?.labels.get(&constraint.topology_key)).collect();
        let weight = domain_weight(domains.iter().flatten().collect::<BTreeSet<_>>().len());
        let counts = cache.domain_counts(constraint);
        let offset = i128::from(constraint.max_skew - 1) * 1000;
        for (load, domain) in loads.iter_mut().zip(domains) {
            let added = domain.map(|domain| i128::from(counts.matching_pods(domain)) * weight + offset);
            *load = load.zip(added).map(|(load, added)| load + added);
        }
    }
    loads
}

/// The weight of one pod: the logarithm of the number of domains plus two, in thousandths, as in
/// Kubernetes. It compensates for the lower counts that many domains have.
fn domain_weight(domains: usize) -> i128 {
    let domains = i128::try_from(domains).unwrap_or(i128::MAX);
    // The integral of 1/x by the midpoint rule.
    (1..domains.saturating_add(2)).map(|step| 2000 / (2 * step + 1)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn domain_weight_increases_with_the_number_of_domains() {
        assert_eq!([1, 2, 10, 100].map(domain_weight), [1066, 1351, 2443, 4538]);
    }
}
