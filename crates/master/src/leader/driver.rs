//! Runs the controllers: changes become keys, keys become plans, plans become writes. One task
//! reconciles, on a view that contains every earlier write. Plans for different keys execute
//! concurrently.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;
use xebec_api::error::{ApiError, Reason};
use xebec_api::fencing::renews_lease;
use xebec_api::object::Object;
use xebec_api::pod::condition;
use xebec_controllers::{ClusterView as _, Controller, MetricMeasurement, ObjectKey, Plan};

use crate::leader::LeaderTerm;
use crate::leader::execute::execute;
use crate::leader::metric_fetches::MetricFetches;
use crate::leader::object_index::ObjectIndex;
use crate::leader::queue_metrics::QueueRecorder;
use crate::leader::state_changes::{self, StateChanges};
use crate::leader::view::StateView;
use crate::leader::work_queue::{WorkOutcome, WorkQueue};

/// The number of plans that execute concurrently.
const MAX_CONCURRENT_PLANS: usize = 32;
/// The number of further plans that execute in place of those that wait for a slow webhook.
const MAX_STALLED_PLANS: usize = 1024;
/// The number of keys to reconcile before yielding the thread.
const MAX_ITEMS_PER_TURN: usize = 64;
/// The number of objects that a reconcile may read without a rest, and again for each of its writes.
const FREE_READS: usize = 200;
/// The rest for each further object: about ten times as long as decoding it takes.
const REST_PER_READ: Duration = Duration::from_micros(250);
const MAX_REST: Duration = Duration::from_secs(10);

/// A controller's index, and one of its keys.
pub(super) type WorkItem = (usize, ObjectKey);

/// The result of a plan: when to reconcile its key again, or why it failed.
type PlanOutcome = Result<Option<Duration>, ApiError>;

struct ControllerDriver {
    controllers: Vec<Box<dyn Controller>>,
    view: StateView,
    queue: WorkQueue<WorkItem, QueueRecorder>,
    plans: JoinSet<(WorkItem, PlanOutcome)>,
    fetches: MetricFetches,
}

/// Runs the controllers until the term ends. Plans in progress are dropped then.
pub(crate) async fn run(term: LeaderTerm, controllers: Vec<Box<dyn Controller>>) {
    let cancellation = term.cancellation.clone();
    let returned_nodes = term.context.returned_nodes.clone();
    let store = term.context.api.store().clone();
    let mut revisions = store.revisions();
    let mut stalled_calls = term.context.api.stalled_webhook_calls();
    let state = store.state();
    let queue =
        WorkQueue::new(term.queue_metrics.recorder(controllers.iter().map(|controller| controller.name())));
    let view = StateView {
        controller_index: 0,
        refusals: BTreeMap::new(),
        autoscalers: BTreeMap::new(),
        index: ObjectIndex::from_state(&state),
        kinds: term.context.api.kinds(&state),
        state,
        earlier: None,
        reads: Cell::default(),
        term,
    };
    let mut driver =
        ControllerDriver { controllers, view, queue, plans: JoinSet::new(), fetches: MetricFetches::new() };
    driver.add_all();
    loop {
        revisions.borrow_and_update();
        driver.refresh();
        let max_plans = MAX_CONCURRENT_PLANS + MAX_STALLED_PLANS.min(*stalled_calls.borrow_and_update());
        let has_more = driver.reconcile_ready(Instant::now(), max_plans);
        // While all slots are taken, a key that is due has to wait for one.
        let due = driver.queue.next_due().filter(|_| driver.plans.len() < max_plans);
        let due = due.unwrap_or_else(|| Instant::now() + Duration::from_secs(60));
        tokio::select! {
            biased;
            () = cancellation.cancelled() => break,
            () = tokio::task::yield_now(), if has_more => {}
            Some(joined) = driver.plans.join_next(), if !driver.plans.is_empty() => driver.finish(joined),
            Some((work, measurement)) = driver.fetches.next() => driver.keep_measurement(work, measurement),
            changed = revisions.changed() => if changed.is_err() { break },
            Ok(()) = stalled_calls.changed() => {}
            names = returned_nodes.take() => names.iter().for_each(|name| driver.add_returned_node(name)),
            () = tokio::time::sleep_until(due) => {}
        }
    }
    driver.plans.shutdown().await;
}

impl ControllerDriver {
    fn add_all(&mut self) {
        for (index, controller) in self.controllers.iter().enumerate() {
            for key in controller.initial_keys(&self.view) {
                self.queue.add((index, key));
            }
        }
    }

    /// Queues the keys of a node whose heartbeats have resumed. For a node that is not marked as lost nothing has
    /// changed, and after a stall of this master that is every node.
    fn add_returned_node(&mut self, name: &str) {
        let is_ready =
            |node: &Object| condition(node, "Ready").is_some_and(|ready| ready["status"] == "True");
        if let Some(node) =
            self.view.get("nodes", "", name).filter(|node| !is_ready(node) || !renews_lease(node))
        {
            self.add("nodes", &node);
        }
    }

    fn add(&mut self, resource: &str, object: &Object) {
        for (index, controller) in self.controllers.iter().enumerate() {
            for key in controller.keys(&self.view, resource, object) {
                self.queue.add((index, key));
            }
        }
    }

    /// Moves to the newest state, and queues the keys of all changes.
    fn refresh(&mut self) {
        let state = self.view.term.context.api.store().state();
        let last_revision = self.view.state.revision();
        if state.revision() == last_revision {
            return;
        }
        self.view.kinds = self.view.term.context.api.kinds(&state);
        match state_changes::changes_since(&self.view.state, &state, &self.view.term.objects) {
            StateChanges::Changes(changes) => {
                for change in &changes {
                    self.view.index.apply_change(change);
                }
                self.view.earlier = Some(std::mem::replace(&mut self.view.state, state));
                for change in &changes {
                    self.add(&change.resource, &change.object);
                }
                self.view.earlier = None;
            }
            StateChanges::Resync => {
                self.view.index = ObjectIndex::from_state(&state);
                self.view.state = state;
                self.add_all();
            }
        }
    }

    /// Reconciles ready keys, up to the limit per turn. Returns true if there may be more.
    fn reconcile_ready(&mut self, now: Instant, max_plans: usize) -> bool {
        for _ in 0..MAX_ITEMS_PER_TURN {
            if self.plans.len() >= max_plans {
                return false;
            }
            let Some(work) = self.queue.pop(now) else { return false };
            self.view.controller_index = work.0;
            self.view.reads.set(0);
            let controller = &self.controllers[work.0];
            let Some(mut plan) = self.reconcile(controller.as_ref(), &work.1) else {
                self.queue.finish(work, WorkOutcome::Failed, now);
                continue;
            };
            if let Some(rest) = rest_after(self.view.reads.get(), plan.actions.len()) {
                self.queue.rest(work.clone(), now + rest);
            }
            if let Some(task) = plan.autoscaler_task.take() {
                self.fetches.perform(&self.view.term, &work, task, &mut self.view.autoscalers);
            }
            if plan.actions.is_empty() {
                self.view.refusals.remove(&work);
                self.queue.finish(work, WorkOutcome::Done(plan.requeue_after), now);
            } else {
                self.spawn_plan(work, controller.name(), plan);
            }
        }
        true
    }

    /// Runs a controller on a key. Returns `None` if it panicked: a defect in one controller must
    /// not stop the others.
    fn reconcile(&self, controller: &dyn Controller, key: &ObjectKey) -> Option<Plan> {
        let now = self.view.term.context.clock.now();
        let plan = catch_unwind(AssertUnwindSafe(|| controller.reconcile(&self.view, key, now)));
        if plan.is_err() {
            let (resource, namespace, name) = (&key.resource, &key.namespace, &key.name);
            let controller = controller.name();
            tracing::error!(controller, resource, namespace, name, "controller panicked; will retry");
        }
        plan.ok()
    }

    fn spawn_plan(&mut self, work: WorkItem, controller: &'static str, plan: Plan) {
        let term = self.view.term.clone();
        self.plans.spawn(async move {
            let requeue_after = plan.requeue_after;
            let outcome = execute(&term, controller, plan.actions).await.map(|()| requeue_after);
            if let Err(error) = &outcome {
                log_plan_error(controller, &work.1, error);
            }
            (work, outcome)
        });
    }

    fn keep_measurement(&mut self, work: WorkItem, measurement: MetricMeasurement) {
        self.view.autoscalers.entry(work.1.clone()).or_default().measurement = Some(measurement);
        self.queue.add(work);
    }

    fn finish(&mut self, joined: Result<(WorkItem, PlanOutcome), tokio::task::JoinError>) {
        match joined {
            Ok((work, Ok(requeue_after))) => {
                self.view.refusals.remove(&work);
                self.queue.finish(work, WorkOutcome::Done(requeue_after), Instant::now());
            }
            Ok((work, Err(error))) => {
                if is_refusal(&error) {
                    self.view.refusals.insert(work.clone(), error.message);
                }
                self.queue.finish(work, WorkOutcome::Failed, Instant::now());
            }
            // The key would stay marked as running forever. End this term's loops instead, so
            // that they restart.
            Err(error) => std::panic::resume_unwind(error.into_panic()),
        }
    }
}

/// How long a key rests after a reconcile that read much and wrote little. All changes in that time cost one
/// more reconcile, so the key of a large set takes a bounded share of the leader's time.
fn rest_after(reads: usize, writes: usize) -> Option<Duration> {
    let excess = reads.checked_sub(FREE_READS.saturating_mul(writes + 1))?;
    Some(REST_PER_READ.saturating_mul(u32::try_from(excess).unwrap_or(u32::MAX)).min(MAX_REST))
}

/// Whether the plan was refused and cannot succeed before someone changes an object. Controllers
/// report such refusals. A webhook that cannot be called refuses with `InternalError`.
pub(super) fn is_refusal(error: &ApiError) -> bool {
    matches!(error.reason, Reason::Forbidden | Reason::Invalid | Reason::BadRequest | Reason::InternalError)
}

/// Logs a failed plan. Races with other writers or with the deletion of a namespace appear only at debug level.
fn log_plan_error(controller: &str, key: &ObjectKey, error: &ApiError) {
    let (resource, namespace, name) = (&key.resource, &key.namespace, &key.name);
    let is_normal =
        matches!(error.reason, Reason::Conflict | Reason::AlreadyExists | Reason::ServiceUnavailable)
            || error.causes.iter().any(|cause| cause.reason == "NamespaceTerminating");
    if is_normal {
        tracing::debug!(controller, resource, namespace, name, "plan failed; will retry: {error}");
    } else {
        tracing::warn!(controller, resource, namespace, name, "plan failed; will retry: {error}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reads_without_writes_cause_a_rest() {
        assert_eq!(rest_after(150, 0), None);
        assert_eq!(rest_after(2200, 0), Some(Duration::from_millis(500)));
        assert_eq!(rest_after(30_000, 500), None);
        assert_eq!(rest_after(1_000_000, 1), Some(MAX_REST));
    }
}
