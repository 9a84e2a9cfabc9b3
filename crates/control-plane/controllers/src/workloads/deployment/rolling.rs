//! The strategy `RollingUpdate`: takes as many steps as the limits allow.

use super::RolloutBounds;
use super::replica_sets::{ReplicaSetState, ReplicaSets};
use crate::view::ClusterView;
use crate::workloads::sole_writer;

/// Ends the old pods that the new one waits for. It cannot become available beside them.
pub(super) fn make_way_for_sole_writer(view: &dyn ClusterView, sets: &mut ReplicaSets) {
    let Some(current) = &sets.current else { return };
    for set in sets.old.iter_mut().filter(|set| set.replicas() > 0) {
        if sole_writer::must_make_way(view, &set.object, &current.object) {
            set.scale(0);
        }
    }
}

/// Scales the current ReplicaSet up and the old ones down until neither changes. The loop
/// terminates: the current ReplicaSet only grows, up to `replicas`, and the old ones only shrink.
pub(super) fn advance(bounds: &RolloutBounds, sets: &mut ReplicaSets) {
    loop {
        let changed = scale_up(bounds, sets) | scale_down(bounds, sets);
        if !changed {
            return;
        }
    }
}

/// Scales the current ReplicaSet up to the limit that the others leave.
fn scale_up(bounds: &RolloutBounds, sets: &mut ReplicaSets) -> bool {
    let surge_left = bounds.max_total() - sets.replicas();
    let Some(current) = &mut sets.current else { return false };
    let replicas = current.replicas();
    let target = (replicas + surge_left.max(0)).min(bounds.replicas);
    if target != replicas {
        current.scale(target);
    }
    target != replicas
}

/// Scales old ReplicaSets down, the oldest first: unavailable replicas, then as many available ones
/// as the lower limit allows.
fn scale_down(bounds: &RolloutBounds, sets: &mut ReplicaSets) -> bool {
    let unavailable = sets.current.as_ref().map_or(0, |current| current.replicas() - current.available());
    let mut removable = sets.replicas() - bounds.min_available() - unavailable;
    let mut changed = false;
    for set in &mut sets.old {
        let unhealthy = (set.replicas() - set.available()).min(removable).max(0);
        if unhealthy > 0 {
            set.scale(set.replicas() - unhealthy);
            removable -= unhealthy;
            changed = true;
        }
    }
    let available: i64 = sets.all().map(ReplicaSetState::available).sum();
    let mut removable = removable.min(available - bounds.min_available());
    for set in &mut sets.old {
        let removed = set.replicas().min(removable).max(0);
        if removed > 0 {
            set.scale(set.replicas() - removed);
            removable -= removed;
            changed = true;
        }
    }
    changed
}
