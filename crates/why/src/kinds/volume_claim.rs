//! Explains a PersistentVolumeClaim: whether it is bound, and else what it waits for.

use xebec_api::object::Object;
use xebec_model::ClaimPhase;
use xebec_model::persistent_volume_claim::{spec, status};
use xebec_model::pod::is_active;
use xebec_model::storage::claim_names;

use super::pod;
use crate::causes::{missing_data, unbound_claim};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::list;

/// Explains the state of a PersistentVolumeClaim.
pub(crate) fn explain(facts: &ClusterFacts, claim: &Object) -> Explanation {
    let mut users = facts.in_namespace("Pod", claim.namespace());
    users.retain(|pod| is_active(pod) && claim_names(pod).any(|name| name == claim.name()));
    if status::PHASE.is(claim, ClaimPhase::Bound) {
        let volume = spec::VOLUME_NAME.get(claim);
        for user in users {
            if let Some(missing) = missing_data::find(user).filter(|missing| missing.volume == volume) {
                return missing_data::explain(claim, user, &missing);
            }
        }
        return Explanation::healthy(claim, format!("is healthy: it is bound to the volume {volume}."));
    }
    if let Some(obstacle) = unbound_claim::find_obstacle(facts, claim) {
        let names: Vec<&str> = users.iter().map(|pod| pod.name()).collect();
        return obstacle
            .reason_if_some((!names.is_empty()).then(|| format!("Pods waiting for it: {}.", list(&names))));
    }
    let Some((user, facts)) = users.first().zip(facts.visit(claim)) else {
        let summary = "is pending because its class waits for the first pod that uses it.";
        return Explanation::unhealthy(claim, summary)
            .fix("Create that pod, and the claim gets a volume on its node.");
    };
    let summary = format!("gets no volume until {} has a node.", user.name());
    Explanation::unhealthy(claim, summary).caused_by(pod::explain(&facts, user))
}
