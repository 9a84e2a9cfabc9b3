//! Bounds the log by bytes: writes the state, and purges the segments that it makes needless.
//!
//! A leader keeps more for a member that is catching up, or that member would need the next snapshot as soon as
//! it has one. It keeps at most the size of the state, because from there on a snapshot is the shorter way. A
//! member that makes no progress holds nothing back.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::Fatal;
use tokio::time::{Instant, timeout, timeout_at};
use xebec_host::wakeups::next_tick_at;

use crate::log::segments::SEGMENT_BYTES;
use crate::node::raft_handle::RaftHandle;
use crate::types::{LogId, TypeConfig};

/// The newest bytes of the log stay, so that a member which was away briefly needs no snapshot.
const KEPT_BYTES: u64 = 2 * SEGMENT_BYTES;
/// The bytes that may stay for a member that is catching up, in addition to the size of the state.
const CATCH_UP_BYTES: u64 = 64 << 20;
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Tells the members that are catching up from those that stand still.
struct ReplicationProgress {
    timeout: Duration,
    members: BTreeMap<u64, MemberProgress>,
}

/// The last entry that a member is known to have, and since when.
#[derive(Clone, Copy)]
struct MemberProgress {
    index: u64,
    since: Instant,
}

impl ReplicationProgress {
    fn new(timeout: Duration) -> Self {
        Self { timeout, members: BTreeMap::new() }
    }

    /// The last entry that all members which make progress have.
    fn observe(&mut self, matched: impl Iterator<Item = (u64, u64)>, now: Instant) -> Option<u64> {
        let progress = |id, index| match self.members.get(&id) {
            Some(known) if known.index == index => *known,
            _ => MemberProgress { index, since: now },
        };
        self.members = matched.map(|(id, index)| (id, progress(id, index))).collect();
        let advancing = self.members.values().filter(|member| now - member.since < self.timeout);
        advancing.map(|member| member.index).min()
    }
}

/// Purges the log until Raft stops.
pub(crate) async fn run(handle: RaftHandle) {
    let mut progress = ReplicationProgress::new(handle.settings.progress_timeout);
    loop {
        // Without a new segment it still looks: a member may have caught up.
        let _ = timeout_at(next_tick_at(CHECK_INTERVAL), handle.log.status.grew.notified()).await;
        let Some(last) = last_needless_entry(&handle, &mut progress) else { continue };
        if handle.purge_log(last).await.is_err() {
            return;
        }
    }
}

fn last_needless_entry(handle: &RaftHandle, progress: &mut ReplicationProgress) -> Option<u64> {
    let metrics = handle.raft.metrics();
    let metrics = metrics.borrow_watched();
    let matched =
        metrics.replication.iter().flatten().filter_map(|(id, matched)| Some((*id, matched.as_ref()?.index)));
    let needed_after = progress
        .observe(matched, Instant::now())
        .into_iter()
        .chain(handle.peers.snapshots.oldest_index())
        .min();
    // A log that cannot grow keeps nothing for others.
    let last = if handle.log.status.is_short_of_room() {
        handle.log.last_before(0)
    } else {
        let at_least = handle.log.last_before(CATCH_UP_BYTES + handle.published.state.load().object_bytes());
        handle.log.last_before(KEPT_BYTES).min(needed_after.or(Some(u64::MAX))).max(at_least)
    };
    let last = last.min(metrics.last_applied.map(|id| id.index));
    let purged = metrics.purged.map(|id| id.index);
    if last <= purged {
        return None;
    }
    tracing::debug!(last, purged, needed_after, "asking for a purge of the log");
    last
}

impl RaftHandle {
    /// Purges the log up to an entry that is applied, if the state is written that far within a moment.
    pub(crate) async fn purge_log(&self, last: u64) -> Result<(), Fatal<TypeConfig>> {
        let covers = |snapshot: Option<LogId>| snapshot.is_some_and(|id| id.index >= last);
        let mut metrics = self.raft.metrics();
        if !covers(metrics.borrow_watched().snapshot) {
            self.raft.trigger().snapshot().await?;
        }
        let written = async {
            while !covers(metrics.borrow_watched().snapshot) && metrics.changed().await.is_ok() {}
            // After a start, openraft takes what it has applied again for a snapshot, although that is not written yet.
            self.state_writer.wait_for(last).await
        };
        match timeout(CHECK_INTERVAL, written).await {
            Ok(Ok(())) => self.raft.trigger().purge_log(last).await,
            // A large state takes longer. The next round purges then.
            Ok(Err(_)) | Err(_) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_members_that_make_progress_hold_the_log() {
        let timeout = Duration::from_secs(10);
        let mut progress = ReplicationProgress::new(timeout);
        let start = Instant::now();
        let mut observe =
            |matched: [u64; 2], rounds: u32| progress.observe((1..).zip(matched), start + timeout * rounds);
        assert_eq!(observe([90, 10], 0), Some(10));
        assert_eq!(observe([95, 10], 1), Some(95));
        assert_eq!(observe([95, 11], 2), Some(11));
        assert_eq!(observe([95, 11], 3), None);
    }
}
