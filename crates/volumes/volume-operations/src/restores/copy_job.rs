//! The node's job in one attempt at a restore. It waits for the leader twice: when its copy is whole, and when no pod
//! has the volume.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tokio::time::Instant;
use xebec_apimachinery::object::Object;
use xebec_backup_rules::choice::ChosenBackup;
use xebec_controllers::EventType;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{JobStep, RestoreTask, StepOutcome};
use xebec_rpc::v1::VolumeBackup;
use xebec_volume_backup::{JobEvent, RunningJob, StorageAccess};
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::volume_restore::RestoreOrder;

use super::{VolumeRestore, check_fit};
use crate::backups::catalog::TargetBackups;
use crate::backups::target::BackupTarget;
use crate::tasks::pods_using;

const REPORT_INTERVAL: Duration = Duration::from_secs(2);
const SKIPPED_STEP: &str = "the node has skipped a step of the restore";

/// A job whose copy is whole.
pub(super) struct CopyJob {
    job: RunningJob,
    node: String,
    success: SuccessReport,
}

/// What the claim is told once it has the backup.
struct SuccessReport {
    backup_id: String,
    kind: EventType,
    message: String,
}

impl SuccessReport {
    fn new(backup: &VolumeBackup, chosen: &ChosenBackup<'_>) -> Self {
        let mut message =
            format!("The claim has the data of backup {:.8}, which began at {:.19}Z", backup.id, backup.time);
        let mut kind = EventType::Normal;
        if !backup.inconsistency.is_empty() {
            message = format!("{message}, and is not that of one instant: {}", backup.inconsistency);
            kind = EventType::Warning;
        }
        if let Some(newer) = chosen.passed_over {
            message =
                format!("{message}. The newer backup {:.8} is damaged, or not that of one instant", newer.id);
            kind = EventType::Warning;
        }
        Self { backup_id: backup.id.clone(), kind, message }
    }
}

impl CopyJob {
    /// Returns only if the job ends while it should wait. May be canceled.
    pub(super) async fn wait_for_failure(&mut self) -> anyhow::Error {
        self.job.next_event().await.err().unwrap_or_else(|| anyhow::anyhow!(SKIPPED_STEP))
    }
}

impl VolumeRestore {
    /// `None` if the node finds the copy of an earlier attempt in place.
    pub(super) async fn copy_backup(&self, order: &RestoreOrder) -> Result<Option<CopyJob>> {
        let master = &self.writer.term.master;
        let volume = self.place_volume().await?;
        let node = folder_node(&volume).context("only volumes of the built-in classes are restored")?;
        // Before the target is asked, so that waiting for a node costs nothing there.
        self.writer.api().outbound().node_channel(node).await?;
        // Only the copy holds it, because a budget may hold the pods for days.
        let _slot = self.slots.acquire().await?;
        let target = BackupTarget::load(master)?;
        let backups = TargetBackups::list(master, &target).await?;
        let chosen = self.choose_backup(&backups, &volume, order)?;
        let backup = backups.describe(chosen.backup);
        check_fit(&backup, &volume)?;
        let success = SuccessReport::new(&backup, &chosen);
        let total_bytes = backup.size_bytes;
        let task = RestoreTask {
            volume: volume.name().to_owned(),
            order_id: order.id.clone(),
            backup: Some(backup),
        };
        let mut job = target.start_on_node(master, node, Task::Restore(task), StorageAccess::Read).await?;
        let mut reported_at = Instant::now();
        loop {
            match job.next_event().await? {
                JobEvent::Progress(copied_bytes) if reported_at.elapsed() >= REPORT_INTERVAL => {
                    self.edit_order(|order| {
                        order.copied_bytes = copied_bytes;
                        order.total_bytes = total_bytes;
                        order.error.clear();
                    })
                    .await?;
                    reported_at = Instant::now();
                }
                JobEvent::Progress(_) => {}
                JobEvent::Step(JobStep::CloseVolume) => {
                    return Ok(Some(CopyJob { job, node: node.to_owned(), success }));
                }
                JobEvent::Step(step) => bail!("a restore has no step {step:?}"),
                JobEvent::Done(_) => {
                    self.report_success(&volume, success).await;
                    return Ok(None);
                }
            }
        }
    }

    pub(super) async fn stop_pods(
        &self,
        copy: &mut CopyJob,
        closed: Object,
        order: &RestoreOrder,
    ) -> Result<()> {
        // The pods of an empty volume have waited for it, and go on.
        let pods = if order.is_empty {
            Vec::new()
        } else {
            pods_using(&self.writer.api().state(), &copy.node, &closed)
        };
        let subject = self.find_claim(&closed).unwrap_or(closed);
        copy.job.finish_step(StepOutcome::default()).await;
        let event = tokio::select! {
            event = copy.job.next_event() => event?,
            never = self.writer.keep_evicting(&pods, &subject, "RestoreWaits") => match never {},
        };
        ensure!(matches!(event, JobEvent::Step(JobStep::ReplaceVolume)), SKIPPED_STEP);
        Ok(())
    }

    pub(super) async fn replace_data(
        &self,
        CopyJob { mut job, success, .. }: CopyJob,
        volume: &Object,
    ) -> Result<()> {
        job.finish_step(StepOutcome::default()).await;
        job.finish().await?;
        self.report_success(volume, success).await;
        Ok(())
    }

    async fn report_success(
        &self,
        volume: &Object,
        SuccessReport { backup_id, kind, message }: SuccessReport,
    ) {
        tracing::info!(volume = volume.name(), backup_id, "restored a volume");
        self.record(volume, kind, "Restored", message).await;
    }
}
