//! What a driver does while the state machine waits: it grows the copy, compares it with its peer, and reports.

use jiff::Timestamp;
use tokio::time::Instant;
use xebec_model::object::metadata::CREATION_TIMESTAMP;
use xebec_replication::{ComparisonTask, CopyCommand, CopyComparison, CopyWait};

use super::{AfterStep, BUSY_INTERVAL, CopyDriver, IDLE_INTERVAL};
use crate::pod::volumes::local_disk::size_bytes;
use crate::replication::drbd::{BlockTransfer, KernelStatus};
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
        self.is_comparing &= is_redundant;
        if is_redundant
            && seen.stored.record.primary() == seen.side
            && Box::pin(self.compare(copy, seen)).await?
        {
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
        let Some((_, kernel)) = &seen.attached else { return Ok(false) };
        if kernel.transfer == Some(BlockTransfer::Comparison) {
            self.is_comparing = true;
            return Ok(false);
        }
        let comparison = seen.stored.comparison;
        let now = Timestamp::now();
        if self.is_comparing {
            tracing::info!(
                volume = self.name,
                differing_bytes = kernel.marked_bytes,
                "compared the copies of a volume"
            );
            self.is_comparing =
                !self.store_comparison(seen, comparison.with_result(kernel.marked_bytes, now)).await?;
            return Ok(true);
        }
        let created_at = CREATION_TIMESTAMP.find(&seen.volume).unwrap_or_default();
        match comparison.find_due_task(created_at, kernel.marked_bytes, now) {
            Some(ComparisonTask::Repair) => {
                let repaired = CopyComparison { request: Some(ComparisonTask::Compare), ..comparison };
                if self.store_comparison(seen, repaired).await? && kernel.marked_bytes > 0 {
                    Box::pin(copy.run(CopyCommand::Disconnect, &seen.volume, seen.peer())).await?;
                }
            }
            // The volumes of a node share its disk.
            Some(ComparisonTask::Compare) if !KernelStatus::read()?.is_some_and(|it| it.has_comparison()) => {
                copy.resource()?.start_comparison().await?;
                self.is_comparing = true;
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
