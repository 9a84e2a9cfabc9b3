//! One attempt at a move: it takes the steps of [`xebec_volume_rules::move_step`], and a carrier brings the data over.

use std::ops::ControlFlow;
use std::time::Duration;

use tokio::time::sleep;
use xebec_apimachinery::error::Reason;
use xebec_apimachinery::object::Object;
use xebec_controllers::EventType;
use xebec_volume_records::replicated::is_replicated;
use xebec_volume_records::volume_move::{MovePhase, MoveStatus, closed_for};
use xebec_volume_rules::move_step::{MoveFacts, MoveHindrance, MoveProgress, MoveStep};

use super::folder_carrier::FolderCarrier;
use super::move_plan::MovePlan;
use super::replica_carrier::ReplicaCarrier;
use super::{MoveError, VolumeMove};
use crate::tasks::EVICTION_RETRY_DELAY;

const COMPANION_INTERVAL: Duration = Duration::from_millis(250);

/// Brings the data of a volume to the target. `status` is what the volume is to say.
pub(super) trait MoveCarrier {
    /// Looks at the volume as it is stored now. Each step begins with this.
    fn observe(&mut self, volume: &Object, status: &mut MoveStatus) -> Result<MoveProgress, MoveError>;

    /// Only once the copy is whole.
    fn plan(&self) -> &MovePlan;

    async fn copy(&mut self, volume: &Object, status: &mut MoveStatus) -> Result<(), MoveError>;

    async fn stop_pods(&mut self, closed: &Object) -> Result<(), MoveError>;

    /// Breaks once the move has ended.
    async fn commit(&mut self, volume: &Object, status: &MoveStatus) -> Result<ControlFlow<()>, MoveError>;
}

impl VolumeMove {
    pub(super) async fn attempt(&self, status: &mut MoveStatus) -> Result<(), MoveError> {
        if is_replicated(&self.read_volume()?) {
            Box::pin(self.take_steps(ReplicaCarrier::new(self), status)).await
        } else {
            let carrier = Box::pin(FolderCarrier::open(self, status)).await?;
            Box::pin(self.take_steps(carrier, status)).await
        }
    }

    async fn take_steps(
        &self,
        mut carrier: impl MoveCarrier,
        status: &mut MoveStatus,
    ) -> Result<(), MoveError> {
        let mut has_waited = false;
        loop {
            let volume = self.read_volume()?;
            let mut facts = MoveFacts {
                progress: carrier.observe(&volume, status)?,
                is_closed: closed_for(&volume).is_some(),
                allows_backup: MoveStatus::from_volume(&volume).is_some_and(|it| it.obstacle.is_some()),
                has_waited,
                hindrance: None,
            };
            if facts.is_ready_to_close() {
                facts.hindrance = self.find_hindrance(carrier.plan(), &volume).await?;
            }
            match facts.next_step() {
                MoveStep::Copy => {
                    status.obstacle = None;
                    carrier.copy(&volume, status).await?;
                    has_waited = false;
                }
                MoveStep::Wait { phase, obstacle } => {
                    if let (Some(cause), None) = (obstacle.clone(), &status.obstacle) {
                        self.writer.record(&volume, EventType::Warning, "VolumeMoveWaits", cause).await;
                    }
                    *status = MoveStatus { phase, obstacle, ..status.clone() };
                    self.write_unless_changed(&volume, |changed| status.set(changed)).await?;
                    let is_brief = facts.hindrance == Some(MoveHindrance::Companion);
                    sleep(if is_brief { COMPANION_INTERVAL } else { EVICTION_RETRY_DELAY }).await;
                    has_waited = true;
                }
                MoveStep::Close => {
                    *status = MoveStatus { phase: MovePhase::Stopping, obstacle: None, ..status.clone() };
                    self.write_unless_changed(&volume, |changed| status.set(changed)).await?;
                }
                MoveStep::StopPods => carrier.stop_pods(&volume).await?,
                MoveStep::Commit => {
                    if carrier.commit(&volume, status).await?.is_break() {
                        return Ok(());
                    }
                }
                MoveStep::Restart => {
                    return Err(MoveError::Interrupted("the volume was opened again".to_owned()));
                }
            }
        }
    }

    async fn find_hindrance(
        &self,
        plan: &MovePlan,
        volume: &Object,
    ) -> Result<Option<MoveHindrance>, MoveError> {
        let state = self.writer.api().state();
        if plan.has_unfinished_companion(&state, volume)? {
            return Ok(Some(MoveHindrance::Companion));
        }
        Ok(match self.writer.find_eviction_obstacle(&plan.pods(&state, volume)).await {
            Some(cause) => Some(MoveHindrance::Eviction(cause)),
            None => self.backups.contains(volume.name()).then_some(MoveHindrance::Backup),
        })
    }

    /// Backups and nodes write to the volume too. If one was first, the next step decides anew.
    pub(super) async fn write_unless_changed(
        &self,
        volume: &Object,
        change: impl FnOnce(&mut Object),
    ) -> Result<(), MoveError> {
        let mut changed = volume.clone();
        change(&mut changed);
        if changed == *volume {
            return Ok(());
        }
        match self.writer.update(changed).await {
            Err(error) if error.reason == Reason::Conflict => Ok(()),
            updated => Ok(updated.map(drop)?),
        }
    }
}
