//! Moves a replicated volume. DRBD copies the data, so the leader only changes the record.
//!
//! ```text
//!   the target has no copy ─► Parting ─► it gets the secondary ─► Copying ─► Stopping ─► it has the primary
//! ```
//!
//! The old node then has the secondary.

use std::ops::ControlFlow;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use xebec_apimachinery::object::Object;
use xebec_controllers::{EventType, is_node_ready};
use xebec_model::storage::capacity_bytes;
use xebec_state::State;
use xebec_volume_records::replication::{CopyMember, CopyState, CopyWait, ReplicatedVolume};
use xebec_volume_records::volume_move::{MovePhase, MoveStatus, closed_for, end_move, move_phase};
use xebec_volume_rules::move_step::MoveProgress;
use xebec_volume_rules::volume_group::find_node_obstacle;

use super::attempt::MoveCarrier;
use super::move_plan::{MovePlan, with_placement};
use super::{MoveError, VolumeMove};
use crate::backups::survey::find_node;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The claim has no backups while a move copies, so one whose target gets no data must fail.
const STALE_PATIENCE: Duration = Duration::from_secs(60);

pub(super) struct ReplicaCarrier<'a> {
    mover: &'a VolumeMove,
    /// `None` once the target has the primary.
    seen: Option<ObservedCopies>,
    /// The pods that the volume had when it was closed have ended.
    is_unused: bool,
    progressed_at: Instant,
}

/// What follows from the last look at the volume.
struct ObservedCopies {
    plan: MovePlan,
    /// The copies as they should be now.
    next: ReplicatedVolume,
}

impl<'a> ReplicaCarrier<'a> {
    pub(super) fn new(mover: &'a VolumeMove) -> Self {
        Self { mover, seen: None, is_unused: false, progressed_at: Instant::now() }
    }

    fn seen(&self) -> &ObservedCopies {
        self.seen.as_ref().expect("the move has not arrived")
    }

    /// Fails unless both nodes can do their parts. Returns the target.
    fn check_nodes(
        &self,
        state: &State,
        plan: &MovePlan,
        stored: &ReplicatedVolume,
    ) -> Result<Object, MoveError> {
        let target = self.mover.request.target.as_str();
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
            let cause = format!("node {} is not ready, or its copy is not current", plan.source);
            return Err(MoveError::Interrupted(cause));
        }
        Ok(node)
    }

    fn check_progress(&mut self, next: &ReplicatedVolume) -> Result<(), MoveError> {
        if next.state(next.record.primary().peer()) != CopyState::Stale {
            self.progressed_at = Instant::now();
        } else if self.progressed_at.elapsed() > STALE_PATIENCE {
            let cause =
                format!("its copy on node {} stays stale: see `xctl why` of its claim", next.peer().node);
            return Err(MoveError::Interrupted(cause));
        }
        Ok(())
    }

    async fn write(
        &self,
        volume: &Object,
        next: &ReplicatedVolume,
        status: &MoveStatus,
    ) -> Result<(), MoveError> {
        let change = |changed: &mut Object| {
            status.set(changed);
            if ReplicatedVolume::from_volume(volume).as_ref() != Some(next) {
                next.clone().set(changed);
            }
        };
        self.mover.write_unless_changed(volume, change).await
    }

    /// The event comes first, because the write ends the request, and with it this task.
    async fn finish(&self, volume: &Object) -> Result<(), MoveError> {
        let VolumeMove { writer, request, .. } = self.mover;
        tracing::info!(volume = volume.name(), target = request.target, "moved a replicated volume");
        let message = format!("The volume has moved to node {}", request.target);
        writer.record(volume, EventType::Normal, "VolumeMoved", message).await;
        let end = |volume: &mut Object| {
            end_move(volume);
            Ok(())
        };
        writer.edit(volume, end).await.map(drop).map_err(|error| MoveError::Interrupted(error.to_string()))
    }
}

impl MoveCarrier for ReplicaCarrier<'_> {
    fn observe(&mut self, volume: &Object, status: &mut MoveStatus) -> Result<MoveProgress, MoveError> {
        let request = &self.mover.request;
        let stored = ReplicatedVolume::from_volume(volume);
        let mut next = stored.ok_or_else(|| MoveError::Refused("its record is damaged".to_owned()))?;
        if next.primary().node == request.target && request.class.is_none() {
            self.seen = None;
            return Ok(MoveProgress::Arrived);
        }
        let state = self.mover.writer.api().state();
        let plan = MovePlan::new(&state, volume, request)?;
        let target = self.check_nodes(&state, &plan, &next)?;
        let mut is_current = false;
        if let Some(side) = next.side_on(&request.target) {
            status.error.clone_from(&next.member(side).report.error);
            status.total_bytes = 0;
            if let CopyState::Resyncing(percent) = next.state(side) {
                status.total_bytes = capacity_bytes(volume).try_into().unwrap_or(u64::MAX);
                status.copied_bytes = status.total_bytes / 100 * u64::from(percent);
            }
            is_current = next.state(side) == CopyState::Current;
            if !is_current {
                status.phase = MovePhase::Copying;
            }
        } else if let Some(obstacle) = with_placement(&state, volume, |it| it.find_obstacle(&target)) {
            return Err(MoveError::Refused(format!("node {} cannot take it: {obstacle}", request.target)));
        } else if next.record.is_primary_alone() && move_phase(volume) == Some(MovePhase::Parting) {
            next = next.with_new_peer(CopyMember::from_node(&target));
            status.phase = MovePhase::Copying;
        } else {
            // The old secondary's node thus learns that its folder is to be set aside.
            status.phase = MovePhase::Parting;
        }
        self.check_progress(&next)?;
        self.seen = Some(ObservedCopies { plan, next });
        self.is_unused &= is_current && closed_for(volume).is_some();
        Ok(match (is_current, self.is_unused) {
            (false, _) => MoveProgress::Behind,
            (true, false) => MoveProgress::Whole,
            (true, true) => MoveProgress::Final,
        })
    }

    fn plan(&self) -> &MovePlan {
        &self.seen().plan
    }

    async fn copy(&mut self, volume: &Object, status: &mut MoveStatus) -> Result<(), MoveError> {
        self.write(volume, &self.seen().next, status).await?;
        sleep(POLL_INTERVAL).await;
        Ok(())
    }

    /// It ends early if the copies change. A pod that comes later cannot start, and its controller replaces it.
    async fn stop_pods(&mut self, closed: &Object) -> Result<(), MoveError> {
        let writer = &self.mover.writer;
        let plan = self.plan();
        let list = || plan.pods(&writer.api().state(), closed);
        let read_record = |volume: &Object| ReplicatedVolume::from_volume(volume).map(|stored| stored.record);
        let pods = list();
        let ended = async {
            while list().iter().any(|left| pods.iter().any(|pod| pod.uid() == left.uid())) {
                sleep(POLL_INTERVAL).await;
                if writer.read(closed.name()).as_ref().and_then(read_record) != read_record(closed) {
                    return false;
                }
            }
            true
        };
        let have_ended = tokio::select! {
            have_ended = ended => have_ended,
            never = writer.keep_evicting(&pods, closed, "VolumeMoveWaits") => match never {},
        };
        self.is_unused = have_ended;
        Ok(())
    }

    async fn commit(&mut self, volume: &Object, status: &MoveStatus) -> Result<ControlFlow<()>, MoveError> {
        let Some(seen) = &self.seen else { return self.finish(volume).await.map(ControlFlow::Break) };
        let mut next = seen.next.clone();
        next.is_failover = false;
        next.record = next.record.hand_over(next.record.primary().peer()).expect("both copies are current");
        let closed = MoveStatus { phase: MovePhase::Stopping, ..status.clone() };
        self.write(volume, &next, &closed).await.map(ControlFlow::Continue)
    }
}
