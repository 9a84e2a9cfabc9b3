//! Writes the decision for each pod in a task of its own, for clusters in which these writes pass
//! webhooks. A slow webhook then delays only the pods that it matches.
//!
//! Until its task ends, a pod takes part in no pass and keeps its place on the chosen node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::task::JoinSet;
use tokio::time::Instant;
use xebec_api::object::Object;
use xebec_scheduler::{NodeInfo, PodInfo, SchedulingDecision, SchedulingOutcome};
use xebec_state::Key;

use super::{DecisionWriter, PassOutcome, WRITE_RETRY_DELAY, has_victims, is_reported};

/// The number of concurrent tasks. Further pods wait for the pass that follows the end of one.
const MAX_TASKS: usize = 1024;

/// The writes in progress. Dropping this ends them.
#[derive(Default)]
pub(super) struct BackgroundWrites {
    tasks: JoinSet<Key>,
    /// The pods of the tasks, with the node that each is being bound to or nominated for.
    pods: BTreeMap<Key, Option<(String, Arc<PodInfo>)>>,
}

impl BackgroundWrites {
    pub(super) fn contains(&self, pod: &Key) -> bool {
        self.pods.contains_key(pod)
    }

    /// Adds the pods whose binding is not written yet to their nodes, which are ordered by name.
    pub(super) fn reserve(&self, nodes: &mut [NodeInfo], pending: &BTreeSet<Key>) {
        let unbound = self.pods.iter().filter(|(key, _)| pending.contains(key));
        for (name, pod) in unbound.filter_map(|(_, reservation)| reservation.as_ref()) {
            if let Ok(index) = nodes.binary_search_by(|node| node.name.cmp(name)) {
                nodes[index].add(pod);
            }
        }
    }

    /// Starts the writes of a pass.
    pub(super) fn start(
        &mut self,
        writer: &DecisionWriter,
        pods: Vec<Object>,
        decisions: Vec<SchedulingDecision>,
        started_at: Instant,
    ) {
        let mut pods: BTreeMap<String, Object> =
            pods.into_iter().map(|pod| (pod.uid().to_owned(), pod)).collect();
        for decision in decisions {
            if let Some(pod) = pods.remove(&decision.uid).filter(|_| self.tasks.len() < MAX_TASKS) {
                self.spawn(writer, pod, decision, started_at);
            }
        }
    }

    fn spawn(
        &mut self,
        writer: &DecisionWriter,
        pod: Object,
        decision: SchedulingDecision,
        started_at: Instant,
    ) {
        let reservation = match &decision.outcome {
            SchedulingOutcome::Bind { node } => Some((node.clone(), Arc::new(PodInfo::from_object(&pod)))),
            SchedulingOutcome::Unschedulable { message, nomination }
                if writer.repeat_events
                    || has_victims(&decision)
                    || !is_reported(&pod, message, nomination.as_ref()) =>
            {
                let placeholder = || Arc::new(PodInfo::from_object(&pod).into_placeholder());
                nomination.as_ref().map(|nomination| (nomination.node.clone(), placeholder()))
            }
            SchedulingOutcome::Unschedulable { .. } => return,
        };
        let (key, writer) = (Key::new("pods", pod.namespace(), pod.name()), writer.clone());
        self.pods.insert(key.clone(), reservation);
        self.tasks.spawn(async move {
            if Box::pin(writer.write(&[pod], &[decision], started_at)).await != PassOutcome::AllBound {
                // A webhook that has refused the write would refuse it again in the next pass.
                tokio::time::sleep(WRITE_RETRY_DELAY).await;
            }
            key
        });
    }

    /// Waits until at least one task has ended. Returns `None` if there is none.
    pub(super) async fn finish_next(&mut self) -> Option<()> {
        let mut next = Some(self.tasks.join_next().await?);
        while let Some(joined) = next {
            // After a panic the pod would never be scheduled again. Restart the leader's loops instead.
            self.pods.remove(&joined.expect("the writes of a pod do not panic"));
            next = self.tasks.try_join_next();
        }
        Some(())
    }
}
