//! A pod with `spec.nodeName` fits only that node.

use super::fail_unless;
use crate::{FilterFailure, NodeInfo, PodInfo};

pub(super) fn check(pod: &PodInfo, node: &NodeInfo) -> Vec<FilterFailure> {
    let fits = pod.node_name.is_empty() || pod.node_name == node.name;
    fail_unless(fits, FilterFailure::OtherNode)
}
