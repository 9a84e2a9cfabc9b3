//! The pod's requests must fit into the free capacity of the node: pods, CPU, memory and extended
//! resources.

use xebec_model::resources::Resources;

use crate::{FilterFailure, NodeInfo, PodInfo};

pub(super) fn check(pod: &PodInfo, node: &NodeInfo) -> Vec<FilterFailure> {
    let requested = &pod.requests;
    let allocatable = &node.allocatable;
    let used = &node.requested;
    let amount = |resources: &Resources, name: &str| resources.other.get(name).copied().unwrap_or_default();
    let mut reasons = Vec::new();
    let allowed = amount(allocatable, "pods");
    if node.pod_count() + 1 > allowed {
        reasons.push(FilterFailure::TooManyPods { allowed });
    }
    let mut check_resource = |name: &str, requested: i128, allocatable: i128, used: i128| {
        if requested > 0 && requested > allocatable - used {
            let resource = name.to_owned();
            let free = allocatable - used;
            reasons.push(FilterFailure::Insufficient { resource, requested, free, allocatable });
        }
    };
    check_resource("cpu", requested.cpu_millis, allocatable.cpu_millis, used.cpu_millis);
    check_resource("memory", requested.memory_bytes, allocatable.memory_bytes, used.memory_bytes);
    for (name, requested) in &requested.other {
        check_resource(name, *requested, amount(allocatable, name), amount(used, name));
    }
    reasons
}
