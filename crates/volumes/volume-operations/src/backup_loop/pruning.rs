//! Checks the backups, and then removes those that the retention does not keep.

use std::collections::HashSet;

use anyhow::Result;
use xebec_apimachinery::excerpt::shorten;
use xebec_apimachinery::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_backup_rules::choice::BackupScope;
use xebec_backup_rules::listing::BackupListing;
use xebec_backup_rules::pruning::{PruningFacts, TargetDamage};
use xebec_model::persistent_volume_claim::KIND as CLAIMS;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{CheckTask, PruneTask};
use xebec_state::State;
use xebec_volume_records::volume_backup::BackupStatus;
use xebec_volume_records::volume_restore::{RestoreOrder, source_backup};

use super::JobContext;
use crate::backups::catalog::TargetBackups;
use crate::backups::settings::BackupSettings;
use crate::backups::survey::{BoundClaim, find_claim_data, find_namespace_uid};
use crate::backups::target::BackupTarget;
use crate::backups::upkeep_record::UpkeepRecord;
use crate::tasks::MAX_ERROR_BYTES;

/// Until the next daily pruning. A restore that has begun finds its data for that long, also in another cluster.
const GRACE_SECONDS: u32 = 22 * 3600;

impl JobContext {
    /// Returns whether the job has ended. After a failure, the record still says that a pruning runs.
    pub(super) async fn prune(self, settings: BackupSettings, before: UpkeepRecord) -> bool {
        let outcome = Box::pin(self.check_and_prune(&settings, &before)).await;
        let error = match &outcome {
            Ok(damage) => damage.map(|damage| damage.to_string()),
            Err(error) => Some(shorten(format!("{error:#}"), MAX_ERROR_BYTES)),
        };
        if let Some(error) = &error {
            tracing::warn!(error, "failed to check and prune the repository of backups");
        }
        let recorded = self.edit_record(|record| {
            record.prune_error = error.clone().unwrap_or_default();
            record.served_prune_requests = before.prune_requests;
            if outcome.is_ok() {
                record.is_pruning = false;
                record.pruned_at = Some(self.master.now());
                record.checks = before.checks.wrapping_add(1);
            }
        });
        recorded.await.is_ok() && outcome.is_ok()
    }

    /// Removes at once what no backup needs. Returns like [`Self::prune`].
    pub(super) async fn free_leftovers(self) -> bool {
        let free = async {
            let begin = |record: &mut UpkeepRecord| {
                record.is_pruning = true;
                record.has_leftovers = false;
            };
            self.edit_record(begin).await?;
            let target = BackupTarget::load(&self.master)?;
            let task = PruneTask { expired_ids: Vec::new(), grace_seconds: 0 };
            target
                .run_here(Task::Prune(task), target.leader_access(&self.master, self.writer.term.number))
                .await?;
            self.edit_record(|record| record.is_pruning = false).await
        };
        let outcome = Box::pin(free).await;
        if let Err(error) = &outcome {
            tracing::warn!("failed to free what a backup has left at the full target: {error:#}");
        }
        outcome.is_ok()
    }

    async fn check_and_prune(
        &self,
        settings: &BackupSettings,
        before: &UpkeepRecord,
    ) -> Result<Option<TargetDamage>> {
        let target = BackupTarget::load(&self.master)?;
        let access = target.leader_access(&self.master, self.writer.term.number);
        self.edit_record(|record| record.is_pruning = true).await?;
        let parts = settings.read_back_days;
        let check = CheckTask { parts, checked_part: before.checks.checked_rem(parts).unwrap_or(0) };
        let checked = target.run_here(Task::Check(check), access.clone()).await?;
        if !checked.warning.is_empty() {
            tracing::warn!(checked.warning, "the check of the backups has found damage");
        }
        let damaged = HashSet::<String>::from_iter(checked.damaged_ids);
        let backups =
            TargetBackups::list_with_damage(&self.master, &target, |id| damaged.contains(id)).await?;

        let state = self.master.state();
        let claims = BoundClaim::list(&state);
        let facts = PruningFacts {
            listing: &backups.listing,
            earlier: &before.inventory,
            claims: &Vec::from_iter(claims.iter().map(|bound| bound.describe_data(&state))),
            awaited: &find_awaited(&state, &backups.listing),
        };
        let plan = facts.plan(settings.retention, self.master.now());
        drop(state);
        for bound in &claims {
            let is_lost = bound.status.last.as_ref().is_some_and(|last| plan.lost.contains(&last.id));
            if is_lost != bound.status.is_lost {
                let mark = |volume: &mut Object| {
                    BackupStatus { is_lost, ..BackupStatus::from_volume(volume) }.set(volume);
                    Ok(())
                };
                self.writer.edit(&bound.volume, mark).await?;
            }
        }
        self.edit_record(|record| record.inventory = plan.inventory.clone()).await?;
        if plan.damage.is_none() {
            tracing::info!(expired = plan.expired.len(), "pruning the repository of backups");
            let task = PruneTask { expired_ids: plan.expired, grace_seconds: GRACE_SECONDS };
            let pruned = target.run_here(Task::Prune(task), access).await?;
            if !pruned.warning.is_empty() {
                tracing::warn!(pruned.warning, "the pruning of the backups has not freed all");
            }
        }
        Ok(plan.damage)
    }
}

/// The IDs of the backups that a restore or a new claim waits for.
fn find_awaited(state: &State, listing: &BackupListing) -> HashSet<String> {
    let find = |claim: Object| {
        let namespace = claim.namespace();
        let find_data = |name: &str| find_claim_data(state, namespace, name);
        let chosen = if let Some(bound) = BoundClaim::find(state, namespace, claim.name()) {
            listing.choose(
                &RestoreOrder::find_active(&bound.volume)?.backup,
                &bound.describe_data(state),
                find_data,
            )
        } else {
            let name = source_backup(&claim)?;
            let uid = find_namespace_uid(state, namespace);
            listing.choose_named(
                BackupScope { namespace, namespace_uid: Some(&uid) },
                name,
                find_data(name).as_ref(),
            )
        };
        Some(chosen.ok()?.backup.id.clone())
    };
    state.list(CLAIMS.plural, None).filter_map(|(.., entry)| find(decode_entry(entry)?)).collect()
}
