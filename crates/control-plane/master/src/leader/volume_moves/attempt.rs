//! One attempt at a move: copy while the pods run, close the volume, stop the pods, copy the rest, and commit.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use xebec_apimachinery::object::Object;
use xebec_controllers::EventType;
use xebec_volume_records::replicated::is_replicated;
use xebec_volume_records::volume_move::{MovePhase, MoveStatus, after_move};

use super::move_plan::MovePlan;
use super::transfer::FolderTransfer;
use super::{MoveError, VolumeMove};
use crate::leader::volume_tasks::EVICTION_RETRY_DELAY;

/// After a pass of this length, the last one is short too.
const SHORT_PASS: Duration = Duration::from_millis(500);
/// The pods may write faster than the passes send.
const MAX_PASSES: u32 = 5;
const REPORT_INTERVAL: Duration = Duration::from_secs(2);
const COMPANION_INTERVAL: Duration = Duration::from_millis(250);

impl VolumeMove {
    pub(super) async fn attempt(&self, status: &mut MoveStatus) -> Result<(), MoveError> {
        let api = self.writer.api();
        let target = self.request.target.as_str();
        if is_replicated(&self.read_volume()?) {
            return Box::pin(self.switch_over(status)).await;
        }
        let slot = self.slots.acquire().await;
        let plan = MovePlan::new(&api.state(), &self.read_volume()?, &self.request)?;
        let volume = self.write_status(status).await?;
        let planned = match &self.request.class {
            Some(class) => self.prepare_conversion(&volume, class)?,
            None => after_move(&volume, target, &plan.root),
        };
        let mut transfer = FolderTransfer::open(api.outbound(), &volume, &planned).await?;

        self.copy_while_pods_run(&mut transfer, status).await?;
        // Its companions may be waiting for a slot.
        drop(slot);
        status.error.clear();
        loop {
            let pause = if plan.has_unfinished_companion(&api.state(), &volume)? {
                status.phase = MovePhase::Copied;
                COMPANION_INTERVAL
            } else if self.can_stop_pods(&plan.pods(&api.state(), &volume), &volume, status).await {
                break;
            } else {
                EVICTION_RETRY_DELAY
            };
            // A backup may write to the volume at the same moment.
            if MoveStatus::from_volume(&self.read_volume()?).as_ref() != Some(status)
                && let Err(error) = self.write_status(status).await
            {
                tracing::debug!(%error, "failed to report that a move waits");
            }
            sleep(pause).await;
        }
        if status.phase == MovePhase::Copied {
            transfer.copy_whole_pass(false).await?;
        }

        status.phase = MovePhase::Stopping;
        let closed = self.write_status(status).await?;
        plan.check_room(&api.state(), &closed, target)?;
        let pods = plan.pods(&api.state(), &closed);
        tokio::select! {
            copied = transfer.copy_whole_pass(true) => copied?,
            never = self.writer.keep_evicting(&pods, &closed, "VolumeMoveWaits") => match never {},
        }
        // The commit ends the request, and with it this task.
        let commit = tokio::spawn(Box::pin(self.clone().commit(plan, closed, planned)));
        commit.await.map_err(|error| MoveError::Interrupted(error.to_string()))?
    }

    async fn commit(self, plan: MovePlan, closed: Object, planned: Object) -> Result<(), MoveError> {
        let target = self.request.target.as_str();
        if let Some(class) = &self.request.class {
            return Box::pin(self.commit_conversion(&closed, &planned, class)).await;
        }
        // It has the version of `closed`, so it fails if the volume was open for a moment.
        let moved = self.writer.update(after_move(&closed, target, &plan.root)).await?;
        // A pod that was scheduled just before the volume was closed would wait there for ever.
        if let Some(refusal) = self.writer.evict(&plan.pods(&self.writer.api().state(), &moved)).await {
            self.writer.record(&moved, EventType::Warning, "VolumeMoveWaits", refusal).await;
        }
        tracing::info!(volume = moved.name(), source = plan.source, target, "moved a volume");
        let message = format!("The volume has moved from node {} to node {target}", plan.source);
        self.writer.record(&moved, EventType::Normal, "VolumeMoved", message).await;
        Ok(())
    }

    async fn copy_while_pods_run(
        &self,
        transfer: &mut FolderTransfer,
        status: &mut MoveStatus,
    ) -> Result<(), MoveError> {
        let mut reported_at = Instant::now();
        let mut previous = Duration::MAX;
        for pass in 0..MAX_PASSES {
            let started_at = Instant::now();
            transfer.begin_pass(false).await?;
            while let Some(progress) = transfer.copy_part().await? {
                status.total_bytes = progress.total_bytes;
                if pass == 0 && reported_at.elapsed() >= REPORT_INTERVAL {
                    status.copied_bytes = progress.visited_bytes.min(progress.total_bytes);
                    // A conflict with another writer is not worth the copy.
                    if let Err(error) = self.write_status(status).await {
                        tracing::debug!(%error, "failed to report the progress of a move");
                    }
                    reported_at = Instant::now();
                }
            }
            status.copied_bytes = status.total_bytes;
            let duration = started_at.elapsed();
            tracing::debug!(volume = self.request.volume, pass, ?duration, "copied a pass of a move");
            if duration <= SHORT_PASS || duration >= previous {
                break;
            }
            previous = duration;
        }
        Ok(())
    }
}
