//! Scores: which of the feasible nodes a pod goes to. Each score is one file and returns 0 to 100.
//! The node with the highest weighted sum wins. Ties are broken by fewer pods, then by name, so
//! that the result is deterministic.

mod inter_pod_affinity;
mod least_allocated;
mod node_affinity;
mod owner_spread;
mod prefer_no_schedule;
mod topology_spread;
mod zone_spread;

use std::cmp::Reverse;

use crate::{PodInfo, SchedulingCache};

/// The weight of spreading a controller's pods relative to balancing allocation, as in Kubernetes'
/// default profile.
const SPREAD_WEIGHT: i128 = 2;

/// Returns the index of the best node among `candidates`, which are indices into the nodes.
pub(crate) fn pick_node(pod: &PodInfo, cache: &SchedulingCache, candidates: &[usize]) -> Option<usize> {
    let nodes = &cache.nodes;
    if let [only] = candidates {
        return Some(*only);
    }
    let highest = candidates.iter().map(|index| owner_spread::count(pod, &nodes[*index])).max()?;
    // The weights of Kubernetes' default profile.
    let preferences: [(i128, Vec<i128>); 5] = [
        (3, prefer_no_schedule::scores(pod, nodes, candidates)),
        (2, node_affinity::scores(pod, nodes, candidates)),
        (2, inter_pod_affinity::scores(pod, cache, candidates)),
        (2, topology_spread::scores(pod, cache, candidates)),
        (SPREAD_WEIGHT, zone_spread::scores(pod, cache, candidates)),
    ];
    let best = (0..candidates.len()).max_by_key(|position| {
        let node = &nodes[candidates[*position]];
        let base_score =
            least_allocated::score(pod, node) + SPREAD_WEIGHT * owner_spread::score(pod, node, highest);
        let preference_score: i128 =
            preferences.iter().map(|(weight, scores)| weight * scores[*position]).sum();
        (base_score + preference_score, Reverse(node.pod_count()), Reverse(node.name.as_str()))
    });
    best.map(|position| candidates[position])
}

/// Scales scores so that the highest becomes 100. If all are zero, they stay zero.
fn normalize_scores(raw: &[i128]) -> Vec<i128> {
    let highest = raw.iter().copied().max().unwrap_or_default().max(1);
    raw.iter().map(|raw| raw * 100 / highest).collect()
}
