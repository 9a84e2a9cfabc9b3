//! The pods that a rollout keeps until their successor is ready. If one of them holds what the successor needs, neither
//! moves.

use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::LABELS;
use xebec_model::pod::is_ready;
use xebec_model::well_known::POD_TEMPLATE_HASH;
use xebec_traffic::Workload;

use super::cluster_facts::ClusterFacts;

/// The fix for such a rollout.
pub(crate) const RECREATE: &str = "Set the Deployment's strategy to Recreate, which ends the old pod first.";

/// The ready pods of the same Deployment that come from another template.
pub(crate) fn find<'a>(facts: &'a ClusterFacts, pod: &Object) -> Vec<&'a Object> {
    let mut pods = facts.pods_of(&Workload::from_pod(pod));
    pods.retain(|other| is_ready(other) && is_other_version(pod, other));
    pods
}

/// Whether two pods come from different templates of one Deployment.
pub(crate) fn is_other_version(pod: &Object, other: &Object) -> bool {
    Workload::from_pod(pod) == Workload::from_pod(other)
        && LABELS.get(pod).text(POD_TEMPLATE_HASH) != LABELS.get(other).text(POD_TEMPLATE_HASH)
}
