//! Removes the backups that the retention does not keep, and reads a part of the others back.

use std::collections::HashSet;

use anyhow::Result;
use xebec_apimachinery::excerpt::shorten;
use xebec_apimachinery::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_model::persistent_volume_claim::KIND as CLAIMS;
use xebec_node_rpc::v1::PruneTask;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_rpc::v1::VolumeBackup;
use xebec_state::{Key, State};
use xebec_volume_records::volume_restore::{BackupChoice, RestoreOrder, source_backup};

use super::JobContext;
use crate::backups::catalog::{BackupScope, start_time};
use crate::backups::retention::DatedBackup;
use crate::backups::settings::BackupSettings;
use crate::backups::survey::{BoundClaim, find_namespace_uid};
use crate::backups::target::{BackupTarget, leader_access};
use crate::backups::upkeep_record::UpkeepRecord;
use crate::leader::volume_tasks::MAX_ERROR_BYTES;

/// So all data is read once a month.
const CHECKED_PARTS: u32 = 30;
/// Until the next daily pruning. A restore that has begun finds its data for that long, and so does a backup of a
/// second cluster with the same target, whose data the next pruning then brings back.
const GRACE_SECONDS: u32 = 22 * 3600;

impl JobContext {
    /// Returns whether the repository is pruned and sound. After a failure, the record still says that a pruning runs.
    pub(super) async fn prune(self, settings: BackupSettings, before: UpkeepRecord) -> bool {
        let outcome = Box::pin(self.prune_and_check(&settings, before.checks)).await;
        let error = outcome.as_ref().err().map(|error| shorten(format!("{error:#}"), MAX_ERROR_BYTES));
        if let Some(error) = &error {
            tracing::warn!(error, "failed to prune and check the repository of backups");
        }
        let recorded = self.edit_record(|record| {
            record.prune_error = error.clone().unwrap_or_default();
            record.served_prune_requests = before.prune_requests;
            if error.is_none() {
                record.is_pruning = false;
                record.pruned_at = Some(self.master.now());
                record.checks = before.checks.wrapping_add(1);
            }
        });
        recorded.await.and(outcome).is_ok()
    }

    async fn prune_and_check(&self, settings: &BackupSettings, checks: u32) -> Result<()> {
        let target = BackupTarget::load(&self.master)?;
        let backups = self.master.backup_catalog.list(&target).await?;
        let state = self.master.node.state();
        let date = |backup: &VolumeBackup| DatedBackup {
            series: format!("{}/{}/{}", backup.namespace, backup.namespace_uid, backup.claim),
            time: start_time(backup),
            is_consistent: backup.inconsistency.is_empty(),
            has_claim: state.get(&Key::new(CLAIMS.plural, &backup.namespace, &backup.claim)).is_some()
                && find_namespace_uid(&state, &backup.namespace) == backup.namespace_uid,
        };
        let mut expired =
            settings.retention.find_expired(&Vec::from_iter(backups.iter().map(date)), self.master.now());
        let awaited = find_awaited(&state, &backups);
        expired.retain(|index| !awaited.contains(&backups[*index].id));
        tracing::info!(backups = backups.len(), expired = expired.len(), "pruning the repository of backups");
        let task = PruneTask {
            expired_ids: expired.into_iter().map(|index| backups[index].id.clone()).collect(),
            grace_seconds: GRACE_SECONDS,
            parts: CHECKED_PARTS,
            checked_part: checks % CHECKED_PARTS,
        };
        drop(state);
        self.edit_record(|record| record.is_pruning = true).await?;
        target
            .run_here(Task::Prune(task), leader_access(&self.master, self.writer.term.number))
            .await
            .map(drop)
    }
}

/// The IDs of the backups that a restore or a new claim waits for.
fn find_awaited(state: &State, backups: &[VolumeBackup]) -> HashSet<String> {
    let find = |claim: Object| {
        let choice = match BoundClaim::find(state, claim.namespace(), claim.name()) {
            Some(bound) => RestoreOrder::find_active(&bound.volume)?.backup,
            None => BackupChoice::Named(source_backup(&claim)?.to_owned()),
        };
        let uid = find_namespace_uid(state, claim.namespace());
        let scope = BackupScope { namespace: claim.namespace(), namespace_uid: Some(&uid) };
        Some(scope.choose(backups, claim.name(), &choice).ok()?.id)
    };
    state.list(CLAIMS.plural, None).filter_map(|(.., entry)| find(decode_entry(entry)?)).collect()
}
