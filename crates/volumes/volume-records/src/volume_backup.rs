//! The backups of a claim, as its PersistentVolume records them.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::ANNOTATIONS;

/// The leader's annotation of a volume with a [`BackupStatus`].
pub const BACKUP_STATUS: &str = "xebec.io/backup-status";

/// The value of [`BACKUP_STATUS`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BackupStatus {
    /// The newest backup.
    pub last: Option<LastBackup>,
    /// What went wrong in the last attempt, which may still have made a backup.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub error: String,
    /// A scheduled backup should have ended long ago.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_overdue: bool,
    /// How often users have asked for a backup.
    pub requests: u64,
    /// The value of `requests` when the last attempt began.
    pub served_requests: u64,
    /// What the backup that a user waits for has read so far.
    pub read_bytes: u64,
}

/// A volume's newest backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LastBackup {
    /// The ID of its snapshot.
    pub id: String,
    /// When it began.
    pub time: Timestamp,
    /// Only objects that are saved after this time lead a restored cluster to it.
    #[serde(default)]
    pub ended_at: Timestamp,
    /// The last cluster that knew the data to be on its node. A restored cluster has another ID.
    pub cluster_id: String,
}

impl BackupStatus {
    /// Empty for a volume without one.
    #[must_use]
    pub fn from_volume(volume: &Object) -> Self {
        volume.annotation(BACKUP_STATUS).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }

    /// Stores it in a volume.
    pub fn set(&self, volume: &mut Object) {
        let json = serde_json::to_string(self).expect("it has only numbers and strings");
        ANNOTATIONS.insert(volume, BACKUP_STATUS, json);
    }

    /// Whether a user waits for a backup.
    #[must_use]
    pub fn is_requested(&self) -> bool {
        self.requests > self.served_requests
    }

    /// Why the volume has no good and recent backup.
    #[must_use]
    pub fn problem(&self) -> Option<&str> {
        if self.error.is_empty() {
            self.is_overdue.then_some("its backup is overdue")
        } else {
            Some(&self.error)
        }
    }
}
