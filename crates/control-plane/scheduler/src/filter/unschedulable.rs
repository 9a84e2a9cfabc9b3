//! A cordoned node accepts only pods that tolerate `node.kubernetes.io/unschedulable`.

use xebec_model::TaintEffect;
use xebec_model::taint::Taint;

use super::fail_unless;
use crate::{FilterFailure, NodeInfo, PodInfo};

pub(super) fn check(pod: &PodInfo, node: &NodeInfo) -> Vec<FilterFailure> {
    let cordon = || Taint::new("node.kubernetes.io/unschedulable", TaintEffect::NoSchedule);
    let tolerated = || pod.tolerations.iter().any(|toleration| toleration.tolerates(&cordon()));
    fail_unless(!node.unschedulable || tolerated(), FilterFailure::Unschedulable)
}
