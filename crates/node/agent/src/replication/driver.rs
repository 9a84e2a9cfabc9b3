//! The loop of one copy: read the record and then the device, decide, and take that one step.

mod comparison;
mod upkeep;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout_at};
use xebec_apimachinery::backoff::Backoff;
use xebec_apimachinery::excerpt::shorten;
use xebec_apimachinery::object::Object;
use xebec_client::{Cache, Reason};
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::storage::awaits_deletion;
use xebec_replication::{CopyCommand, CopyFacts, CopyStep, LinkState, decide_step};
use xebec_volume_records::local_disk::{FORMATTED, awaits_format};
use xebec_volume_records::replication::{CopyReport, CopyWait, ReplicatedVolume, VolumeRecord};
use xebec_volume_records::volume_move::{MovePhase, move_phase};
use xebec_volume_records::volume_restore::RestoreOrder;

use super::drbd::BlockCounter;
use super::node_copy::{CopyError, NodeCopy};
use super::observed_copy::ObservedCopy;
use super::pacing::DriverPacing;
use super::{ReplicationContext, links};

/// A failed flush and a change of the network bring no event.
const IDLE_INTERVAL: Duration = Duration::from_secs(5);
/// Nor do the progress of a resync, the end of a pod and the arrival of a folder.
const BUSY_INTERVAL: Duration = Duration::from_secs(1);
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(50);
/// A failover may have to wait this long for a driver whose last step has failed.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(3);
/// Fewer failures in a row are the usual races with the peer.
const REPORTED_FAILURES: u32 = 3;
const MAX_ERROR_BYTES: usize = 400;

pub(super) struct CopyDriver {
    context: Arc<ReplicationContext>,
    volumes: Arc<Cache>,
    name: String,
    /// The last answer of a master, which the cache may not have yet.
    answer: Option<Arc<Object>>,
    pacing: DriverPacing,
    /// How many steps have failed since the copy last had nothing to do.
    failures: u32,
    /// What the disk had read when this driver began a comparison.
    comparison_start: Option<BlockCounter>,
}

enum AfterStep {
    Continue,
    /// Or until the volume or the device changes.
    WaitUntil(Instant),
    End,
}

impl CopyDriver {
    pub(super) fn new(context: Arc<ReplicationContext>, volumes: Arc<Cache>, name: String) -> Self {
        Self {
            context,
            volumes,
            name,
            answer: None,
            pacing: DriverPacing::new(Instant::now()),
            failures: 0,
            comparison_start: None,
        }
    }

    /// Returns when the node has neither the volume nor its device.
    pub(super) async fn run(mut self, changes: Arc<Notify>) {
        let mut retries = Backoff::new(FIRST_RETRY_DELAY, MAX_RETRY_DELAY);
        loop {
            match Box::pin(self.take_step()).await {
                Ok(AfterStep::Continue) => {}
                Ok(AfterStep::WaitUntil(time)) => {
                    if self.failures == 0 {
                        retries.reset();
                    }
                    let _ = timeout_at(time, changes.notified()).await;
                }
                Ok(AfterStep::End) => return,
                Err(error) => {
                    Box::pin(self.note_failure(&error)).await;
                    sleep(retries.next_wait()).await;
                }
            }
        }
    }

    fn newest_volume(&self) -> Option<Arc<Object>> {
        let version = |volume: &Object| volume.resource_version().parse::<u64>().unwrap_or_default();
        let cached = self.volumes.get("", &self.name)?;
        Some(self.answer.clone().filter(|answer| version(answer) > version(&cached)).unwrap_or(cached))
    }

    async fn take_step(&mut self) -> Result<AfterStep, CopyError> {
        let context = self.context.clone();
        let name = self.name.clone();
        let copy = NodeCopy { context: &context, name: &name };
        let is_leaving = *context.is_leaving.borrow();
        // Without a master, nothing else would end the stall before the host unmounts its file systems.
        if is_leaving && copy.is_stalled_or_half_removed()? {
            return copy.retire().await.map(|_| AfterStep::Continue);
        }
        let Some(volume) = self.newest_volume() else {
            return Ok(if copy.retire().await? { AfterStep::End } else { wait_for(BUSY_INTERVAL) });
        };
        let stored = ReplicatedVolume::from_volume(&volume).ok_or(CopyError::UnreadableRecord)?;
        // A restore replaces the primary's image. A budget may hold the pods for days before that.
        let is_primary = stored.primary().node == context.node_name;
        let order = RestoreOrder::find_active(&volume).filter(|order| order.is_empty || is_primary);
        let is_replaced = order.is_some_and(|order| order.closes_volume()) && !copy.serves_pods()?;
        // Only a copy that was alone at the end is sure to have all data, and can come back by an undo.
        let is_ending = is_replaced || awaits_deletion(&volume);
        if is_ending && stored.record.is_primary_alone() {
            return Ok(wait_for(if copy.retire().await? { IDLE_INTERVAL } else { BUSY_INTERVAL }));
        }
        let seen = ObservedCopy::read(&copy, volume, stored)?;
        if seen.awaits_first_copy() {
            if is_replaced && !awaits_deletion(&seen.volume) {
                return Ok(wait_for(IDLE_INTERVAL));
            }
            return Box::pin(self.create_first_copy(&copy, &seen)).await;
        }
        if seen.is_alone() && seen.attached.is_some() {
            copy.edit_identity(|identity| seen.peer().node.clone_into(&mut identity.peer_node)).await?;
        }
        if let Some((_, kernel)) = &seen.attached
            && !seen.stored.is_failover
        {
            self.pacing.note_received(kernel.received);
        }
        let now = Instant::now();
        let step = if has_outdated_link(&copy, &seen) {
            CopyStep::Run(CopyCommand::Disconnect)
        } else {
            decide_step(&CopyFacts {
                side: seen.side,
                record: seen.stored.record,
                local: seen.local(),
                saved_epoch: seen.identity.as_ref().map_or(0, |identity| identity.epoch),
                is_peer_overdue: self.pacing.is_peer_overdue(seen.local(), now),
                is_parting: is_ending || move_phase(&seen.volume) == Some(MovePhase::Parting),
                is_leaving,
            })
        };
        tracing::debug!(volume = name, record = ?seen.stored.record, local = ?seen.local(), ?step, "decided");
        if step != CopyStep::Wait(CopyWait::Nothing) {
            self.comparison_start = None;
        }
        match self.pacing.admit(step, now) {
            Some(time) => Ok(AfterStep::WaitUntil(time)),
            None => Box::pin(self.execute(step, &copy, &seen)).await,
        }
    }

    async fn execute(
        &mut self,
        step: CopyStep,
        copy: &NodeCopy<'_>,
        seen: &ObservedCopy,
    ) -> Result<AfterStep, CopyError> {
        let run = |command| Box::pin(copy.run(command, &seen.volume, seen.peer()));
        match step {
            CopyStep::Run(command) => run(command).await?,
            CopyStep::Commit { first, record, then } => {
                if let Some(CopyCommand::Connect { .. }) = then {
                    check_peer(copy, seen)?;
                }
                if let Some(command) = first {
                    run(command).await?;
                }
                let report = seen.stored.member(seen.side).report.clone();
                if self.commit(seen, record, report).await?
                    && let Some(command) = then
                {
                    run(command).await?;
                }
            }
            CopyStep::Wait(wait) => return Box::pin(self.wait(wait, copy, seen)).await,
        }
        Ok(AfterStep::Continue)
    }

    async fn create_first_copy(
        &mut self,
        copy: &NodeCopy<'_>,
        seen: &ObservedCopy,
    ) -> Result<AfterStep, CopyError> {
        if !copy.folder().image().try_exists()? {
            if awaits_deletion(&seen.volume) {
                // There is no data to wait for, so the volume can go.
                self.commit(seen, seen.stored.record.with_only_copy(seen.side), CopyReport::default())
                    .await?;
                return Ok(AfterStep::Continue);
            }
            if !awaits_format(&seen.volume) {
                // The folder of an undone claim is on its way back, or is lost.
                return Box::pin(self.wait(CopyWait::LostData, copy, seen)).await;
            }
            copy.format(&seen.volume).await?;
        }
        // The error of the last attempt stays.
        let report = seen.stored.member(seen.side).report.clone();
        if self.commit(seen, seen.stored.record.with_only_copy(seen.side), report).await? {
            copy.adopt_image(&seen.volume, seen.peer()).await?;
        }
        Ok(AfterStep::Continue)
    }

    /// Returns whether this very proposal was committed. An answer that is lost counts as a no.
    async fn commit(
        &mut self,
        seen: &ObservedCopy,
        record: VolumeRecord,
        report: CopyReport,
    ) -> Result<bool, CopyError> {
        let mut stored = seen.stored.clone();
        stored.record = record;
        let member = stored.member_mut(seen.side);
        member.report = report;
        if let Some(identity) = &seen.identity {
            member.port = identity.number;
            member.key = links::public_key(identity);
        }
        let mut volume = Object::clone(&seen.volume);
        if record.is_primary_alone() || seen.identity.is_some() {
            ANNOTATIONS.insert(&mut volume, FORMATTED, "true");
        }
        stored.set(&mut volume);
        self.update(&volume).await
    }

    async fn update(&mut self, volume: &Object) -> Result<bool, CopyError> {
        let client = &self.context.client;
        let (answer, is_committed) = match client.update(VOLUMES, volume).await {
            Err(error) if error.reason == Reason::Conflict => {
                (client.get(VOLUMES, "", &self.name).await?, false)
            }
            updated => {
                let answer = updated?;
                // An admission webhook could have changed it.
                let is_same = ReplicatedVolume::from_volume(&answer) == ReplicatedVolume::from_volume(volume);
                if !is_same {
                    return Err(CopyError::UnreadableRecord);
                }
                (answer, true)
            }
        };
        self.answer = Some(Arc::new(answer));
        Ok(is_committed)
    }

    async fn note_failure(&mut self, error: &CopyError) {
        self.failures += 1;
        if self.failures < REPORTED_FAILURES {
            return tracing::debug!(volume = self.name, %error, "a step of a replicated volume has failed");
        }
        tracing::warn!(volume = self.name, %error, "a step of a replicated volume has failed; retrying");
        let Some(mut volume) = self.newest_volume().map(Arc::unwrap_or_clone) else { return };
        let Some(mut stored) = ReplicatedVolume::from_volume(&volume) else { return };
        let Some(side) = stored.side_on(&self.context.node_name) else { return };
        let text = shorten(error.to_string(), MAX_ERROR_BYTES);
        let report = &mut stored.member_mut(side).report;
        if report.error == text || matches!(error, CopyError::Commit(_)) {
            return;
        }
        report.error = text;
        // It has been attached, and only refuses to connect.
        report.is_usable |= matches!(error, CopyError::OtherPeer(_));
        stored.set(&mut volume);
        if let Err(error) = self.update(&volume).await {
            tracing::debug!(volume = self.name, %error, "failed to report the error of a copy");
        }
    }
}

fn wait_for(time: Duration) -> AfterStep {
    AfterStep::WaitUntil(Instant::now() + time)
}

/// The peer has moved, or the traffic between the nodes is now encrypted. A disconnect is safe at any time.
fn has_outdated_link(copy: &NodeCopy<'_>, seen: &ObservedCopy) -> bool {
    seen.attached.as_ref().is_some_and(|(device, kernel)| {
        kernel.status.link != LinkState::StandAlone
            && copy
                .plan_link(&device.identity, seen.peer())
                .is_ok_and(|link| device.link.is_some_and(|it| it != link))
    })
}

/// A primary gives up being alone by the commit before a connect, so that must not be bound to fail.
fn check_peer(copy: &NodeCopy<'_>, seen: &ObservedCopy) -> Result<(), CopyError> {
    let identity = copy.context.devices.get(copy.name).ok_or(CopyError::Gone)?.identity;
    if identity.peer_node != seen.peer().node {
        return Err(CopyError::OtherPeer(identity.peer_node));
    }
    copy.plan_link(&identity, seen.peer()).map(drop)
}
