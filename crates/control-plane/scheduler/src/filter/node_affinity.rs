//! The node's labels must match the pod's `nodeSelector` and required node affinity.

use super::fail_unless;
use crate::{FilterFailure, NodeInfo, PodInfo};

pub(super) fn check(pod: &PodInfo, node: &NodeInfo) -> Vec<FilterFailure> {
    let fits = pod.affinity.matches(&node.name, &node.labels);
    fail_unless(fits, FilterFailure::NodeAffinity)
}
