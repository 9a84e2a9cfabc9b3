//! The plans that are executing, and the limits on them. A namespace gets at most half of the slots and a bounded
//! amount of memory, so the others always find room.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::task::JoinSet;
use xebec_apimachinery::error::ApiError;
use xebec_controllers::MAX_PLAN_BYTES;

use crate::leader::driver::WorkItem;

const MAX_PLANS_PER_NAMESPACE: usize = 32;
const MAX_PLANS: usize = 2 * MAX_PLANS_PER_NAMESPACE;
/// For each call that waits for a slow webhook, one more plan may execute, up to this number.
const MAX_STALLED_PLANS: usize = 1024;
/// The memory of a namespace's plans at which it starts no further one.
const MAX_BYTES_PER_NAMESPACE: usize = 8 * MAX_PLAN_BYTES;

/// The result of a plan: when to reconcile its key again, or why it failed.
pub(super) type PlanOutcome = Result<Option<Duration>, ApiError>;

struct FinishedPlan {
    work: WorkItem,
    bytes: usize,
    outcome: PlanOutcome,
}

/// Dropping this ends the plans.
#[derive(Default)]
pub(super) struct RunningPlans {
    tasks: JoinSet<FinishedPlan>,
    by_namespace: BTreeMap<String, NamespaceLoad>,
    stalled: usize,
}

#[derive(Default)]
struct NamespaceLoad {
    plans: usize,
    bytes: usize,
}

impl RunningPlans {
    pub(super) fn set_stalled_calls(&mut self, calls: usize) {
        self.stalled = calls.min(MAX_STALLED_PLANS);
    }

    pub(super) fn has_room(&self) -> bool {
        self.tasks.len() < MAX_PLANS + self.stalled
    }

    pub(super) fn has_room_for(&self, namespace: &str) -> bool {
        self.by_namespace.get(namespace).is_none_or(|load| {
            load.plans < MAX_PLANS_PER_NAMESPACE + self.stalled && load.bytes < MAX_BYTES_PER_NAMESPACE
        })
    }

    /// Starts a plan of this size. `execution` must not panic.
    pub(super) fn start(
        &mut self,
        work: WorkItem,
        bytes: usize,
        execution: impl Future<Output = PlanOutcome> + Send + 'static,
    ) {
        let load = self.by_namespace.entry(work.key.namespace.clone()).or_default();
        load.plans += 1;
        load.bytes += bytes;
        self.tasks.spawn(async move { FinishedPlan { work, bytes, outcome: execution.await } });
    }

    /// Waits until a plan has ended. `None` if there is none.
    pub(super) async fn next(&mut self) -> Option<(WorkItem, PlanOutcome)> {
        // A task is cancelled only when the runtime shuts down.
        let FinishedPlan { work, bytes, outcome } = self.tasks.join_next().await?.ok()?;
        if let Some((namespace, load)) = self.by_namespace.remove_entry(&work.key.namespace)
            && load.plans > 1
        {
            self.by_namespace
                .insert(namespace, NamespaceLoad { plans: load.plans - 1, bytes: load.bytes - bytes });
        }
        Some((work, outcome))
    }

    pub(super) async fn shutdown(mut self) {
        self.tasks.shutdown().await;
    }
}

#[cfg(test)]
mod tests {
    use xebec_controllers::ObjectKey;

    use super::*;

    #[tokio::test]
    async fn full_namespace_leaves_room_for_others() {
        for (bytes, expected) in [(0, MAX_PLANS_PER_NAMESPACE), (MAX_PLAN_BYTES, 8), (1 << 30, 1)] {
            let mut plans = RunningPlans::default();
            let mut started = 0;
            while plans.has_room_for("busy") {
                let work = WorkItem { controller: started, key: ObjectKey::new("pods", "busy", "a") };
                plans.start(work, bytes, async { Ok(None) });
                started += 1;
            }
            assert_eq!(started, expected);
            assert!(plans.has_room() && plans.has_room_for("other"));
            assert!(plans.next().await.is_some() && plans.has_room_for("busy"));
        }
    }
}
