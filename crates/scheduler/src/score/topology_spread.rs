//! Prefers domains with fewer matching pods, by the pod's `ScheduleAnyway` topology spread
//! constraints. Nodes without the topology labels score lowest.

use std::collections::BTreeMap;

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
    let nodes = &cache.nodes;
    let has_topology_labels = |node: &NodeInfo| {
        pod.preferred_spread.iter().all(|constraint| node.labels.contains_key(&constraint.topology_key))
    };
    let mut loads: Vec<Option<i128>> =
        candidates.iter().map(|index| has_topology_labels(&nodes[*index]).then_some(0)).collect();
    for constraint in &pod.preferred_spread {
        let key = &constraint.topology_key;
        let mut domains: BTreeMap<&str, i64> = BTreeMap::new();
        for (index, _) in candidates.iter().zip(&loads).filter(|(_, load)| load.is_some()) {
            domains.entry(nodes[*index].labels[key].as_str()).or_default();
        }
        let matching = constraint.nodes_of_matching_pods(pod, cache).into_iter();
        for node in matching.filter(|node| has_topology_labels(node) && constraint.includes_node(pod, node)) {
            if let Some(matching_pods) = domains.get_mut(node.labels[key].as_str()) {
                *matching_pods += 1;
            }
        }
        let weight = domain_weight(domains.len());
        for (index, load) in candidates.iter().zip(&mut loads) {
            if let Some(load) = load {
                let matching_pods = domains[nodes[*index].labels[key].as_str()];
                *load += i128::from(matching_pods) * weight + i128::from(constraint.max_skew - 1) * 1000;
            }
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
