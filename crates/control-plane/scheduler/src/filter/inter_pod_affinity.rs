//! Inter-pod affinity. A node fits if its domain satisfies the pod's required affinity, and if
//! neither the pod's anti-affinity nor that of the running pods excludes the domain.

use std::collections::BTreeMap;

use crate::cache::PodLookup;
use crate::pod_affinity_term::PodAffinityTerm;
use crate::{FilterFailure, NamespaceLabels, NodeInfo, PodInfo, SchedulingCache};

/// A topology key and a node's value for it.
type Domain<'a> = (&'a str, &'a str);
/// The number of matches in each domain that has any.
type DomainCounts<'a> = BTreeMap<Domain<'a>, i64>;

/// The domains that match the pod's terms, and the terms of other pods that match the pod.
pub(super) struct InterPodAffinity<'a> {
    pod: &'a PodInfo,
    namespaces: &'a NamespaceLabels,
    /// Domains with a pod that matches all of the pod's affinity terms.
    affinity: DomainCounts<'a>,
    /// The same for pods that are only nominated.
    nominated_affinity: DomainCounts<'a>,
    /// Whether the pod matches its own affinity terms. The first pod of such a group may go anywhere.
    matches_itself: bool,
    /// Domains with a pod that matches the pod's anti-affinity.
    anti_affinity: DomainCounts<'a>,
    /// Domains with a pod whose anti-affinity matches this pod.
    existing_anti_affinity: DomainCounts<'a>,
}

impl<'a> InterPodAffinity<'a> {
    pub(super) fn evaluate(pod: &'a PodInfo, cache: &'a SchedulingCache) -> Self {
        let namespaces = &cache.namespaces;
        let matches_itself = matches_affinity(pod, pod, namespaces);
        let mut result = Self {
            pod,
            namespaces,
            affinity: Default::default(),
            nominated_affinity: Default::default(),
            matches_itself,
            anti_affinity: Default::default(),
            existing_anti_affinity: Default::default(),
        };
        let terms = pod.required_affinity.iter().chain(&pod.required_anti_affinity);
        let lookups = terms.filter_map(PodAffinityTerm::lookup).chain(PodLookup::selecting(pod));
        for (other, node) in cache.find_pods(lookups) {
            result.recount(other, node, 1);
        }
        result
    }

    pub(super) fn recount(&mut self, other: &'a PodInfo, node: &'a NodeInfo, change: i64) {
        let pod = self.pod;
        let namespaces = self.namespaces;
        let count = |counts: &mut DomainCounts<'a>, term: &'a PodAffinityTerm| {
            if let Some(domain) = domain(term, node)
                && *counts.entry(domain).and_modify(|count| *count += change).or_insert(change) == 0
            {
                counts.remove(&domain);
            }
        };
        if matches_affinity(pod, other, namespaces) {
            // A nominated pod may still go elsewhere, so it satisfies no affinity.
            let counts = if other.is_placeholder { &mut self.nominated_affinity } else { &mut self.affinity };
            pod.required_affinity.iter().for_each(|term| count(counts, term));
        }
        for term in pod.required_anti_affinity.iter().filter(|term| term.selects(other, namespaces)) {
            count(&mut self.anti_affinity, term);
        }
        for term in other.required_anti_affinity.iter().filter(|term| term.selects(pod, namespaces)) {
            count(&mut self.existing_anti_affinity, term);
        }
    }

    pub(super) fn check(&self, node: &NodeInfo) -> Option<FilterFailure> {
        let is_first = self.matches_itself && self.affinity.is_empty();
        // The first pods of a group wait together. Volumes in different domains would part them for good.
        let may_begin_in = |domain: &Domain<'_>| {
            is_first && (self.nominated_affinity.is_empty() || self.nominated_affinity.contains_key(domain))
        };
        let satisfied = |term: &PodAffinityTerm| {
            let domain = domain(term, node);
            domain.is_some_and(|domain| may_begin_in(&domain) || self.affinity.contains_key(&domain))
        };
        let is_in = |domains: &DomainCounts<'_>| {
            let mut labels = node.labels.iter();
            !domains.is_empty()
                && labels.any(|(key, value)| domains.contains_key(&(key.as_str(), value.as_str())))
        };
        if !self.pod.required_affinity.iter().all(satisfied) {
            Some(FilterFailure::PodAffinity)
        } else if is_in(&self.anti_affinity) {
            Some(FilterFailure::PodAntiAffinity)
        } else {
            is_in(&self.existing_anti_affinity).then_some(FilterFailure::ExistingAntiAffinity)
        }
    }
}

/// Whether `other` matches every required affinity term of `pod`.
fn matches_affinity(pod: &PodInfo, other: &PodInfo, namespaces: &NamespaceLabels) -> bool {
    !pod.required_affinity.is_empty()
        && pod.required_affinity.iter().all(|term| term.selects(other, namespaces))
}

fn domain<'a>(term: &'a PodAffinityTerm, node: &'a NodeInfo) -> Option<Domain<'a>> {
    let value = node.labels.get(&term.topology_key)?;
    Some((term.topology_key.as_str(), value.as_str()))
}
