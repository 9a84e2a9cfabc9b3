//! Inter-pod affinity. A node fits if its domain satisfies the pod's required affinity, and if
//! neither the pod's anti-affinity nor that of the running pods excludes the domain.

use std::collections::BTreeSet;

use crate::pod_affinity_term::PodAffinityTerm;
use crate::{FilterFailure, NamespaceLabels, NodeInfo, PodInfo};

/// A topology key and a node's value for it.
type Domain<'a> = (&'a str, &'a str);

/// The domains that match the pod's terms, and the terms of other pods that match the pod.
pub(super) struct InterPodAffinity<'a> {
    pod: &'a PodInfo,
    /// Domains with a pod that matches all of the pod's affinity terms.
    affinity: BTreeSet<Domain<'a>>,
    /// No pod matches the affinity terms, but the pod matches them itself: the first pod of a group
    /// may go anywhere.
    is_first: bool,
    /// Domains with a pod that matches the pod's anti-affinity.
    anti_affinity: BTreeSet<Domain<'a>>,
    /// Domains with a pod whose anti-affinity matches this pod.
    existing_anti_affinity: BTreeSet<Domain<'a>>,
}

impl<'a> InterPodAffinity<'a> {
    pub(super) fn evaluate(pod: &'a PodInfo, nodes: &'a [NodeInfo], namespaces: &NamespaceLabels) -> Self {
        let (affinity, anti_affinity, existing_anti_affinity) = Default::default();
        let mut result = Self { pod, affinity, is_first: false, anti_affinity, existing_anti_affinity };
        let has_terms = !(pod.required_affinity.is_empty() && pod.required_anti_affinity.is_empty());
        for node in nodes {
            for other in node.pods.iter().filter(|_| has_terms) {
                if matches_affinity(pod, other, namespaces) {
                    result
                        .affinity
                        .extend(pod.required_affinity.iter().filter_map(|term| domain(term, node)));
                }
                let terms = pod.required_anti_affinity.iter().filter(|term| term.selects(other, namespaces));
                result.anti_affinity.extend(terms.filter_map(|term| domain(term, node)));
            }
            for other in node.pods.iter().filter(|other| !other.required_anti_affinity.is_empty()) {
                let terms = other.required_anti_affinity.iter().filter(|term| term.selects(pod, namespaces));
                result.existing_anti_affinity.extend(terms.filter_map(|term| domain(term, node)));
            }
        }
        result.is_first = result.affinity.is_empty() && matches_affinity(pod, pod, namespaces);
        result
    }

    pub(super) fn check(&self, node: &NodeInfo) -> Option<FilterFailure> {
        let satisfied = |term: &PodAffinityTerm| {
            let domain = domain(term, node);
            domain.is_some_and(|domain| self.is_first || self.affinity.contains(&domain))
        };
        let is_in = |domains: &BTreeSet<Domain<'_>>| {
            let mut labels = node.labels.iter();
            labels.any(|(key, value)| domains.contains(&(key.as_str(), value.as_str())))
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
