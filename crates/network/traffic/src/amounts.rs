//! What is counted in a period. The numbers are small types, because a node keeps some hundred thousand of them.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// An amount of one period, which can take in that of the next.
pub trait PeriodAmount: Copy + Default {
    /// Makes this the amount of both periods.
    fn add(&mut self, other: Self);
}

/// How often something has happened, and how long it took.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Tally {
    /// How often.
    pub count: u32,
    /// The sum of the times. Only requests are timed.
    #[serde(skip_serializing_if = "is_zero")]
    pub seconds: f32,
    /// The longest of the times.
    #[serde(skip_serializing_if = "is_zero")]
    pub longest_seconds: f32,
}

impl Tally {
    /// A tally without times.
    #[must_use]
    pub fn from_count(count: u32) -> Self {
        Self { count, ..Self::default() }
    }

    /// The tally of one thing that took this long.
    #[must_use]
    pub fn from_duration(elapsed: Duration) -> Self {
        let seconds = elapsed.as_secs_f32();
        Self { count: 1, seconds, longest_seconds: seconds }
    }

    /// The mean of the times, or 0 without any.
    #[must_use]
    pub fn mean_seconds(&self) -> f64 {
        f64::from(self.seconds) / f64::from(self.count.max(1))
    }
}

impl PeriodAmount for Tally {
    fn add(&mut self, other: Self) {
        self.count = self.count.saturating_add(other.count);
        self.seconds += other.seconds;
        self.longest_seconds = self.longest_seconds.max(other.longest_seconds);
    }
}

/// What a container or a node has used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ResourceUsage {
    /// How long it was measured.
    pub seconds: f32,
    /// The CPU time.
    pub cpu_seconds: f32,
    /// The length of the scheduler's periods in which it ran into its CPU limit.
    #[serde(skip_serializing_if = "is_zero")]
    pub throttled_seconds: f32,
    /// The largest working set that was measured.
    pub memory_bytes: f32,
    /// The processes that the kernel has killed for lack of memory.
    #[serde(skip_serializing_if = "is_zero")]
    pub memory_kills: u32,
}

impl ResourceUsage {
    /// The mean number of busy cores.
    #[must_use]
    pub fn cores(&self) -> f64 {
        self.share_of_time(self.cpu_seconds)
    }

    /// The share of the time in which it ran into its CPU limit, from 0 to 1.
    #[must_use]
    pub fn throttled_share(&self) -> f64 {
        self.share_of_time(self.throttled_seconds).min(1.0)
    }

    fn share_of_time(&self, seconds: f32) -> f64 {
        if self.seconds > 0.0 { f64::from(seconds / self.seconds) } else { 0.0 }
    }
}

impl PeriodAmount for ResourceUsage {
    fn add(&mut self, other: Self) {
        self.seconds += other.seconds;
        self.cpu_seconds += other.cpu_seconds;
        self.throttled_seconds += other.throttled_seconds;
        self.memory_bytes = self.memory_bytes.max(other.memory_bytes);
        self.memory_kills = self.memory_kills.saturating_add(other.memory_kills);
    }
}

fn is_zero<N: Default + PartialEq>(number: &N) -> bool {
    *number == N::default()
}
