//! Prefers domains that match the pod's preferred affinity terms and the terms of running pods that
//! select it.

use std::collections::BTreeMap;

use crate::cache::PodLookup;
use crate::pod_affinity_term::PodAffinityTerm;
use crate::{NodeInfo, PodInfo, SchedulingCache};

/// The weight of another pod's required affinity term that selects this pod, as in Kubernetes.
const REQUIRED_WEIGHT: i128 = 1;

pub(super) fn scores(pod: &PodInfo, cache: &SchedulingCache, candidates: &[usize]) -> Vec<i128> {
    let weights = domain_weights(pod, cache);
    if weights.is_empty() {
        return vec![0; candidates.len()];
    }
    let sum = |index: &usize| {
        let labels = cache.nodes[*index].labels.iter();
        labels.filter_map(|(key, value)| weights.get(&(key.as_str(), value.as_str()))).sum::<i128>()
    };
    let sums: Vec<i128> = candidates.iter().map(sum).collect();
    let lowest = sums.iter().copied().min().unwrap_or_default();
    let span = sums.iter().copied().max().unwrap_or_default() - lowest;
    sums.into_iter().map(|sum| if span == 0 { 0 } else { (sum - lowest) * 100 / span }).collect()
}

/// The summed weights of all matching terms, by topology key and value.
fn domain_weights<'a>(pod: &'a PodInfo, cache: &'a SchedulingCache) -> BTreeMap<(&'a str, &'a str), i128> {
    let mut weights: BTreeMap<(&str, &str), i128> = BTreeMap::new();
    let mut add = |term: &'a PodAffinityTerm, node: &'a NodeInfo, weight: i128| {
        if let Some(value) = node.labels.get(&term.topology_key) {
            *weights.entry((term.topology_key.as_str(), value.as_str())).or_default() += weight;
        }
    };
    let namespaces = &cache.namespaces;
    let lookups = pod.preferred_affinity.iter().filter_map(|(_, term)| term.lookup());
    for (other, node) in cache.find_pods(lookups.chain(PodLookup::selecting(pod))) {
        for (weight, term) in
            pod.preferred_affinity.iter().filter(|(_, term)| term.selects(other, namespaces))
        {
            add(term, node, *weight);
        }
        for (weight, term) in
            other.preferred_affinity.iter().filter(|(_, term)| term.selects(pod, namespaces))
        {
            add(term, node, *weight);
        }
        for term in other.required_affinity.iter().filter(|term| term.selects(pod, namespaces)) {
            add(term, node, REQUIRED_WEIGHT);
        }
    }
    weights
}
