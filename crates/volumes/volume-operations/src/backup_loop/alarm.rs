//! When the loop of the backups makes its next pass, though nothing has changed.

use std::time::Duration;

use jiff::Timestamp;
use tokio::time::Instant;

/// The wall clock may be set meanwhile.
const MAX_SLEEP: Duration = Duration::from_secs(10 * 60);

/// The earliest time that a pass has found to be still ahead.
pub(super) struct Alarm(pub(super) Instant);

impl Alarm {
    /// For the beginning of a pass.
    pub(super) fn latest() -> Self {
        Self(Instant::now() + MAX_SLEEP)
    }

    /// Does nothing for a time that has passed.
    pub(super) fn wake_at(&mut self, time: Instant) {
        if time > Instant::now() {
            self.0 = self.0.min(time);
        }
    }

    /// Returns whether a time has come. If not, the loop wakes then.
    pub(super) fn pass_or_wake_at(&mut self, time: Instant) -> bool {
        let has_come = Instant::now() >= time;
        if !has_come {
            self.0 = self.0.min(time);
        }
        has_come
    }
}

/// When the wall clock, which says `now`, will say `time`.
pub(super) fn to_instant(time: Timestamp, now: Timestamp) -> Instant {
    Instant::now() + Duration::try_from(time.duration_since(now)).unwrap_or_default().min(MAX_SLEEP)
}
