//! Exponential back-off with a limit: the waits between the attempts at something that keeps failing.
//!
//! The waits have no jitter. Users see those of crash loops and Jobs, a client asks one master at a time, and
//! masters limit their load.

use std::time::Duration;

/// Waits that grow by a factor from a first one up to a limit.
///
/// Code that counts failures itself asks [`wait_after`](Self::wait_after). A retry loop lets the back-off count
/// them, with [`next_wait`](Self::next_wait) and [`reset`](Self::reset).
#[derive(Clone, Debug)]
pub struct Backoff {
    first: Duration,
    limit: Duration,
    factor: u32,
    failures: u32,
}

impl Backoff {
    /// Starts with `first` and doubles up to `limit`.
    #[must_use]
    pub const fn new(first: Duration, limit: Duration) -> Self {
        Self { first, limit, factor: 2, failures: 0 }
    }

    /// Multiplies each wait by `factor` instead of doubling it.
    #[must_use]
    pub const fn with_factor(self, factor: u32) -> Self {
        Self { factor, ..self }
    }

    /// The wait after this many failures in a row: none without a failure, and the first wait after one.
    #[must_use]
    pub fn wait_after(&self, failures: u32) -> Duration {
        let Some(steps) = failures.checked_sub(1) else { return Duration::ZERO };
        let nanos = self.first.as_nanos().saturating_mul(u128::from(self.factor).saturating_pow(steps));
        Duration::from_nanos_u128(nanos.min(self.limit.as_nanos()))
    }

    /// Counts a failure, and returns the wait after it.
    pub fn next_wait(&mut self) -> Duration {
        self.failures = self.failures.saturating_add(1);
        self.wait_after(self.failures)
    }

    /// Starts again with the first wait, after a success.
    pub fn reset(&mut self) {
        self.failures = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_millis(300));

    #[test]
    fn waits_double_up_to_the_limit_and_start_again() {
        let mut backoff = BACKOFF;
        let mut waits: Vec<_> = (0..5).map(|_| backoff.next_wait().as_millis()).collect();
        backoff.reset();
        waits.push(backoff.next_wait().as_millis());
        assert_eq!(waits, [50, 100, 200, 300, 300, 50]);
    }

    #[test]
    fn wait_follows_from_the_count_of_failures() {
        let waits = |backoff: Backoff| [0, 1, 2, 3, 4].map(|count| backoff.wait_after(count).as_millis());
        assert_eq!(waits(BACKOFF), [0, 50, 100, 200, 300]);
        assert_eq!(waits(BACKOFF.with_factor(3)), [0, 50, 150, 300, 300]);
    }

    #[test]
    fn first_wait_is_within_the_limit() {
        let limit = Duration::from_secs(1);
        assert_eq!(Backoff::new(Duration::MAX, limit).next_wait(), limit);
    }

    #[test]
    fn huge_counts_stay_at_the_limit() {
        for failures in [32, 33, 64, 65, 128, 129, 1 << 31, u32::MAX] {
            assert_eq!(BACKOFF.wait_after(failures), BACKOFF.limit, "{failures}");
        }
        let mut backoff = Backoff { failures: u32::MAX - 1, ..BACKOFF };
        assert_eq!([backoff.next_wait(), backoff.next_wait()], [BACKOFF.limit; 2]);
    }

    #[test]
    fn waits_grow_through_the_whole_range_of_durations() {
        let backoff = Backoff::new(Duration::from_nanos(1), Duration::MAX);
        assert_eq!(backoff.wait_after(64), Duration::from_nanos(1 << 63));
        assert_eq!(backoff.wait_after(u32::MAX), Duration::MAX);
    }
}
