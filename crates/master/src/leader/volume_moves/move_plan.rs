//! What the stored objects say about a move: whether it is possible, and which pods and volumes it concerns. Pure.

use xebec_api::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_model::local_disk::{disk_bytes, has_disk_on, is_local_disk, room_bytes};
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume::{KIND as VOLUMES, status};
use xebec_model::persistent_volume_claim::{KIND as CLAIMS, spec};
use xebec_model::replicated::is_replicated;
use xebec_model::storage::{capacity_bytes, folder_node};
use xebec_model::volume_move::{MOVE_TO, MovePhase, MoveStatus, closed_for};
use xebec_model::volume_restore::RestoreOrder;
use xebec_model::well_known::LOCAL_PATH_ROOT;
use xebec_model::{VolumePhase, node, pod, volume};
use xebec_state::{Key, State};

use super::MoveError;
use crate::leader::volume_tasks::pods_using;

pub(super) struct MovePlan {
    pub(super) source: String,
    /// The target's folder of volumes.
    pub(super) root: String,
    /// As the target has offered it before the copy, which takes from it.
    room_bytes: i128,
}

impl MovePlan {
    pub(super) fn new(state: &State, volume: &Object, target: &str) -> Result<Self, MoveError> {
        let refused = |cause: String| MoveError::Refused(cause);
        let source = folder_node(volume);
        let source = source.ok_or_else(|| refused("only volumes of the built-in classes move".to_owned()))?;
        if is_replicated(volume) {
            return Err(refused("a replicated volume changes sides when its node is drained".to_owned()));
        }
        if source == target {
            return Err(refused("it is there already".to_owned()));
        }
        if !status::PHASE.is(volume, VolumePhase::Bound) {
            return Err(refused("it has no claim".to_owned()));
        }
        if RestoreOrder::find_active(volume).is_some() {
            return Err(refused("it is being restored".to_owned()));
        }
        let node = state.get(&Key::new(node::KIND.plural, "", target)).and_then(decode_entry);
        let node = node.ok_or_else(|| refused(format!("node {target:?} does not exist")))?;
        let root = node.annotation(LOCAL_PATH_ROOT);
        let root =
            root.ok_or_else(|| refused(format!("node {target} is too old for volumes: upgrade it")))?;
        let room_bytes = room_bytes(&node).unwrap_or(0);
        let plan = Self { source: source.to_owned(), root: root.to_owned(), room_bytes };
        plan.check_room(state, volume, target)?;
        Ok(plan)
    }

    /// Other disks count from the moment that they are closed for the target.
    pub(super) fn check_room(&self, state: &State, volume: &Object, target: &str) -> Result<(), MoveError> {
        if !is_local_disk(volume) {
            return Ok(());
        }
        let volumes = state.list(VOLUMES.plural, None).filter_map(|(.., entry)| decode_entry(entry));
        let is_promised = |other: &Object| {
            other.name() != volume.name() && (has_disk_on(other, target) || closed_for(other) == Some(target))
        };
        let promised = Vec::from_iter(volumes.filter(is_promised));
        if disk_bytes(&promised) + capacity_bytes(volume) > self.room_bytes {
            let cause = format!("node {target} has no room for this local disk, or cannot have any");
            return Err(MoveError::Refused(cause));
        }
        Ok(())
    }

    /// The pods on the source that have the volume's claim and have not finished.
    pub(super) fn pods(&self, state: &State, volume: &Object) -> Vec<Object> {
        pods_using(state, &self.source, volume)
    }

    /// Whether another volume of these pods is still being copied. They would wait for it once they are stopped.
    ///
    /// # Errors
    /// If one does not move to the same node, so that its pod could run nowhere. Its move may be asked for a moment later.
    pub(super) fn has_unfinished_companion(&self, state: &State, volume: &Object) -> Result<bool, MoveError> {
        let mut is_unfinished = false;
        for pod in self.pods(state, volume) {
            for other in lasting_volumes(state, &pod).filter(|it| folder_node(it) == Some(&self.source)) {
                if other.annotation(MOVE_TO) != volume.annotation(MOVE_TO) {
                    let claim = claim_ref::NAME.get(&other);
                    let cause =
                        format!("pod {} also has the claim {claim}, which does not move with it", pod.name());
                    return Err(MoveError::Interrupted(cause));
                }
                let phase = MoveStatus::from_volume(&other).map(|status| status.phase);
                is_unfinished |= other.name() != volume.name()
                    && !matches!(phase, Some(MovePhase::Copied | MovePhase::Stopping));
            }
        }
        Ok(is_unfinished)
    }
}

/// The PersistentVolumes of a pod, without those that end with it.
fn lasting_volumes(state: &State, pod: &Object) -> impl Iterator<Item = Object> {
    let find = |resource: &str, namespace: &str, name: &str| {
        state.get(&Key::new(resource, namespace, name)).and_then(decode_entry)
    };
    let claims =
        pod::spec::VOLUMES.get(pod).filter_map(|it| volume::persistent_volume_claim::CLAIM_NAME.find(it));
    let claims = claims.filter_map(move |name| find(CLAIMS.plural, pod.namespace(), name));
    claims.filter_map(move |claim| find(VOLUMES.plural, "", spec::VOLUME_NAME.get(&claim)))
}
