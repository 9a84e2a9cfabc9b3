//! The move of a built-in volume to another node, as its PersistentVolume records it.
//!
//! ```text
//!   asked for ─► Copying ─► Copied ─► Stopping ─► the volume names the new node
//!                   ▲──────────┴─────────┘ after a fault, or Failed after too many
//! ```
//!
//! The valid copy is always the one on the node that the volume names. One write changes that, and it succeeds only
//! if the volume has not changed since it was closed to pods.

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::object::metadata::{ANNOTATIONS, LABELS};
use xebec_model::persistent_volume::spec;

use crate::local_disk::{FolderContent, IMAGE_FILE, is_local_disk};
use crate::local_path::{LOCAL_PATH_NODE, local_path_node_label};

/// The annotation by which a user asks for a move, with the name of the node. Removing it cancels the move.
pub const MOVE_TO: &str = "xebec.io/move-to";
/// The annotation beside [`MOVE_TO`] with the name of a replicated class. The data then moves into a new volume of that
/// class, which may be on the same node.
pub const MOVE_TO_CLASS: &str = "xebec.io/move-to-class";
/// The leader's annotation with a [`MoveStatus`].
pub const MOVE_STATUS: &str = "xebec.io/move-status";
/// The annotation with the number of finished moves. It tells the present copy from those that were left behind.
pub const MOVES: &str = "xebec.io/moves";

/// How far a move has got.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum MovePhase {
    /// The pods run, and a replicated volume gives up its secondary, because the new node is to have that.
    Parting,
    /// The pods run.
    #[default]
    Copying,
    /// The pods run, and other volumes of theirs are still being copied.
    Copied,
    /// No pod may start with the volume, unless there is an obstacle. The rest is copied once the running ones have ended.
    Stopping,
    /// The leader has given up, and the volume stays where it is.
    Failed,
}

/// The value of [`MOVE_STATUS`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct MoveStatus {
    /// How far the move has got.
    pub phase: MovePhase,
    /// Of the first pass.
    pub copied_bytes: u64,
    /// What the folder takes on the disk.
    pub total_bytes: u64,
    /// Why the last attempt has failed.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub error: String,
    /// In the phase `Stopping`: why a pod may not be evicted, such as a disruption budget. The volume stays open meanwhile.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
}

impl MoveStatus {
    /// `None` until the leader has begun.
    #[must_use]
    pub fn from_volume(volume: &Object) -> Option<Self> {
        serde_json::from_str(volume.annotation(MOVE_STATUS)?).ok()
    }

    /// Stores it in a volume.
    pub fn set(&self, volume: &mut Object) {
        let json = serde_json::to_string(self).expect("it has only numbers and strings");
        ANNOTATIONS.insert(volume, MOVE_STATUS, json);
    }
}

/// The node for which a volume is closed to pods, if it is.
#[must_use]
pub fn closed_for(volume: &Object) -> Option<&str> {
    let target = volume.annotation(MOVE_TO)?;
    let status = MoveStatus::from_volume(volume)?;
    let is_stopping = status.phase == MovePhase::Stopping && status.obstacle.is_none();
    (is_stopping && FolderContent::from_volume(volume).is_some()).then_some(target)
}

/// The value of [`MOVES`].
#[must_use]
pub fn count_moves(volume: &Object) -> u64 {
    volume.annotation(MOVES).and_then(|count| count.parse().ok()).unwrap_or_default()
}

/// Writes where a built-in volume is. `root` is the node's folder of such volumes.
pub fn place_on_node(volume: &mut Object, node: &str, root: &str) {
    let folder = format!("{}/{}", root.trim_end_matches('/'), volume.name());
    // A local disk names its image, so that nothing takes its folder for the pod's data.
    let path = if is_local_disk(volume) { format!("{folder}/{IMAGE_FILE}") } else { folder };
    let on_node = json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]});
    spec::local::PATH.set(volume, path);
    spec::NODE_AFFINITY.set(volume, json!({"required": {"nodeSelectorTerms": [on_node]}}));
    LABELS.insert(volume, LOCAL_PATH_NODE, local_path_node_label(node));
}

/// A volume as it is after its move.
#[must_use]
pub fn after_move(volume: &Object, node: &str, root: &str) -> Object {
    let mut moved = volume.clone();
    place_on_node(&mut moved, node, root);
    ANNOTATIONS.insert(&mut moved, MOVES, count_moves(volume).saturating_add(1).to_string());
    end_move(&mut moved);
    moved
}

/// Removes the request for a move, and its status.
pub fn end_move(volume: &mut Object) {
    for key in [MOVE_TO, MOVE_TO_CLASS, MOVE_STATUS] {
        ANNOTATIONS.remove_key(volume, key);
    }
}

/// The phase of the move that a volume asks for, once the leader has begun.
#[must_use]
pub fn move_phase(volume: &Object) -> Option<MovePhase> {
    volume.annotation(MOVE_TO)?;
    Some(MoveStatus::from_volume(volume)?.phase)
}
