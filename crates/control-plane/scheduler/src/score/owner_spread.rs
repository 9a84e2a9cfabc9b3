//! Prefers nodes with fewer pods of the same controller, so that the loss of a node affects few
//! replicas.

use crate::{NodeInfo, PodInfo};

/// The number of pods on the node that have the same controller.
pub(super) fn count(pod: &PodInfo, node: &NodeInfo) -> i128 {
    node.pods_per_owner.get(&pod.owner_uid).copied().unwrap_or_default()
}

/// Scores a node relative to `highest`, the highest count among the candidates.
pub(super) fn score(pod: &PodInfo, node: &NodeInfo, highest: i128) -> i128 {
    if highest == 0 { 100 } else { (highest - count(pod, node)) * 100 / highest }
}
