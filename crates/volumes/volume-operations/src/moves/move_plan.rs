//! What the stored objects say about a move: whether it is possible, and which pods and volumes it concerns. Pure.

use xebec_apimachinery::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume::{KIND as VOLUMES, status};
use xebec_model::persistent_volume_claim::{KIND as CLAIMS, spec};
use xebec_model::storage::{capacity_bytes, class_name};
use xebec_model::well_known::LOCAL_PATH_ROOT;
use xebec_model::{VolumePhase, node, pod, volume};
use xebec_state::{Key, State};
use xebec_volume_records::local_disk::{has_disk_on, is_local_disk};
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::operation::VolumeOperation;
use xebec_volume_records::replicated::is_replicated;
use xebec_volume_records::volume_move::{MOVE_TO, MovePhase, MoveStatus, closed_for};
use xebec_volume_rules::copy_placement::CopyPlacement;
use xebec_volume_rules::disk_room::{disk_bytes, room_bytes};

use super::{MoveError, MoveRequest};
use crate::tasks::pods_using;

const STORAGE_CLASSES: &str = "storage.k8s.io/storageclasses";

#[derive(Clone)]
pub(super) struct MovePlan {
    pub(super) source: String,
    /// The target's folder of volumes.
    pub(super) root: String,
    /// As the target has offered it before the copy, which takes from it.
    room_bytes: i128,
}

impl MovePlan {
    pub(super) fn new(state: &State, volume: &Object, request: &MoveRequest) -> Result<Self, MoveError> {
        let target = request.target.as_str();
        let refused = |cause: String| MoveError::Refused(cause);
        let source = folder_node(volume);
        let source = source.ok_or_else(|| refused("only volumes of the built-in classes move".to_owned()))?;
        if is_replicated(volume) && request.class.is_some() {
            return Err(refused("it is replicated already".to_owned()));
        }
        if source == target && request.class.is_none() {
            return Err(refused("it is there already".to_owned()));
        }
        if !status::PHASE.is(volume, VolumePhase::Bound) {
            return Err(refused("it has no claim".to_owned()));
        }
        if let Some(other @ (VolumeOperation::Restore(_) | VolumeOperation::Unreadable)) =
            VolumeOperation::from_volume(volume)
        {
            return Err(refused(other.describe_obstacle()));
        }
        let node = state.get(&Key::new(node::KIND.plural, "", target)).and_then(decode_entry);
        let node = node.ok_or_else(|| refused(format!("node {target:?} does not exist")))?;
        let root = node.annotation(LOCAL_PATH_ROOT);
        let root =
            root.ok_or_else(|| refused(format!("node {target} has no folder for volumes: start its agent")))?;
        let room_bytes = room_bytes(&node).unwrap_or(0);
        let plan = Self { source: source.to_owned(), root: root.to_owned(), room_bytes };
        plan.check_room(state, volume, target)?;
        Ok(plan)
    }

    /// Other disks count from the moment that they are closed for the target.
    pub(super) fn check_room(&self, state: &State, volume: &Object, target: &str) -> Result<(), MoveError> {
        // The placement of its copies checks a replicated one.
        if !is_local_disk(volume) || is_replicated(volume) {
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
                    if volume.annotation(MOVE_TO) == Some(&self.source) {
                        continue;
                    }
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

pub(super) fn find_class(state: &State, name: &str) -> Option<Object> {
    state.get(&Key::new(STORAGE_CLASSES, "", name)).and_then(decode_entry)
}

/// Lets `decide` choose or check the node of a replicated volume's second copy.
pub(super) fn with_placement<T>(
    state: &State,
    volume: &Object,
    decide: impl FnOnce(&CopyPlacement<'_>) -> T,
) -> T {
    let class = class_name(volume).and_then(|name| find_class(state, name));
    let pods = pods_using(state, folder_node(volume).unwrap_or_default(), volume);
    let companions = Vec::from_iter(pods.iter().flat_map(|pod| lasting_volumes(state, pod)));
    let volumes = state.list(VOLUMES.plural, None).filter_map(|(.., entry)| decode_entry(entry));
    let disks = Vec::from_iter(volumes.filter(is_local_disk));
    let list_disks = |node: &str| disks.iter().filter(|disk| has_disk_on(disk, node)).cloned().collect();
    decide(&CopyPlacement {
        volume,
        class: class.as_ref(),
        pods: &pods,
        companions: &companions,
        list_disks: &list_disks,
    })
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
