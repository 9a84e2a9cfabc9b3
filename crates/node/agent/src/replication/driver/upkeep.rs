//! What a driver does while the state machine waits: it grows the copy, compares it with its peer, and reports.

use jiff::Timestamp;
use tokio::time::Instant;
use xebec_model::object::metadata::CREATION_TIMESTAMP;
use xebec_replication::{CopyCommand, DeviceRole};
use xebec_volume_records::replication::{ComparisonTask, CopyComparison, CopyWait};

use super::{AfterStep, BUSY_INTERVAL, CopyDriver, IDLE_INTERVAL};
use crate::pod::volumes::local_disk::size_bytes;
use crate::replication::drbd::KernelStatus;
use crate::replication::node_copy::{CopyError, NodeCopy};
use crate::replication::observed_copy::ObservedCopy;

impl CopyDriver {
    pub(super) async fn wait(
        &mut self,
        wait: CopyWait,
        copy: &NodeCopy<'_>,
        seen: &ObservedCopy,
    ) -> Result<AfterStep, CopyError> {
        let now = Instant::now();
        let is_idle = wait == CopyWait::Nothing;
        let is_redundant = is_idle && seen.stored.record.is_redundant();
        if is_redundant {
            self.pacing.forget_setbacks(now);
        }
        if is_idle && must_grow(copy, seen)? {
            if let Some(time) = self.pacing.admit_growth(now) {
                return Ok(AfterStep::WaitUntil(time));
            }
            return Box::pin(grow(copy, seen)).await.map(|()| AfterStep::Continue);
        }
        if is_redundant && Box::pin(self.compare(copy, seen)).await? {
            return Ok(AfterStep::Continue);
        }
        self.failures = 0;
        let mut until = now + if is_idle { IDLE_INTERVAL } else { BUSY_INTERVAL };
        let report = seen.report(wait);
        if report != seen.stored.member(seen.side).report {
            match self.pacing.admit_report(now) {
                Some(time) => until = until.min(time),
                None => {
                    return self.commit(seen, seen.stored.record, report).await.map(|_| AfterStep::Continue);
                }
            }
        }
        Ok(AfterStep::WaitUntil(until))
    }

    /// Returns whether it has taken a step.
    async fn compare(&mut self, copy: &NodeCopy<'_>, seen: &ObservedCopy) -> Result<bool, CopyError> {
        let Some((device, kernel)) = &seen.attached else { return Ok(false) };
        if kernel.transfer.is_some() || !kernel.status.is_in_sync() {
            return Ok(false);
        }
        let comparison = seen.stored.comparison;
        let now = Timestamp::now();
        // DRBD ends a comparison without a word when the link breaks.
        if let Some(start) = self.comparison_start
            && kernel.read.has_grown_by(start, device.size_bytes()?)
        {
            tracing::info!(
                volume = self.name,
                differing_bytes = kernel.marked_bytes,
                "compared the copies of a volume"
            );
            if self.store_comparison(seen, comparison.with_result(kernel.marked_bytes, now)).await? {
                self.comparison_start = None;
            }
            return Ok(true);
        }
        let created_at = CREATION_TIMESTAMP.find(&seen.volume).unwrap_or_default();
        match (comparison.find_due_task(created_at, now), kernel.status.role) {
            (Some(ComparisonTask::Repair), DeviceRole::Primary) if kernel.marked_bytes > 0 => {
                Box::pin(copy.run(CopyCommand::Disconnect, &seen.volume, seen.peer())).await?;
            }
            (Some(ComparisonTask::Repair), DeviceRole::Primary) => {
                self.store_comparison(seen, comparison.with_repair_done()).await?;
            }
            // The volumes of a node share its disk.
            (Some(ComparisonTask::Compare), DeviceRole::Secondary)
                if !KernelStatus::read()?.is_some_and(|status| status.has_comparison()) =>
            {
                copy.resource()?.start_comparison().await?;
                self.comparison_start = Some(kernel.read);
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    async fn store_comparison(
        &mut self,
        seen: &ObservedCopy,
        comparison: CopyComparison,
    ) -> Result<bool, CopyError> {
        let mut stored = seen.stored.clone();
        stored.comparison = comparison;
        let mut volume = (*seen.volume).clone();
        stored.set(&mut volume);
        self.update(&volume).await
    }
}

fn must_grow(copy: &NodeCopy<'_>, seen: &ObservedCopy) -> Result<bool, CopyError> {
    let Some((device, _)) = &seen.attached else { return Ok(false) };
    Ok(copy.lacks_room(&seen.volume)? || seen.is_alone() && device.size_bytes()? < size_bytes(&seen.volume))
}

async fn grow(copy: &NodeCopy<'_>, seen: &ObservedCopy) -> Result<(), CopyError> {
    copy.reserve_growth(&seen.volume).await?;
    if seen.is_alone() {
        copy.finish_growth(true).await
    } else {
        // The next connect finishes it.
        copy.run(CopyCommand::Disconnect, &seen.volume, seen.peer()).await
    }
}
