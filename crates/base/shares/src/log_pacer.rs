//! Keeps a flood of refusals from flooding the log.

use std::mem::take;
use std::time::{Duration, Instant};

const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Counts the events of one kind, and lets one in ten seconds into the log.
#[derive(Debug, Default)]
pub struct LogPacer {
    logged_at: Option<Instant>,
    unlogged_events: u64,
}

impl LogPacer {
    /// Counts an event. If a line is due, returns the number of events that it stands for.
    pub fn count(&mut self, now: Instant) -> Option<u64> {
        self.unlogged_events += 1;
        if self.logged_at.is_some_and(|time| now < time + LOG_INTERVAL) {
            return None;
        }
        self.logged_at = Some(now);
        Some(take(&mut self.unlogged_events))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_stands_for_the_events_since_the_last_one() {
        let mut pacer = LogPacer::default();
        let start = Instant::now();
        let lines = [0, 1, 9, 10, 11].map(|seconds| pacer.count(start + Duration::from_secs(seconds)));
        assert_eq!(lines, [Some(1), None, None, Some(3), None]);
    }
}
