//! Finds a device that got an address after this host won it. Pure.
//!
//! Such a device ignores claims, but answers probes. So a holder now and then sends a probe right after a claim. A
//! weaker host has yielded to that claim, so whoever still answers will not yield, and the holder must.

use std::time::Duration;

const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// How long after a probe a claim counts as its answer.
const ANSWER_TIME: Duration = Duration::from_millis(300);

#[derive(Default)]
pub(crate) struct ConflictCheck {
    probed_at: Option<Duration>,
}

impl ConflictCheck {
    /// Call this after each claim. Returns whether a probe must follow it.
    pub(crate) fn start_if_due(&mut self, now: Duration) -> bool {
        let is_due = self.probed_at.is_none_or(|time| now >= time + PROBE_INTERVAL);
        if is_due {
            self.probed_at = Some(now);
        }
        is_due
    }

    pub(crate) fn awaits_answer(&self, now: Duration) -> bool {
        self.probed_at.is_some_and(|time| now < time + ANSWER_TIME)
    }
}
