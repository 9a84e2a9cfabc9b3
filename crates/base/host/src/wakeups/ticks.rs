//! The ticks of a process. Those of each period are its multiples since one origin, so a loop with five seconds wakes
//! together with those that have one. Each process has its own origin, so the nodes of a cluster do not wake together.

use std::sync::OnceLock;
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep_until};

static ORIGIN: OnceLock<Instant> = OnceLock::new();

/// Sets the origin of this process's ticks. Without one, a tick is always a whole period away. That suits a process in
/// which each runtime has a paused clock of its own.
pub fn align_ticks() {
    ORIGIN.get_or_init(Instant::now);
}

/// Sleeps until [`next_tick_at`].
pub fn next_tick(period: Duration) -> Sleep {
    sleep_until(next_tick_at(period))
}

/// The next tick of a period. It is at most that far away, and may be very near: this is no way to limit a rate.
///
/// # Panics
/// If the period is zero.
#[must_use]
pub fn next_tick_at(period: Duration) -> Instant {
    let now = Instant::now();
    let elapsed = ORIGIN.get().map_or(Duration::ZERO, |origin| now - *origin);
    now + time_to_next_multiple(elapsed, period)
}

fn time_to_next_multiple(elapsed: Duration, period: Duration) -> Duration {
    period - Duration::from_nanos_u128(elapsed.as_nanos() % period.as_nanos())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_meet_at_their_common_multiples() {
        let tick_ms = |elapsed_ms, period_ms| {
            let elapsed = Duration::from_millis(elapsed_ms);
            (elapsed + time_to_next_multiple(elapsed, Duration::from_millis(period_ms))).as_millis()
        };
        assert_eq!([tick_ms(9_501, 500), tick_ms(9_003, 1_000), tick_ms(5_001, 5_000)], [10_000; 3]);
        assert_eq!(tick_ms(10_000, 1_000), 11_000, "a tick does not come twice");
    }
}
