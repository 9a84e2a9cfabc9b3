//! Prefers zones with fewer pods of the same controller. As in Kubernetes, this default applies only to pods
//! without topology spread constraints of their own.

use super::normalize_scores;
use crate::{PodInfo, SchedulingCache};

pub(super) fn scores(pod: &PodInfo, cache: &SchedulingCache, candidates: &[usize]) -> Vec<i128> {
    let has_constraints = !(pod.required_spread.is_empty() && pod.preferred_spread.is_empty());
    let zones = match cache.zone_counts.siblings(pod) {
        Some(zones) if !has_constraints => zones,
        _ => return vec![0; candidates.len()],
    };
    let siblings = |index: &usize| zones.get(&cache.nodes[*index].zone).copied().unwrap_or_default();
    let counts: Vec<i128> = candidates.iter().map(siblings).collect();
    let highest = counts.iter().copied().max().unwrap_or_default();
    normalize_scores(&counts.iter().map(|count| highest - count).collect::<Vec<_>>())
}
