//! The pod must tolerate the node's `NoSchedule` and `NoExecute` taints.

use xebec_model::TaintEffect;
use xebec_model::taint::{Taint, Toleration};

use crate::{FilterFailure, NodeInfo, PodInfo};

pub(super) fn check(pod: &PodInfo, node: &NodeInfo) -> Vec<FilterFailure> {
    let untolerated = find_untolerated(&pod.tolerations, node);
    untolerated.map(|taint| FilterFailure::Untolerated(taint.clone())).into_iter().collect()
}

pub(crate) fn is_tolerated(tolerations: &[Toleration], node: &NodeInfo) -> bool {
    find_untolerated(tolerations, node).is_none()
}

/// Whether a taint keeps away the pods that do not tolerate it.
pub(crate) fn blocks_scheduling(taint: &Taint) -> bool {
    taint.effect != TaintEffect::PreferNoSchedule
}

fn find_untolerated<'a>(tolerations: &[Toleration], node: &'a NodeInfo) -> Option<&'a Taint> {
    let mut hard = node.taints.iter().filter(|taint| blocks_scheduling(taint));
    hard.find(|taint| !tolerations.iter().any(|toleration| toleration.tolerates(taint)))
}
