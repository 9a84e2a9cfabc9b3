//! What a driver does while the state machine waits: it grows the copy, compares it with its peer, and reports.

use tokio::time::Instant;
use xebec_replication::CopyCommand;
use xebec_volume_records::replication::CopyWait;

use super::{AfterStep, BUSY_INTERVAL, CopyDriver, IDLE_INTERVAL};
use crate::pod::volumes::local_disk::size_bytes;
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
