//! Whether another node could take a pod. If none could, an eviction from an unhealthy node gains nothing,
//! and ends a pod that may still serve. Free resources are not checked: they change with every pod.

use xebec_api::node_affinity::NodeAffinity;
use xebec_api::object::Object;
use xebec_api::taint::{Taint, taints, tolerations};

/// Whether the pod's node affinity and tolerations allow one of these nodes.
pub(super) fn has_destination(pod: &Object, nodes: &[Object]) -> bool {
    let (affinity, tolerations) = (NodeAffinity::from_pod(pod), tolerations(pod));
    let admits = |taint: &Taint| {
        taint.effect == "PreferNoSchedule" || tolerations.iter().any(|toleration| toleration.tolerates(taint))
    };
    nodes.iter().any(|node| affinity.matches_node(node) && taints(node).iter().all(admits))
}
