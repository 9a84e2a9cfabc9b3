//! One backup of the claims that pods connect. The node stores their files, and the leader saves the snapshots.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use jiff::Timestamp;
use tokio::time::Instant;
use xebec_apimachinery::excerpt::shorten;
use xebec_apimachinery::object::Object;
use xebec_cluster_backup::is_out_of_room;
use xebec_controllers::EventType;
use xebec_model::storage::{capacity_bytes, class_name};
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{BackupSource, BackupTask, JobResult, PublishTask};
use xebec_rpc::v1::VolumeBackup;
use xebec_state::State;
use xebec_volume_backup::{JobEvent, StorageAccess};
use xebec_volume_records::lineage::{Generation, Lineage};
use xebec_volume_records::local_disk::FolderContent;
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::pause_limit::pause_limit;
use xebec_volume_records::volume_backup::{BackupStatus, LastBackup};
use xebec_volume_rules::backup_policy::is_scheduled;
use xebec_volume_rules::volume_group::VolumeGroup;

use super::{JobContext, allows_backup};
use crate::backups::catalog::{TargetBackups, start_time};
use crate::backups::survey::{BoundClaim, find_namespace_uid};
use crate::backups::target::BackupTarget;
use crate::backups::upkeep_record::UpkeepRecord;
use crate::backups::writer_mark::WriterMark;
use crate::tasks::{MAX_ERROR_BYTES, pods_beside, sleeping_pods_of};

const REPORT_INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct ClaimGroup {
    node: String,
    namespace_uid: String,
    /// Those that are backed up.
    pub(super) members: Vec<BoundClaim>,
    /// The names of all volumes of their pods.
    pub(super) connected: Vec<String>,
}

impl ClaimGroup {
    pub(super) fn around(state: &State, first: &BoundClaim, node: &str, all: &[BoundClaim]) -> Self {
        let namespace = first.claim.namespace();
        let is_near =
            |it: &&BoundClaim| it.claim.namespace() == namespace && folder_node(&it.volume) == Some(node);
        let near = Vec::from_iter(all.iter().filter(is_near));
        let volumes = Vec::from_iter(near.iter().map(|bound| bound.volume.clone()));
        let pods =
            [pods_beside(state, node, &first.volume), sleeping_pods_of(state, namespace, &volumes)].concat();
        let names =
            |group: VolumeGroup<'_>| Vec::from_iter(group.volumes.iter().map(|it| it.name().to_owned()));
        let name = first.volume.name().to_owned();
        let connected =
            VolumeGroup::divide(node, &volumes, &pods).into_iter().map(names).find(|it| it.contains(&name));
        let connected = connected.unwrap_or_else(|| vec![name]);
        let is_member = |bound: &&BoundClaim| {
            connected.iter().any(|name| name == bound.volume.name())
                && allows_backup(bound)
                && (is_scheduled(&bound.claim) || bound.status.is_requested())
        };
        let members = near.into_iter().filter(is_member).cloned().collect();
        Self {
            node: node.to_owned(),
            namespace_uid: find_namespace_uid(state, namespace),
            members,
            connected,
        }
    }

    fn describe(&self, bound: &BoundClaim, time: Timestamp) -> VolumeBackup {
        let Generation { earlier_volumes, moves } = Generation::from_volume(&bound.volume);
        VolumeBackup {
            claim_uid: bound.claim.uid().to_owned(),
            origin_uid: Lineage::from_volume(&bound.volume).origin_uid,
            earlier_volumes,
            moves,
            namespace: bound.claim.namespace().to_owned(),
            namespace_uid: self.namespace_uid.clone(),
            claim: bound.claim.name().to_owned(),
            time: time.to_string(),
            storage_class: class_name(&bound.claim).unwrap_or_default().to_owned(),
            capacity_bytes: capacity_bytes(&bound.volume).try_into().unwrap_or(u64::MAX),
            is_block: FolderContent::from_volume(&bound.volume) == Some(FolderContent::RawImage),
            ..VolumeBackup::default()
        }
    }

    /// The shortest that any of them allows.
    fn pause_limit(&self) -> Result<Duration> {
        let limits = self.members.iter().map(|bound| pause_limit(&bound.claim));
        Ok(limits.collect::<Result<Vec<_>, _>>()?.into_iter().min().unwrap_or_default())
    }
}

impl JobContext {
    /// Returns whether each claim has a new backup, and says so in its status.
    pub(super) async fn back_up_claims(self, group: ClaimGroup) -> bool {
        let outcome = Box::pin(self.store_and_publish(&group)).await;
        let mut has_succeeded = outcome.is_ok();
        if outcome.as_ref().is_err_and(is_out_of_room)
            && let Err(error) = self.edit_record(|record| record.has_leftovers = true).await
        {
            tracing::warn!("failed to record that a backup has left data at the full target: {error:#}");
        }
        for (index, bound) in group.members.iter().enumerate() {
            let backup = outcome.as_ref().ok().and_then(|result| result.backups.get(index));
            let error = match (&outcome, backup) {
                (Err(error), _) => format!("its last backup has failed: {error:#}"),
                (_, Some(backup))
                    if !backup.inconsistency.is_empty()
                        && pause_limit(&bound.claim) != Ok(Duration::ZERO) =>
                {
                    format!("its last backup is not that of one instant: {}", backup.inconsistency)
                }
                (Ok(result), _) => result.warning.clone(),
            };
            if let Err(error) = self.report(bound, backup, shorten(error, MAX_ERROR_BYTES)).await {
                tracing::warn!(volume = bound.volume.name(), "failed to record a backup: {error:#}");
                has_succeeded = false;
            }
        }
        has_succeeded
    }

    async fn store_and_publish(&self, group: &ClaimGroup) -> Result<JobResult> {
        let target = BackupTarget::load(&self.master)?;
        WriterMark::check_not_taken(&target.folder, &self.master.cluster_id).await?;
        let time = self.master.now();
        let source = |bound: &BoundClaim| BackupSource {
            volume: bound.volume.name().to_owned(),
            folder: String::new(),
            parent_id: match &bound.status.last {
                Some(last) if !bound.status.is_lost => last.id.clone(),
                _ => String::new(),
            },
            backup: Some(group.describe(bound, time)),
        };
        let task = BackupTask {
            sources: group.members.iter().map(source).collect(),
            pause_limit_millis: group.pause_limit()?.as_millis().try_into()?,
        };
        let mut job = target
            .start_on_node(&self.master, &group.node, Task::BackUp(task), StorageAccess::Append)
            .await?;
        let mut reported_at = Instant::now();
        let stored = loop {
            match job.next_event().await? {
                JobEvent::Progress(bytes) if reported_at.elapsed() >= REPORT_INTERVAL => {
                    self.report_progress(group, bytes).await;
                    reported_at = Instant::now();
                }
                JobEvent::Progress(_) => {}
                JobEvent::Step(step) => bail!("a backup has no step {step:?} for the leader"),
                JobEvent::Done(result) => break result,
            }
        };
        ensure!(stored.backups.len() == group.members.len(), "the node has not stored each volume");
        let listing = TargetBackups::list(&self.master, &target).await?.listing;
        let sequence = UpkeepRecord::load(&self.master.state()).inventory.next_sequence(&listing);
        // A warning says that a hook has failed.
        let is_as_asked = stored.warning.is_empty();
        // A node has no say in whose backup it is.
        let backups = group.members.iter().zip(stored.backups).map(|(bound, stored)| VolumeBackup {
            tree_id: stored.tree_id,
            size_bytes: stored.size_bytes,
            added_bytes: stored.added_bytes,
            inconsistency: shorten(stored.inconsistency, MAX_ERROR_BYTES),
            pause_millis: stored.pause_millis,
            accepts_inconsistency: is_as_asked && pause_limit(&bound.claim) == Ok(Duration::ZERO),
            cluster_id: self.master.cluster_id.clone(),
            sequence,
            ..group.describe(bound, time)
        });
        let task = Task::Publish(PublishTask { backups: backups.collect() });
        let published =
            target.run_here(task, target.leader_access(&self.master, self.writer.term.number)).await?;
        Ok(JobResult { warning: stored.warning, ..published })
    }

    async fn report_progress(&self, group: &ClaimGroup, read_bytes: u64) {
        for bound in group.members.iter().filter(|bound| bound.status.is_requested()) {
            let report = |volume: &mut Object| {
                BackupStatus { read_bytes, ..BackupStatus::from_volume(volume) }.set(volume);
                Ok(())
            };
            if let Err(error) = self.writer.edit(&bound.volume, report).await {
                tracing::debug!(%error, "failed to report the progress of a backup");
            }
        }
    }

    async fn report(&self, bound: &BoundClaim, backup: Option<&VolumeBackup>, error: String) -> Result<()> {
        let volume = bound.volume.name();
        if let Some(backup) = backup {
            tracing::info!(volume, backup.id, backup.added_bytes, backup.pause_millis, "backed up a volume");
        }
        if !error.is_empty() {
            tracing::warn!(volume, error, "a volume lacks a good backup");
            self.writer
                .record(
                    &bound.claim,
                    EventType::Warning,
                    "BackupFailed",
                    format!("The claim is at risk: {error}"),
                )
                .await;
        }
        let report = |volume: &mut Object| {
            let mut status = BackupStatus::from_volume(volume);
            if let Some(backup) = backup {
                status.last = Some(LastBackup {
                    id: backup.id.clone(),
                    time: start_time(backup),
                    ended_at: self.master.now(),
                    cluster_id: self.master.cluster_id.clone(),
                });
                status.is_overdue = false;
                status.is_lost = false;
                status.is_suspended = false;
            }
            status.error.clone_from(&error);
            status.served_requests = bound.status.requests;
            status.read_bytes = 0;
            status.set(volume);
            Ok(())
        };
        self.writer.edit(&bound.volume, report).await.map(drop)
    }
}
