//! The move of a replicated volume. DRBD copies the data, so the leader only changes the record.
//!
//! ```text
//!   the target has no copy ─► Parting ─► it gets the secondary ─► Copying ─► Stopping ─► it has the primary
//! ```
//!
//! The old node then has the secondary. The nodes write to the volume too, so each step begins with a new look at it.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use xebec_apimachinery::error::Reason;
use xebec_apimachinery::object::Object;
use xebec_controllers::{EventType, is_node_ready};
use xebec_model::storage::capacity_bytes;
use xebec_state::State;
use xebec_volume_records::replication::{CopyMember, CopyState, CopyWait, ReplicatedVolume};
use xebec_volume_records::volume_move::{MovePhase, MoveStatus, closed_for, end_move, move_phase};
use xebec_volume_rules::volume_group::find_node_obstacle;

use super::move_plan::{MovePlan, with_placement};
use super::{MoveError, VolumeMove};
use crate::backups::survey::find_node;
use crate::leader::volume_tasks::EVICTION_RETRY_DELAY;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The claim has no backups while a move copies, so one whose target gets no data must fail.
const STALE_PATIENCE: Duration = Duration::from_secs(60);

impl VolumeMove {
    pub(super) async fn switch_over(&self, status: &mut MoveStatus) -> Result<(), MoveError> {
        // Whether the pods that the volume had when it was closed have ended.
        let mut is_unused = false;
        let mut progressed_at = Instant::now();
        loop {
            let volume = self.read_volume()?;
            let stored = ReplicatedVolume::from_volume(&volume);
            let stored = stored.ok_or_else(|| MoveError::Refused("its record is damaged".to_owned()))?;
            if stored.primary().node == self.request.target && self.request.class.is_none() {
                return self.finish_switch_over(volume).await;
            }
            let plan = MovePlan::new(&self.writer.api().state(), &volume, &self.request)?;
            let mut next = self.advance(&self.writer.api().state(), &plan, &volume, stored, status)?;
            if status.phase == MovePhase::Stopping && closed_for(&volume).is_none() {
                let pods = plan.pods(&self.writer.api().state(), &volume);
                if !self.can_stop_pods(&pods, &volume, status).await {
                    self.write_step(&volume, next, status).await?;
                    sleep(EVICTION_RETRY_DELAY).await;
                    continue;
                }
            }
            let is_closed = status.phase == MovePhase::Stopping && closed_for(&volume).is_some();
            is_unused &= is_closed;
            if next.state(next.record.primary().peer()) != CopyState::Stale {
                progressed_at = Instant::now();
            } else if progressed_at.elapsed() > STALE_PATIENCE {
                let peer = &next.peer().node;
                return Err(MoveError::Interrupted(format!(
                    "its copy on node {peer} stays stale: see `xctl why` of its claim"
                )));
            }
            if is_unused {
                next.is_failover = false;
                next.record =
                    next.record.hand_over(next.record.primary().peer()).expect("both copies are current");
            } else if is_closed {
                is_unused = self.stop_pods(&plan, &volume).await;
                continue;
            }
            if !self.write_step(&volume, next, status).await? {
                sleep(POLL_INTERVAL).await;
            }
        }
    }

    /// Sets the phase, and returns the copies as they should be in it.
    fn advance(
        &self,
        state: &State,
        plan: &MovePlan,
        volume: &Object,
        stored: ReplicatedVolume,
        status: &mut MoveStatus,
    ) -> Result<ReplicatedVolume, MoveError> {
        let target = self.request.target.as_str();
        let unfit =
            |obstacle: &str| MoveError::Interrupted(format!("node {target} cannot take it: {obstacle}"));
        let node = find_node(state, target).ok_or_else(|| unfit("it is deleted"))?;
        if let Some(obstacle) = find_node_obstacle(&node) {
            return Err(unfit(obstacle));
        }
        // Otherwise the secondary may be all that is left.
        let has_source = stored.record.is_current(stored.record.primary())
            && stored.primary().report.wait != Some(CopyWait::LostData)
            && find_node(state, &plan.source).is_some_and(|source| is_node_ready(&source));
        if !has_source {
            return Err(MoveError::Interrupted(format!(
                "node {} is not ready, or its copy is not current",
                plan.source
            )));
        }
        let Some(side) = stored.side_on(target) else {
            if let Some(obstacle) = with_placement(state, volume, |placement| placement.find_obstacle(&node))
            {
                return Err(MoveError::Refused(format!("node {target} cannot take it: {obstacle}")));
            }
            // The old secondary's node thus learns that its folder is to be set aside.
            let has_parted =
                stored.record.is_primary_alone() && move_phase(volume) == Some(MovePhase::Parting);
            status.phase = if has_parted { MovePhase::Copying } else { MovePhase::Parting };
            return Ok(if has_parted { stored.with_new_peer(CopyMember::from_node(&node)) } else { stored });
        };
        status.error.clone_from(&stored.member(side).report.error);
        status.total_bytes = 0;
        if let CopyState::Resyncing(percent) = stored.state(side) {
            status.total_bytes = capacity_bytes(volume).try_into().unwrap_or(u64::MAX);
            status.copied_bytes = status.total_bytes / 100 * u64::from(percent);
        }
        status.phase = match stored.state(side) {
            CopyState::Current if status.phase == MovePhase::Stopping => MovePhase::Stopping,
            CopyState::Current if plan.has_unfinished_companion(state, volume)? => MovePhase::Copied,
            CopyState::Current => MovePhase::Stopping,
            CopyState::Resyncing(_) | CopyState::Stale => MovePhase::Copying,
        };
        Ok(stored)
    }

    /// Returns whether the record has changed.
    async fn write_step(
        &self,
        volume: &Object,
        next: ReplicatedVolume,
        status: &MoveStatus,
    ) -> Result<bool, MoveError> {
        let mut changed = volume.clone();
        status.set(&mut changed);
        let is_new_record = ReplicatedVolume::from_volume(volume).as_ref() != Some(&next);
        if is_new_record {
            next.set(&mut changed);
        }
        if changed == *volume {
            return Ok(false);
        }
        match self.writer.update(changed).await {
            Err(error) if error.reason == Reason::Conflict => Ok(false),
            updated => Ok(updated.map(|_| is_new_record)?),
        }
    }

    /// Returns `false` if the copies change first. A pod that comes later cannot start, and its controller replaces it.
    async fn stop_pods(&self, plan: &MovePlan, closed: &Object) -> bool {
        let list = || plan.pods(&self.writer.api().state(), closed);
        let read_record = |volume: &Object| ReplicatedVolume::from_volume(volume).map(|stored| stored.record);
        let pods = list();
        let ended = async {
            while list().iter().any(|left| pods.iter().any(|pod| pod.uid() == left.uid())) {
                sleep(POLL_INTERVAL).await;
                if self.writer.read(closed.name()).as_ref().and_then(read_record) != read_record(closed) {
                    return false;
                }
            }
            true
        };
        tokio::select! {
            have_ended = ended => have_ended,
            never = self.writer.keep_evicting(&pods, closed, "VolumeMoveWaits") => match never {},
        }
    }

    /// The event comes first, because the write ends the request, and with it this task.
    async fn finish_switch_over(&self, volume: Object) -> Result<(), MoveError> {
        tracing::info!(volume = volume.name(), target = self.request.target, "moved a replicated volume");
        let message = format!("The volume has moved to node {}", self.request.target);
        self.writer.record(&volume, EventType::Normal, "VolumeMoved", message).await;
        let end = |volume: &mut Object| {
            end_move(volume);
            Ok(())
        };
        self.writer
            .edit(&volume, end)
            .await
            .map(drop)
            .map_err(|error| MoveError::Interrupted(error.to_string()))
    }
}
