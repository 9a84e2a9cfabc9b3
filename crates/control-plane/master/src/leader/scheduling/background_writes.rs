//! Runs the writes of decisions in tasks. The bindings of a pass share one task and one log entry, unless they
//! pass a webhook. A slow webhook then delays only the pods that it matches.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::task::{JoinError, JoinSet};
use xebec_apimachinery::object::Object;
use xebec_scheduler::{SchedulingDecision, SchedulingOutcome};
use xebec_state::Key;

use super::decision_writer::{DecisionWriter, WriteReport};
use crate::leader::panics;

/// The number of pods whose decisions are written concurrently. Further pods stay in the queue.
const MAX_PODS_IN_FLIGHT: usize = 1024;

/// The writes in progress. Dropping this ends them.
#[derive(Default)]
pub(super) struct BackgroundWrites {
    tasks: JoinSet<Vec<WriteReport>>,
    reports: Vec<WriteReport>,
    pods_in_flight: usize,
    /// The claims, volumes and victims that the tasks change, with the number of tasks for each.
    changing: BTreeMap<Key, usize>,
}

impl BackgroundWrites {
    pub(super) fn count_pods(&self) -> usize {
        self.pods_in_flight
    }

    pub(super) fn free_slots(&self) -> usize {
        MAX_PODS_IN_FLIGHT.saturating_sub(self.pods_in_flight)
    }

    /// Whether the cache assumes a version of this object that is still being written.
    pub(super) fn is_changing(&self, resource: &str, object: &Object) -> bool {
        !self.changing.is_empty()
            && self.changing.contains_key(&Key::new(resource, object.namespace(), object.name()))
    }

    /// Starts the writes of a pass.
    pub(super) fn start(&mut self, writer: &Arc<DecisionWriter>, decisions: Vec<SchedulingDecision>) {
        self.pods_in_flight += decisions.len();
        let has_webhooks = writer.term.context.api.admission_control().has_webhooks("pods", "binding");
        let mut batch = Vec::new();
        for decision in decisions {
            changed_objects(&decision).for_each(|key| *self.changing.entry(key).or_default() += 1);
            if matches!(decision.outcome, SchedulingOutcome::Bind { .. }) && !has_webhooks {
                batch.push(decision);
            } else {
                let writer = writer.clone();
                self.spawn(vec![decision.clone()], async move { Box::pin(writer.write(decision)).await });
            }
        }
        if !batch.is_empty() {
            let writer = writer.clone();
            self.spawn(batch.clone(), async move { Box::pin(writer.bind(batch)).await });
        }
    }

    /// If the writes panic, their pods are tried again.
    fn spawn(
        &mut self,
        decisions: Vec<SchedulingDecision>,
        writes: impl Future<Output = Vec<WriteReport>> + Send + 'static,
    ) {
        let failed = |decision: SchedulingDecision| {
            let namespace = &decision.pod.namespace;
            let name = &decision.pod.name;
            tracing::error!(namespace, name, "the writes for a pod panicked; will retry");
            WriteReport { decision, is_written: false }
        };
        self.tasks.spawn(async move {
            panics::catch_async(writes).await.unwrap_or_else(|| decisions.into_iter().map(failed).collect())
        });
    }

    /// Waits until a task has ended. Returns `None` if there is none.
    pub(super) async fn wait_for_report(&mut self) -> Option<()> {
        let joined = self.tasks.join_next().await?;
        self.collect(joined);
        Some(())
    }

    /// The reports of ended tasks. One is held back while another task changes the same object, since its pod
    /// must not be tried again on what the cache merely assumes.
    pub(super) fn take_reports(&mut self) -> Vec<WriteReport> {
        while let Some(joined) = self.tasks.try_join_next() {
            self.collect(joined);
        }
        let is_settled = |report: &mut WriteReport| {
            !changed_objects(&report.decision).any(|key| self.changing.contains_key(&key))
        };
        let settled: Vec<WriteReport> = self.reports.extract_if(.., is_settled).collect();
        self.pods_in_flight -= settled.len();
        settled
    }

    fn collect(&mut self, joined: Result<Vec<WriteReport>, JoinError>) {
        // A task is cancelled only when the runtime shuts down.
        let reports = joined.unwrap_or_default();
        for key in reports.iter().flat_map(|report| changed_objects(&report.decision)) {
            if let Some(tasks @ 2..) = self.changing.remove(&key) {
                self.changing.insert(key, tasks - 1);
            }
        }
        self.reports.extend(reports);
    }
}

/// The objects other than its pod that a decision writes.
pub(super) fn changed_objects(decision: &SchedulingDecision) -> impl Iterator<Item = Key> {
    let updates = decision.outcome.updates().iter();
    let victims = decision.outcome.victims().iter();
    let updated =
        updates.map(|update| Key::new(update.resource, update.object.namespace(), update.object.name()));
    updated.chain(victims.map(|victim| Key::new("pods", &victim.namespace, &victim.name)))
}
