//! Prefers nodes that match the pod's preferred node affinity.

use super::normalize_scores;
use crate::{NodeInfo, PodInfo};

pub(super) fn scores(pod: &PodInfo, nodes: &[NodeInfo], candidates: &[usize]) -> Vec<i128> {
    let preference = |index: &usize| {
        let node = &nodes[*index];
        i128::from(pod.affinity.preference(&node.name, &node.labels))
    };
    normalize_scores(&candidates.iter().map(preference).collect::<Vec<_>>())
}
