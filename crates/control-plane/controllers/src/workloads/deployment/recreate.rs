//! The strategy `Recreate`: all old pods terminate before new ones are created.

use xebec_model::pod;

use super::RolloutBounds;
use super::replica_sets::ReplicaSets;
use crate::view::ClusterView;

/// Scales the old ReplicaSets to zero. Once their pods have terminated, scales the current one up.
pub(super) fn advance(view: &dyn ClusterView, bounds: &RolloutBounds, sets: &mut ReplicaSets) {
    for set in sets.old.iter_mut().filter(|set| set.replicas() > 0) {
        set.scale(0);
    }
    let has_running_pods = |uid: &str| {
        let owned = view.owned_by(uid);
        owned.iter().any(|object| object.kind() == "Pod" && !pod::is_terminal(object))
    };
    if sets.old.iter().any(|set| has_running_pods(set.object.uid())) {
        return;
    }
    if let Some(current) = &mut sets.current
        && current.replicas() != bounds.replicas
    {
        current.scale(bounds.replicas);
    }
}
