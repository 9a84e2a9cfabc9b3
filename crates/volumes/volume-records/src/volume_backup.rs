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
    /// The last check has found the newest backup damaged, or not at the target.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_lost: bool,
    /// Since the newest backup, backups have been disabled or have changed their target, or the cluster has only read it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_suspended: bool,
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

    /// Why the volume has no good and recent backup. With `None` it is protected.
    #[must_use]
    pub fn find_gap(&self) -> Option<ProtectionGap<'_>> {
        Some(if !self.error.is_empty() {
            ProtectionGap::Failed(&self.error)
        } else if self.is_lost && !self.is_suspended {
            ProtectionGap::Lost
        } else if self.is_overdue {
            ProtectionGap::Overdue
        } else if self.is_suspended {
            ProtectionGap::Suspended
        } else if self.last.is_none() {
            ProtectionGap::NoBackup
        } else {
            return None;
        })
    }
}

/// Why a claim is unprotected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProtectionGap<'a> {
    /// See [`BackupStatus::error`].
    #[error("{0}")]
    Failed(&'a str),
    /// See [`BackupStatus::is_lost`].
    #[error("its last backup is damaged, or gone from the target")]
    Lost,
    /// See [`BackupStatus::is_overdue`].
    #[error("its backup is overdue")]
    Overdue,
    /// See [`BackupStatus::is_suspended`].
    #[error("it has no backup since backups were stopped")]
    Suspended,
    /// It is new, or backups were never enabled.
    #[error("it has no backup yet")]
    NoBackup,
}

impl ProtectionGap<'_> {
    /// Whether something has gone wrong. The other gaps are a choice, or a matter of minutes.
    #[must_use]
    pub fn is_fault(self) -> bool {
        matches!(self, Self::Failed(_) | Self::Lost | Self::Overdue)
    }
}
