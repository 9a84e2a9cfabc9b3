//! Whether another node could take a pod. If none could, an eviction from an unhealthy node gains nothing,
//! and ends a pod that may still serve. Free resources are not checked: they change with every pod.

use xebec_apimachinery::object::Object;
use xebec_model::TaintEffect;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::taint::{Taint, placement_tolerations, taints};

/// The nodes that could take pods. Reads only as many as the questions need, and none twice.
pub(super) struct DestinationNodes<'a> {
    read: Vec<Object>,
    unread: Box<dyn Iterator<Item = Object> + 'a>,
}

impl<'a> DestinationNodes<'a> {
    pub(super) fn new(nodes: impl Iterator<Item = Object> + 'a) -> Self {
        Self { read: Vec::new(), unread: Box::new(nodes) }
    }

    /// Whether the pod's node affinity and tolerations allow one of the nodes.
    pub(super) fn admit(&mut self, pod: &Object) -> bool {
        let affinity = NodeAffinity::from_pod(pod);
        let tolerations = placement_tolerations(pod);
        let is_tolerated = |taint: &Taint| {
            taint.effect == TaintEffect::PreferNoSchedule
                || tolerations.iter().any(|toleration| toleration.tolerates(taint))
        };
        let admits = |node: &Object| affinity.matches_node(node) && taints(node).iter().all(is_tolerated);
        self.read.iter().any(admits)
            || self.unread.any(|node| {
                let is_admitted = admits(&node);
                self.read.push(node);
                is_admitted
            })
    }
}
