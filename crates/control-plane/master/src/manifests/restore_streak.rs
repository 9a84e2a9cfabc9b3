//! Notices that a controller changes an object back as soon as its manifest is applied.

use std::time::Duration;

use tokio::time::Instant;

/// A longer time between two restores begins a new streak.
const MAX_GAP: Duration = Duration::from_secs(30);
const MAX_LENGTH: u32 = 5;
const PAUSE: Duration = Duration::from_secs(3600);

/// How often an object was set back in quick succession.
#[derive(Default)]
pub(super) struct RestoreStreak {
    length: u32,
    last_at: Option<Instant>,
}

impl RestoreStreak {
    pub(super) fn count(&mut self, now: Instant) {
        self.length = if self.is_within(MAX_GAP, now) { self.length + 1 } else { 1 };
        self.last_at = Some(now);
    }

    /// Whether the object is left alone for now.
    pub(super) fn is_paused(&self, now: Instant) -> bool {
        self.length >= MAX_LENGTH && self.is_within(PAUSE, now)
    }

    fn is_within(&self, time: Duration, now: Instant) -> bool {
        self.last_at.is_some_and(|last| now < last + time)
    }
}
