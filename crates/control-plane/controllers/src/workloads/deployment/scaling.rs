//! Applies a change of `spec.replicas`. During a rollout, every ReplicaSet is scaled
//! proportionally, so that the rollout keeps its progress.

use xebec_apimachinery::object::Object;

use super::RolloutBounds;
use super::replica_sets::{ReplicaSetState, ReplicaSets};
use super::template::{DESIRED_REPLICAS, MAX_REPLICAS};
use crate::workloads;

/// Whether an active ReplicaSet was last scaled for another number of replicas.
pub(super) fn is_needed(deployment: &Object, sets: &ReplicaSets) -> bool {
    let replicas = workloads::replicas(deployment);
    let mut active = sets.all().filter(|set| set.replicas() > 0);
    active.any(|set| set.number_annotation(DESIRED_REPLICAS).is_some_and(|desired| desired != replicas))
}

/// Scales the only active ReplicaSet (or the newest, if none is active), or all of them
/// proportionally.
pub(super) fn scale(bounds: &RolloutBounds, sets: &mut ReplicaSets) {
    let active = sets.all().filter(|set| set.replicas() > 0).count();
    if active <= 1 {
        let newest = sets.current.as_mut().filter(|current| active == 0 || current.replicas() > 0);
        let target = match newest {
            Some(current) => Some(current),
            None => sets.old.iter_mut().rev().find(|set| active == 0 || set.replicas() > 0),
        };
        if let Some(set) = target.filter(|set| set.replicas() != bounds.replicas) {
            set.scale(bounds.replicas);
        }
        return;
    }
    let saturated =
        |set: &ReplicaSetState| set.replicas() == bounds.replicas && set.available() == bounds.replicas;
    if sets.current.as_ref().is_some_and(saturated) {
        sets.old.iter_mut().filter(|set| set.replicas() > 0).for_each(|set| set.scale(0));
        return;
    }
    scale_proportionally(bounds, sets);
}

/// Distributes the difference in proportion to the sizes. The largest ReplicaSet gets the rounding
/// remainder.
fn scale_proportionally(bounds: &RolloutBounds, sets: &mut ReplicaSets) {
    let allowed = if bounds.replicas > 0 { bounds.max_total() } else { 0 };
    let mut remaining = allowed - sets.replicas();
    let mut active: Vec<&mut ReplicaSetState> = sets.all_mut().filter(|set| set.replicas() > 0).collect();
    active.sort_by_key(|set| std::cmp::Reverse(set.replicas()));
    for set in &mut active {
        let fraction = proportional_change(set, allowed);
        let change = if remaining >= 0 { fraction.clamp(0, remaining) } else { fraction.clamp(remaining, 0) };
        remaining -= change;
        set.scale(set.replicas() + change);
    }
    if let Some(largest) = active.first_mut() {
        let sum = largest.replicas() + remaining;
        largest.scale(sum);
    }
}

/// The change that keeps a ReplicaSet's share of `allowed` constant.
fn proportional_change(set: &ReplicaSetState, allowed: i64) -> i64 {
    let before = set.number_annotation(MAX_REPLICAS).filter(|max| *max > 0).unwrap_or(allowed).max(1);
    let scaled = i128::from(set.replicas()) * i128::from(allowed);
    let before = i128::from(before);
    let rounded = (2 * scaled + before).div_euclid(2 * before);
    i64::try_from(rounded).unwrap_or(i64::MAX) - set.replicas()
}
