//! The backups that the repository has. A snapshot never changes, so a master reads each one once.

use std::collections::HashMap;

use anyhow::Result;
use jiff::Timestamp;
use tokio::sync::Mutex;
use xebec_backup_rules::listing::{
    BackupCondition, BackupEntry, BackupLineage, BackupListing, ClaimName, is_in_future,
};
use xebec_node_rpc::v1::DescribeTask;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_rpc::v1::VolumeBackup;
use xebec_volume_backup::StorageAccess;
use xebec_volume_records::lineage::Generation;

use super::target::BackupTarget;
use super::upkeep_record::UpkeepRecord;
use crate::master::VolumeMaster;

/// By their IDs. Holding the lock also makes the callers take turns at the target.
#[derive(Default)]
pub(crate) struct BackupCatalog(Mutex<HashMap<String, VolumeBackup>>);

/// What the target has at one moment.
pub(crate) struct TargetBackups {
    /// For the decisions.
    pub(crate) listing: BackupListing,
    by_id: HashMap<String, VolumeBackup>,
}

impl TargetBackups {
    /// With the damage that the last check has found.
    pub(crate) async fn list(master: &VolumeMaster, target: &BackupTarget) -> Result<Self> {
        let inventory = UpkeepRecord::load(&master.state()).inventory;
        Self::list_with_damage(master, target, |id| inventory.is_damaged(id)).await
    }

    pub(crate) async fn list_with_damage(
        master: &VolumeMaster,
        target: &BackupTarget,
        is_damaged: impl Fn(&str) -> bool,
    ) -> Result<Self> {
        let mut known = master.backup_catalog.0.lock().await;
        let stored = target.storage(StorageAccess::Read).list_snapshots().await?;
        known.retain(|id, _| stored.contains_key(id));
        let ids = Vec::from_iter(stored.into_keys().filter(|id| !known.contains_key(id)));
        if !ids.is_empty() {
            let described =
                target.run_here(Task::Describe(DescribeTask { ids }), StorageAccess::Read).await?;
            known.extend(described.backups.into_iter().map(|backup| (backup.id.clone(), backup)));
        }
        let now = master.now();
        let assess = |backup: &VolumeBackup| VolumeBackup {
            is_damaged: is_damaged(&backup.id),
            is_misdated: is_in_future(start_time(backup), now),
            ..backup.clone()
        };
        let of_claims = known.values().filter(|backup| !backup.namespace.is_empty());
        let by_id = HashMap::<_, _>::from_iter(of_claims.map(|backup| (backup.id.clone(), assess(backup))));
        let entries = by_id.values().map(to_entry).collect();
        Ok(Self { listing: BackupListing::new(entries, target.own_clusters.clone(), now), by_id })
    }

    /// `entry` is one of [`Self::listing`].
    pub(crate) fn describe(&self, entry: &BackupEntry) -> VolumeBackup {
        self.by_id[&entry.id].clone()
    }
}

pub(crate) fn start_time(backup: &VolumeBackup) -> Timestamp {
    backup.time.parse().unwrap_or_default()
}

fn to_entry(backup: &VolumeBackup) -> BackupEntry {
    let condition = if backup.is_damaged {
        BackupCondition::Damaged
    } else if backup.inconsistency.is_empty() || backup.accepts_inconsistency {
        BackupCondition::Sound
    } else {
        BackupCondition::Inconsistent
    };
    let lineage = (backup.sequence > 0).then(|| BackupLineage {
        cluster_id: backup.cluster_id.clone(),
        origin_uid: backup.origin_uid.clone(),
        generation: Generation { earlier_volumes: backup.earlier_volumes, moves: backup.moves },
        sequence: backup.sequence,
    });
    let name = ClaimName {
        namespace: backup.namespace.clone(),
        namespace_uid: backup.namespace_uid.clone(),
        claim: backup.claim.clone(),
    };
    BackupEntry { id: backup.id.clone(), name, time: start_time(backup), condition, lineage }
}
