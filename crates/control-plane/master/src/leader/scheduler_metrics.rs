//! The `scheduler_*` metrics of Kubernetes' scheduler. One pass places many pods, and each of them counts
//! as an attempt that took as long as the pass.

use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

use crate::leader::scheduling::COMPONENT;

type ResultLabels = [(&'static str, &'static str); 2];

/// The metrics of all terms.
pub(crate) struct SchedulerMetrics {
    attempts: Family<ResultLabels, Counter>,
    attempt_durations: Family<ResultLabels, Histogram>,
    algorithm_duration: Histogram,
    pending: Family<[(&'static str, &'static str); 1], Gauge>,
}

impl SchedulerMetrics {
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let histogram: fn() -> Histogram = || Histogram::new(exponential_buckets(0.001, 2.0, 15));
        let metrics = Self {
            attempts: Family::default(),
            attempt_durations: Family::new_with_constructor(histogram),
            algorithm_duration: histogram(),
            pending: Family::default(),
        };
        registry.register("scheduler_schedule_attempts", "Attempts to place a pod", metrics.attempts.clone());
        registry.register(
            "scheduler_scheduling_attempt_duration_seconds",
            "Time to place and bind a pod",
            metrics.attempt_durations.clone(),
        );
        registry.register(
            "scheduler_scheduling_algorithm_duration_seconds",
            "Time to place all pending pods",
            metrics.algorithm_duration.clone(),
        );
        registry.register("scheduler_pending_pods", "Pods without a node", metrics.pending.clone());
        metrics
    }

    pub(super) fn record_algorithm(&self, duration: Duration) {
        self.algorithm_duration.observe(duration.as_secs_f64());
    }

    /// `result` is `scheduled`, `unschedulable` or `error`.
    pub(super) fn record_attempt(&self, result: &'static str, duration: Duration) {
        let labels = [("profile", COMPONENT), ("result", result)];
        self.attempts.get_or_create(&labels).inc();
        self.attempt_durations.get_or_create(&labels).observe(duration.as_secs_f64());
    }

    pub(super) fn set_pending(&self, active: usize, unschedulable: usize) {
        for (queue, count) in [("active", active), ("unschedulable", unschedulable)] {
            self.pending.get_or_create(&[("queue", queue)]).set(i64::try_from(count).unwrap_or(i64::MAX));
        }
    }
}
