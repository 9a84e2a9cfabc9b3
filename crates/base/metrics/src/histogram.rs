//! A histogram of durations. Unlike that of `prometheus_client`, it takes no lock.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The upper bounds: Prometheus' default ones, and four below them for answers from memory.
const BOUNDS_US: [u64; 15] = [
    250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
    5_000_000, 10_000_000,
];

const SLOW_FACTOR: u64 = 100;

/// Counts durations from 250 µs to 10 s.
#[derive(Debug, Default)]
pub struct LatencyHistogram {
    buckets: [AtomicU64; BOUNDS_US.len() + 1],
    sum_us: AtomicU64,
    is_slow: bool,
}

impl LatencyHistogram {
    /// Counts durations from 25 ms to 1,000 s instead.
    #[must_use]
    pub fn for_slow_work() -> Self {
        Self { is_slow: true, ..Self::default() }
    }

    fn factor(&self) -> u64 {
        if self.is_slow { SLOW_FACTOR } else { 1 }
    }

    /// Counts one duration.
    pub fn observe(&self, duration: Duration) {
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        self.buckets[BOUNDS_US.partition_point(|bound| bound * self.factor() < micros)]
            .fetch_add(1, Ordering::Relaxed);
        self.sum_us.fetch_add(micros, Ordering::Relaxed);
    }

    pub(crate) fn sum_seconds(&self) -> f64 {
        seconds(self.sum_us.load(Ordering::Relaxed))
    }

    /// Each bound in seconds with its own count.
    pub(crate) fn buckets(&self) -> Vec<(f64, u64)> {
        let bounds = BOUNDS_US.into_iter().map(|bound| seconds(bound * self.factor())).chain([f64::INFINITY]);
        bounds.zip(self.buckets.iter().map(|count| count.load(Ordering::Relaxed))).collect()
    }
}

fn seconds(micros: u64) -> f64 {
    micros as f64 / 1e6
}
