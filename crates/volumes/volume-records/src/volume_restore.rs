//! The restore of a built-in volume from a backup, as its PersistentVolume records it.
//!
//! ```text
//!   a restored cluster ─► Checking ─► a node has the data
//!                            ▼
//!   a user, a new claim ─► Copying ─► Stopping ─► Replacing ─► the copy is in place
//!                            └───────────┴─► Failed, unless the volume is empty
//! ```
//!
//! The node copies the backup beside the volume, and puts it in place while no pod has the volume. The volumes of one
//! pod are restored as a *group*: their orders have one ID, and none ends before all copies are in place.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::persistent_volume_claim::spec::data_source_ref;

/// The annotation of a volume with a [`RestoreOrder`]. Only masters write it.
pub const RESTORE: &str = "xebec.io/restore";
/// The `apiGroup` of a claim's `dataSourceRef` that names a backup.
pub const SOURCE_GROUP: &str = "xebec.io";
/// Its `kind`.
pub const SOURCE_KIND: &str = "VolumeBackup";

/// The value of [`RESTORE`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RestoreOrder {
    /// Tells it from the volume's other orders. It has only hexadecimal digits.
    pub id: String,
    /// One of the backups of the claim's namespace.
    pub backup: BackupChoice,
    /// The cluster whose leader has taken it up. In a restored one, it may have been carried out long ago.
    pub cluster_id: Option<String>,
    /// How far it has got.
    pub phase: RestorePhase,
    /// The volume has no data to go back to. So no pod gets it, and the leader never gives up.
    pub is_empty: bool,
    /// The node that the volume is to be on, if it is empty or a newer copy is there.
    pub node: Option<String>,
    /// Of the copy.
    pub copied_bytes: u64,
    /// The size of the backup's files.
    pub total_bytes: u64,
    /// Why the last attempt has failed.
    pub error: String,
    /// The names of all volumes of its group, sorted. Empty for a volume that is restored alone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub group: Vec<String>,
    /// In the phase `Copying`: the copy is whole, and waits for the others of the group.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_copied: bool,
    /// In the phase `Replacing`: the copy is in place, and waits for the others of the group.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_in_place: bool,
}

/// Which backup a volume gets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum BackupChoice {
    /// The one whose ID begins like this, or else the newest of the claim with this name.
    Named(String),
    /// The newest good one of the volume's own data. The time is that of the last backup that the volume knows, by which
    /// those of release 0.4.0 are found.
    Since(Timestamp),
}

/// How far a restore has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestorePhase {
    /// The nodes are asked for the newest copy of the data. No pod may start with the volume.
    Checking,
    /// The backup is copied to the node.
    Copying,
    /// The copy is whole. No pod may start with the volume, and the running ones are evicted.
    Stopping,
    /// The node may have put the copy in place. After a failure, it is asked whether it has.
    Replacing,
    /// The leader has given up, and the volume has the data that it had.
    Failed,
}

impl RestoreOrder {
    /// An order that begins with the copy, and leaves the volume to its pods meanwhile.
    #[must_use]
    pub fn new(id: String, backup: BackupChoice) -> Self {
        Self {
            id,
            backup,
            cluster_id: None,
            phase: RestorePhase::Copying,
            is_empty: false,
            node: None,
            copied_bytes: 0,
            total_bytes: 0,
            error: String::new(),
            group: Vec::new(),
            is_copied: false,
            is_in_place: false,
        }
    }

    /// Also one that has failed.
    #[must_use]
    pub fn from_volume(volume: &Object) -> Option<Self> {
        serde_json::from_str(volume.annotation(RESTORE)?).ok()
    }

    /// The order that the leader is carrying out.
    #[must_use]
    pub fn find_active(volume: &Object) -> Option<Self> {
        Self::from_volume(volume).filter(|order| order.phase != RestorePhase::Failed)
    }

    /// Stores it in a volume.
    pub fn set(&self, volume: &mut Object) {
        let json = serde_json::to_string(self).expect("it has only numbers and strings");
        ANNOTATIONS.insert(volume, RESTORE, json);
    }

    /// Whether it keeps pods from the volume, so that its data can be replaced.
    #[must_use]
    pub fn closes_volume(&self) -> bool {
        self.is_empty || matches!(self.phase, RestorePhase::Stopping | RestorePhase::Replacing)
    }

    /// Whether the volume is known to have the data from before the order. Only then may it fail, or be canceled.
    #[must_use]
    pub fn can_go_back(&self) -> bool {
        !self.is_empty && !matches!(self.phase, RestorePhase::Checking | RestorePhase::Replacing)
    }
}

/// The name in a claim's `dataSourceRef`, if that is a backup of its own namespace.
#[must_use]
pub fn source_backup(claim: &Object) -> Option<&str> {
    let is_backup = data_source_ref::API_GROUP.get(claim) == SOURCE_GROUP
        && data_source_ref::KIND.get(claim) == SOURCE_KIND
        && ["", claim.namespace()].contains(&data_source_ref::NAMESPACE.get(claim));
    is_backup.then(|| data_source_ref::NAME.get(claim))
}
