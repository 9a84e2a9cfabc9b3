//! Prefers nodes with a larger free share of CPU and memory.

use crate::node_info::estimate_requests;
use crate::{NodeInfo, PodInfo};

pub(super) fn score(pod: &PodInfo, node: &NodeInfo) -> i128 {
    let estimate = estimate_requests(pod);
    let cpu = free_share(node.allocatable.cpu_millis, node.estimated.cpu_millis + estimate.cpu_millis);
    let memory =
        free_share(node.allocatable.memory_bytes, node.estimated.memory_bytes + estimate.memory_bytes);
    (cpu + memory) / 2
}

fn free_share(allocatable: i128, used: i128) -> i128 {
    if allocatable <= 0 || used > allocatable { 0 } else { (allocatable - used) * 100 / allocatable }
}
