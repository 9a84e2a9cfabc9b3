//! When a driver tries something again. No time here decides about data.

use std::time::Duration;

use tokio::time::Instant;
use xebec_apimachinery::backoff::Backoff;
use xebec_replication::{CopyCommand, CopyStep, LinkState, LocalCopy};
use xebec_volume_records::replication::CopyWait;

use super::drbd::BlockCounter;

/// How long a named primary waits for its peer to step down, and to connect.
const STEP_DOWN_PATIENCE: Duration = Duration::from_secs(6);
const CONNECT_PATIENCE: Duration = Duration::from_secs(15);
/// Most waits end within milliseconds, and are not worth a write. A resync reports its progress this often.
const REPORT_DELAY: Duration = Duration::from_secs(2);
const FIRST_REJOIN_DELAY: Duration = Duration::from_millis(100);
const MAX_REJOIN_DELAY: Duration = Duration::from_secs(30);
const GROWTH_RETRY_DELAY: Duration = Duration::from_secs(3);

pub(super) struct DriverPacing {
    waits_for_peer_since: Option<Instant>,
    received: BlockCounter,
    /// With a lasting partition or a bad disk, the copy would join and leave without end.
    rejoins: Backoff,
    rejoin_at: Instant,
    report_at: Instant,
    grow_at: Instant,
}

impl DriverPacing {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            waits_for_peer_since: None,
            received: BlockCounter::default(),
            rejoins: Backoff::new(FIRST_REJOIN_DELAY, MAX_REJOIN_DELAY),
            rejoin_at: now,
            report_at: now + REPORT_DELAY,
            grow_at: now,
        }
    }

    /// A peer that unmounts may have much to write, and is not overdue while that arrives.
    pub(super) fn note_received(&mut self, received: BlockCounter) {
        if std::mem::replace(&mut self.received, received) != received {
            self.waits_for_peer_since = None;
        }
    }

    pub(super) fn is_peer_overdue(&self, local: LocalCopy, now: Instant) -> bool {
        let is_connecting =
            matches!(local, LocalCopy::Attached(device) if device.link == LinkState::Connecting);
        let patience = if is_connecting { CONNECT_PATIENCE } else { STEP_DOWN_PATIENCE };
        self.waits_for_peer_since.is_some_and(|since| since + patience <= now)
    }

    /// Returns the time until which a step must wait, or else counts it as taken.
    pub(super) fn admit(&mut self, step: CopyStep, now: Instant) -> Option<Instant> {
        let waits_for_peer = step == CopyStep::Wait(CopyWait::PeerToFollow);
        self.waits_for_peer_since = waits_for_peer.then(|| self.waits_for_peer_since.unwrap_or(now));
        if let CopyStep::Commit { then: Some(command), .. } = step
            && matches!(command, CopyCommand::Create | CopyCommand::Attach | CopyCommand::Connect { .. })
        {
            if now < self.rejoin_at {
                return Some(self.rejoin_at);
            }
            self.rejoin_at = now + self.rejoins.next_wait();
        }
        if !matches!(step, CopyStep::Wait(_)) {
            self.report_at = now + REPORT_DELAY;
        }
        None
    }

    /// For a copy that is current, like its peer.
    pub(super) fn forget_setbacks(&mut self, now: Instant) {
        self.rejoins.reset();
        self.rejoin_at = now;
    }

    /// As [`Self::admit`], for a report.
    pub(super) fn admit_report(&mut self, now: Instant) -> Option<Instant> {
        admit_once_in(&mut self.report_at, REPORT_DELAY, now)
    }

    /// As [`Self::admit`], for an attempt to grow.
    pub(super) fn admit_growth(&mut self, now: Instant) -> Option<Instant> {
        admit_once_in(&mut self.grow_at, GROWTH_RETRY_DELAY, now)
    }
}

fn admit_once_in(due: &mut Instant, interval: Duration, now: Instant) -> Option<Instant> {
    if now < *due {
        return Some(*due);
    }
    *due = now + interval;
    None
}
