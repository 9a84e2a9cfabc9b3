//! Prefers nodes with fewer `PreferNoSchedule` taints that the pod does not tolerate.

use xebec_model::TaintEffect;
use xebec_model::taint::Taint;

use super::normalize_scores;
use crate::{NodeInfo, PodInfo};

pub(super) fn scores(pod: &PodInfo, nodes: &[NodeInfo], candidates: &[usize]) -> Vec<i128> {
    let tolerated = |taint: &Taint| pod.tolerations.iter().any(|toleration| toleration.tolerates(taint));
    let untolerated = |index: &usize| {
        let soft = nodes[*index].taints.iter().filter(|taint| taint.effect == TaintEffect::PreferNoSchedule);
        i128::try_from(soft.filter(|taint| !tolerated(taint)).count()).unwrap_or(i128::MAX)
    };
    let untolerated: Vec<i128> = candidates.iter().map(untolerated).collect();
    normalize_scores(&untolerated).into_iter().map(|score| 100 - score).collect()
}
