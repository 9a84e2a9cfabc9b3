//! What the stored objects say about a move: whether it is possible, and which pods and volumes it concerns. Pure.

use xebec_api::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_model::local_disk::{is_local_disk, room_bytes};
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume::{KIND as VOLUMES, status};
use xebec_model::pod::is_terminal;
use xebec_model::storage::{capacity_bytes, claim_names, folder_node};
use xebec_model::volume_move::{MovePhase, MoveStatus};
use xebec_model::well_known::LOCAL_PATH_ROOT;
use xebec_model::{VolumePhase, node};
use xebec_state::{Key, State};

use super::{MoveError, moving_volumes};

pub(super) struct MovePlan {
    pub(super) source: String,
    /// The target's folder of volumes.
    pub(super) root: String,
}

impl MovePlan {
    pub(super) fn new(state: &State, volume: &Object, target: &str) -> Result<Self, MoveError> {
        let refused = |cause: String| MoveError::Refused(cause);
        let source = folder_node(volume);
        let source = source.ok_or_else(|| refused("only volumes of the built-in classes move".to_owned()))?;
        if source == target {
            return Err(refused("it is there already".to_owned()));
        }
        if !status::PHASE.is(volume, VolumePhase::Bound) {
            return Err(refused("it has no claim".to_owned()));
        }
        let node = state.get(&Key::new(node::KIND.plural, "", target)).and_then(decode_entry);
        let node = node.ok_or_else(|| refused(format!("node {target:?} does not exist")))?;
        let root = node.annotation(LOCAL_PATH_ROOT);
        let root =
            root.ok_or_else(|| refused(format!("node {target} is too old for volumes: upgrade it")))?;
        if is_local_disk(volume)
            && promised_bytes(state, target) + capacity_bytes(volume) > room_bytes(&node).unwrap_or(0)
        {
            return Err(refused(format!(
                "node {target} has no room for this local disk, or cannot have any"
            )));
        }
        Ok(Self { source: source.to_owned(), root: root.to_owned() })
    }

    /// The pods on the source that have the volume's claim and have not finished.
    pub(super) fn pods(&self, state: &State, volume: &Object) -> Vec<Object> {
        let neighbors = state.pods_on(&self.source, None);
        let in_namespace =
            neighbors.filter(|(namespace, ..)| ***namespace == *claim_ref::NAMESPACE.get(volume));
        let pods = in_namespace.filter_map(|(.., entry)| decode_entry(entry));
        pods.filter(|pod| !is_terminal(pod) && uses(pod, volume)).collect()
    }

    /// Whether another volume of these pods is still being copied. They would wait for it once they are stopped.
    pub(super) fn has_unfinished_companion(&self, state: &State, volume: &Object) -> bool {
        let pods = self.pods(state, volume);
        moving_volumes(state).any(|other| {
            other.name() != volume.name()
                && MoveStatus::from_volume(&other).is_some_and(|status| status.phase == MovePhase::Copying)
                && pods.iter().any(|pod| uses(pod, &other))
        })
    }
}

fn uses(pod: &Object, volume: &Object) -> bool {
    pod.namespace() == claim_ref::NAMESPACE.get(volume)
        && claim_names(pod).any(|claim| claim == claim_ref::NAME.get(volume))
}

fn promised_bytes(state: &State, node: &str) -> i128 {
    let volumes = state.list(VOLUMES.plural, None).filter_map(|(.., entry)| decode_entry(entry));
    let disks = volumes.filter(|volume| is_local_disk(volume) && folder_node(volume) == Some(node));
    disks.map(|disk| capacity_bytes(&disk)).sum()
}
