//! Keeps up to `revisionHistoryLimit` (default 10) old ReplicaSets for rollbacks.

use xebec_apimachinery::object::Object;
use xebec_model::workload;

use super::replica_sets::ReplicaSets;
use super::{is_paused, status, template};
use crate::plan::Plan;
use crate::resources::REPLICA_SETS;
use crate::workloads;

/// Deletes the oldest ReplicaSets beyond the limit, once the rollout is complete.
pub(super) fn delete_old(deployment: &Object, new: &Object, sets: &ReplicaSets, plan: &mut Plan) {
    if !status::is_complete(new) && !is_paused(deployment) {
        return;
    }
    let limit = workloads::revision_history_limit(deployment);
    let mut empty: Vec<&Object> = sets.old.iter().map(|set| &set.object).collect();
    empty.retain(|set| {
        let observed = workload::status::OBSERVED_GENERATION.get(set) >= set.generation();
        let unused = workloads::replicas(set) == 0 && workload::status::REPLICAS.get(set) == 0;
        observed && unused && !set.is_terminating()
    });
    empty.sort_by_key(|set| template::revision(set));
    // ReplicaSets that are already terminating do not count.
    let kept = sets.old.iter().filter(|set| !set.object.is_terminating()).count();
    let surplus = kept.saturating_sub(limit);
    for set in empty.into_iter().take(surplus) {
        plan.delete(REPLICA_SETS, set);
    }
}
