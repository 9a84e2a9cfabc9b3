//! Moves a folder in passes through the leader: some while the pods run, and the last one after their end.

use std::ops::ControlFlow;
use std::time::Duration;

use tokio::sync::SemaphorePermit;
use tokio::time::Instant;
use xebec_apimachinery::object::Object;
use xebec_controllers::EventType;
use xebec_volume_records::volume_move::{MoveStatus, after_move};
use xebec_volume_rules::move_step::MoveProgress;

use super::attempt::MoveCarrier;
use super::move_plan::MovePlan;
use super::transfer::FolderTransfer;
use super::{MoveError, VolumeMove};

/// After a pass of this length, the last one is short too.
const SHORT_PASS: Duration = Duration::from_millis(500);
/// The pods may write faster than the passes send.
const MAX_PASSES: u32 = 5;
const REPORT_INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct FolderCarrier<'a> {
    mover: &'a VolumeMove,
    plan: MovePlan,
    /// The volume that the target fills.
    planned: Object,
    transfer: FolderTransfer,
    stage: CopyStage<'a>,
}

enum CopyStage<'a> {
    /// Only the first passes hold a slot, because the volume's companions may be waiting for one.
    Behind {
        _slot: SemaphorePermit<'a>,
    },
    Whole,
    /// With the volume as it was before the last pass.
    Final(Object),
}

impl<'a> FolderCarrier<'a> {
    /// It opens the volume to its pods again.
    pub(super) async fn open(mover: &'a VolumeMove, status: &MoveStatus) -> Result<Self, MoveError> {
        let api = mover.writer.api();
        let slot = mover.slots.acquire().await.expect("the slots are never closed");
        let plan = MovePlan::new(&api.state(), &mover.read_volume()?, &mover.request)?;
        let volume = mover.write_status(status).await?;
        let planned = match &mover.request.class {
            Some(class) => mover.prepare_conversion(&volume, class)?,
            None => after_move(&volume, &mover.request.target, &plan.root),
        };
        let transfer = FolderTransfer::open(api.outbound(), &volume, &planned).await?;
        Ok(Self { mover, plan, planned, transfer, stage: CopyStage::Behind { _slot: slot } })
    }

    async fn copy_until_short(&mut self, status: &mut MoveStatus) -> Result<(), MoveError> {
        let mut reported_at = Instant::now();
        let mut previous = Duration::MAX;
        for pass in 0..MAX_PASSES {
            let started_at = Instant::now();
            self.transfer.begin_pass(false).await?;
            while let Some(progress) = self.transfer.copy_part().await? {
                status.total_bytes = progress.total_bytes;
                if pass == 0 && reported_at.elapsed() >= REPORT_INTERVAL {
                    status.copied_bytes = progress.visited_bytes.min(progress.total_bytes);
                    // A conflict with another writer is not worth the copy.
                    if let Err(error) = self.mover.write_status(status).await {
                        tracing::debug!(%error, "failed to report the progress of a move");
                    }
                    reported_at = Instant::now();
                }
            }
            status.copied_bytes = status.total_bytes;
            let duration = started_at.elapsed();
            tracing::debug!(volume = self.mover.request.volume, pass, ?duration, "copied a pass of a move");
            if duration <= SHORT_PASS || duration >= previous {
                break;
            }
            previous = duration;
        }
        Ok(())
    }
}

impl MoveCarrier for FolderCarrier<'_> {
    fn observe(&mut self, _: &Object, _: &mut MoveStatus) -> Result<MoveProgress, MoveError> {
        Ok(match self.stage {
            CopyStage::Behind { .. } => MoveProgress::Behind,
            CopyStage::Whole => MoveProgress::Whole,
            CopyStage::Final(_) => MoveProgress::Final,
        })
    }

    fn plan(&self) -> &MovePlan {
        &self.plan
    }

    async fn copy(&mut self, _: &Object, status: &mut MoveStatus) -> Result<(), MoveError> {
        if matches!(self.stage, CopyStage::Whole) {
            return self.transfer.copy_whole_pass(false).await;
        }
        self.copy_until_short(status).await?;
        self.stage = CopyStage::Whole;
        status.error.clear();
        Ok(())
    }

    async fn stop_pods(&mut self, closed: &Object) -> Result<(), MoveError> {
        let writer = &self.mover.writer;
        self.plan.check_room(&writer.api().state(), closed, &self.mover.request.target)?;
        let pods = self.plan.pods(&writer.api().state(), closed);
        tokio::select! {
            copied = self.transfer.copy_whole_pass(true) => copied?,
            never = writer.keep_evicting(&pods, closed, "VolumeMoveWaits") => match never {},
        }
        self.stage = CopyStage::Final(closed.clone());
        Ok(())
    }

    async fn commit(&mut self, _: &Object, _: &MoveStatus) -> Result<ControlFlow<()>, MoveError> {
        let CopyStage::Final(closed) = &self.stage else { unreachable!("only a final copy is committed") };
        let commit =
            self.mover.clone().commit_folder(self.plan.clone(), closed.clone(), self.planned.clone());
        // The commit ends the request, and with it this task.
        let committed = tokio::spawn(Box::pin(commit)).await;
        committed.map_err(|error| MoveError::Interrupted(error.to_string()))?.map(ControlFlow::Break)
    }
}

impl VolumeMove {
    async fn commit_folder(self, plan: MovePlan, closed: Object, planned: Object) -> Result<(), MoveError> {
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
}
