//! Measures for autoscalers in the background, so that a slow metrics API delays no controller.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use tokio::task::JoinSet;
use xebec_apiserver::RequestContext;
use xebec_controllers::{AutoscalerMemory, AutoscalerTask, MeasurementRequest, MetricMeasurement, ObjectKey};
use xebec_shares::{SharedLimit, TenantShare};

use crate::leader::driver::WorkItem;
use crate::leader::{LeaderTerm, panics};

/// The number of autoscalers that are measured at a time. A measurement by the agents takes a second.
const MAX_CONCURRENT_MEASUREMENTS: usize = 256;

type AutoscalerMemories = BTreeMap<ObjectKey, AutoscalerMemory>;

/// The measurements in progress, at most one for each autoscaler. They end when this is dropped.
pub(super) struct MetricFetches {
    tasks: JoinSet<(WorkItem, MetricMeasurement)>,
    running: BTreeSet<ObjectKey>,
    slots: SharedLimit,
}

impl MetricFetches {
    pub(super) fn new() -> Self {
        let slots =
            SharedLimit::new("measurements for autoscalers", MAX_CONCURRENT_MEASUREMENTS, TenantShare::Half);
        Self { tasks: JoinSet::new(), running: BTreeSet::new(), slots }
    }

    /// Does what an autoscaler's plan asks of the leader.
    pub(super) fn perform(
        &mut self,
        term: &LeaderTerm,
        work: &WorkItem,
        task: AutoscalerTask,
        memories: &mut AutoscalerMemories,
    ) {
        let key = &work.key;
        match task {
            AutoscalerTask::Forget => drop(memories.remove(key)),
            AutoscalerTask::Remember(history) => {
                memories.entry(key.clone()).or_default().history = Some(history)
            }
            AutoscalerTask::Measure(request) if self.running.insert(key.clone()) => {
                let term = term.clone();
                let work = work.clone();
                let slots = self.slots.clone();
                self.tasks.spawn(async move {
                    let _slot = slots.take(&work.key.namespace, 1).await;
                    (work, Box::pin(measure(&term, request)).await)
                });
            }
            AutoscalerTask::Measure(_) => {}
        }
    }

    /// Waits for the next measurement. `None` if there is none in progress.
    pub(super) async fn next(&mut self) -> Option<(WorkItem, MetricMeasurement)> {
        // A task is cancelled only when the runtime shuts down.
        let (work, measurement) = self.tasks.join_next().await?.ok()?;
        self.running.remove(&work.key);
        Some((work, measurement))
    }
}

async fn measure(term: &LeaderTerm, request: MeasurementRequest) -> MetricMeasurement {
    let context = RequestContext::system("horizontal-pod-autoscaler", term.number);
    let api = &term.context.api;
    let answers = request
        .queries
        .iter()
        .map(|query| panics::catch_async(xebec_apiserver::query_metric(api, &context, query)));
    let panicked =
        || Err("the query panicked: report this defect with the log of the leading master".to_owned());
    let answers = join_all(answers).await.into_iter().map(|answer| answer.unwrap_or_else(panicked)).collect();
    MetricMeasurement { request, answers, taken_at: term.context.clock.now() }
}
