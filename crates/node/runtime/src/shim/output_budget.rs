//! Bounds the CPU time that the shim spends on its pod's output. Pure.
//!
//! The shim is outside the pod's cgroup, so that a pod at its limits can still be probed and stopped. But a line costs
//! the shim far more than its writer. So the shim stops reading once it has used as much CPU as the pod itself may use.
//! The writer then waits at its full pipe, and no line is lost.

use std::time::{Duration, Instant};

use crate::Resources;

/// What a pod without a CPU limit gets at least.
const MIN_MILLIS_WITHOUT_LIMIT: u64 = 100;
/// The kernel's smallest CPU limit.
const MIN_MILLIS: u64 = 10;
/// A burst may use the budget of this much time in advance.
const BURST: Duration = Duration::from_secs(1);

pub(super) struct OutputBudget {
    /// When the pod's budget has covered all work so far.
    paid_at: Instant,
}

impl OutputBudget {
    pub(super) fn new(now: Instant) -> Self {
        Self { paid_at: now }
    }

    pub(super) fn charge(&mut self, cpu_time: Duration, pod: &Resources, now: Instant) {
        let without_limit = pod.cpu_request_millis.unwrap_or(0).max(MIN_MILLIS_WITHOUT_LIMIT);
        let millis = pod.cpu_limit_millis.unwrap_or(without_limit).max(MIN_MILLIS);
        self.paid_at = self.paid_at.max(now) + cpu_time * 1000 / u32::try_from(millis).unwrap_or(u32::MAX);
    }

    /// How long the shim must not read output.
    pub(super) fn pause(&self, now: Instant) -> Duration {
        self.paid_at.saturating_duration_since(now + BURST)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endless_output_gets_the_cpu_of_its_pod() {
        let read_cost = Duration::from_millis(1);
        for (cpu_request_millis, cpu_limit_millis, expected_millis) in
            [(None, Some(50), 50), (None, None, 100), (Some(500), None, 500), (None, Some(u64::MAX), 900)]
        {
            let pod = Resources { cpu_request_millis, cpu_limit_millis, ..Resources::default() };
            let mut now = Instant::now();
            let mut budget = OutputBudget::new(now);
            // An idle hour saves nothing up. With the burst, 9 s have the budget of 10.
            now += Duration::from_secs(3600);
            let end = now + Duration::from_secs(9);
            let mut reads = 0;
            while now < end {
                now += read_cost;
                budget.charge(read_cost, &pod, now);
                now += budget.pause(now);
                reads += 1;
            }
            assert_eq!(reads / 10, expected_millis, "{pod:?}");
        }
    }
}
