//! The `workqueue_*` metrics of Kubernetes' controller manager, with one `name` for each controller.

use std::collections::BTreeMap;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;
use tokio::time::Instant;

use crate::leader::driver::WorkItem;
use crate::leader::work_queue::{QueueObserver, WorkOutcome};

type NameLabel = [(&'static str, &'static str); 1];

/// The metrics of all terms.
#[derive(Clone)]
pub(crate) struct QueueMetrics {
    adds: Family<NameLabel, Counter>,
    retries: Family<NameLabel, Counter>,
    depth: Family<NameLabel, Gauge>,
    waiting: Family<NameLabel, Histogram>,
    working: Family<NameLabel, Histogram>,
}

impl QueueMetrics {
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let histogram: fn() -> Histogram = || Histogram::new(exponential_buckets(1e-4, 10.0, 6));
        let [waiting, working] = [histogram; 2].map(Family::new_with_constructor);
        let metrics = Self {
            adds: Default::default(),
            retries: Default::default(),
            depth: Default::default(),
            waiting,
            working,
        };
        registry.register("workqueue_adds", "Keys that were queued", metrics.adds.clone());
        registry.register("workqueue_retries", "Keys that failed", metrics.retries.clone());
        registry.register("workqueue_depth", "Keys that wait", metrics.depth.clone());
        registry.register(
            "workqueue_queue_duration_seconds",
            "Time that a key waits",
            metrics.waiting.clone(),
        );
        registry.register(
            "workqueue_work_duration_seconds",
            "Time to process a key",
            metrics.working.clone(),
        );
        metrics
    }

    /// An observer for the queue of one term, given the names of its controllers.
    pub(super) fn recorder(&self, names: impl Iterator<Item = &'static str>) -> QueueRecorder {
        let labels = names.map(|name| [("name", name)]).collect();
        QueueRecorder {
            metrics: self.clone(),
            labels,
            queued_at: BTreeMap::new(),
            started_at: BTreeMap::new(),
        }
    }
}

pub(super) struct QueueRecorder {
    metrics: QueueMetrics,
    labels: Vec<NameLabel>,
    queued_at: BTreeMap<WorkItem, Instant>,
    started_at: BTreeMap<WorkItem, Instant>,
}

impl QueueObserver<WorkItem> for QueueRecorder {
    fn queued(&mut self, work: &WorkItem) {
        self.metrics.adds.get_or_create(&self.labels[work.controller]).inc();
        self.metrics.depth.get_or_create(&self.labels[work.controller]).inc();
        self.queued_at.insert(work.clone(), Instant::now());
    }

    fn started(&mut self, work: &WorkItem) {
        self.metrics.depth.get_or_create(&self.labels[work.controller]).dec();
        if let Some(at) = self.queued_at.remove(work) {
            self.metrics
                .waiting
                .get_or_create(&self.labels[work.controller])
                .observe(at.elapsed().as_secs_f64());
        }
        self.started_at.insert(work.clone(), Instant::now());
    }

    fn finished(&mut self, work: &WorkItem, outcome: WorkOutcome) {
        if let Some(at) = self.started_at.remove(work) {
            self.metrics
                .working
                .get_or_create(&self.labels[work.controller])
                .observe(at.elapsed().as_secs_f64());
        }
        self.metrics
            .retries
            .get_or_create(&self.labels[work.controller])
            .inc_by((outcome == WorkOutcome::Failed).into());
    }
}

/// The queue ends with the term.
impl Drop for QueueRecorder {
    fn drop(&mut self) {
        self.metrics.depth.clear();
    }
}
