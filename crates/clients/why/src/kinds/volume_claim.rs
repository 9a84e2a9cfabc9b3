//! Explains a PersistentVolumeClaim: whether it is bound, and else what it waits for.

use xebec_apimachinery::object::Object;
use xebec_model::ClaimPhase;
use xebec_model::persistent_volume_claim::{spec, status};
use xebec_model::pod::is_active;
use xebec_model::storage::claim_names;
use xebec_volume_records::volume_restore::RestoreOrder;

use super::pod;
use crate::causes::{missing_data, replicated_volume, unbound_claim, volume_backup};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::list;

/// Explains the state of a PersistentVolumeClaim.
pub(crate) fn explain(facts: &ClusterFacts, claim: &Object) -> Explanation {
    let mut users = facts.in_namespace("Pod", claim.namespace());
    users.retain(|pod| is_active(pod) && claim_names(pod).any(|name| name == claim.name()));
    if status::PHASE.is(claim, ClaimPhase::Bound) {
        let volume = spec::VOLUME_NAME.get(claim);
        let stored = facts.find("PersistentVolume", "", volume);
        if let Some(order) = stored.and_then(RestoreOrder::find_active) {
            return volume_backup::explain_restore(facts, claim, &order);
        }
        if let Some(problem) = replicated_volume::explain_claim(facts, claim) {
            return problem;
        }
        for user in users {
            if let Some(missing) = missing_data::find(user).filter(|missing| missing.volume == volume) {
                return missing_data::explain(claim, user, &missing);
            }
        }
        if let Some(problem) = stored.and_then(|stored| volume_backup::explain_problem(facts, claim, stored))
        {
            return problem;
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
