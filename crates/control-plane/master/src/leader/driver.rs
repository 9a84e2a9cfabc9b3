//! Runs the controllers: changes become keys, keys become plans, plans become writes. One task
//! reconciles, on a view that contains every earlier write. Plans for different keys execute
//! concurrently. Namespaces share the time and the slots, and a panic costs only its key.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use tracing::{Instrument as _, Span};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::json_size::object_tree_bytes;
use xebec_apimachinery::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_controllers::message::shorten;
use xebec_controllers::{
    Action, ClusterView as _, Controller, EventRecord, EventType, MetricMeasurement, ObjectKey, Plan,
    is_node_ready,
};
use xebec_host::wakeups::next_tick_at;
use xebec_model::fencing::renews_lease;

use crate::leader::execute::execute;
use crate::leader::metric_fetches::MetricFetches;
use crate::leader::object_index::ObjectIndex;
use crate::leader::queue_metrics::QueueRecorder;
use crate::leader::running_plans::{PlanOutcome, RunningPlans};
use crate::leader::state_changes;
use crate::leader::view::StateView;
use crate::leader::work_queue::{NamespacedKey, WorkOutcome, WorkQueue};
use crate::leader::{LeaderTerm, panics};

/// The driver yields the thread after this many keys, or after this time.
const MAX_ITEMS_PER_TURN: usize = 64;
const MAX_TIME_PER_TURN: Duration = Duration::from_millis(10);
/// A reconcile may read this many objects, and as many more for each of its writes. If it reads more, its key
/// rests: it waits before it is reconciled again.
const FREE_READS: usize = 200;
/// How long the key rests for each further object. This is about ten times as long as decoding a pod takes.
const REST_PER_READ: Duration = Duration::from_micros(500);
const MAX_REST: Duration = Duration::from_secs(10);
/// How often to look for masters that have become unavailable or have returned. No object tells of that.
const MASTER_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A controller's index, and one of its keys.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WorkItem {
    pub(super) controller: usize,
    pub(super) key: ObjectKey,
}

impl NamespacedKey for WorkItem {
    fn namespace(&self) -> &str {
        &self.key.namespace
    }
}

struct ControllerDriver {
    controllers: Vec<Box<dyn Controller>>,
    view: StateView,
    queue: WorkQueue<WorkItem, QueueRecorder>,
    plans: RunningPlans,
    fetches: MetricFetches,
}

/// Runs the controllers until the term ends. Plans in progress are dropped then.
pub(crate) async fn run(term: LeaderTerm, controllers: Vec<Box<dyn Controller>>) {
    let cancellation = term.cancellation.clone();
    let returned_nodes = term.context.returned_nodes.clone();
    let store = term.context.api.store().clone();
    let mut revisions = term.context.revisions.clone();
    let mut stalled_calls = term.context.api.admission_control().stalled_webhook_calls();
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
    let mut driver = ControllerDriver {
        controllers,
        view,
        queue,
        plans: RunningPlans::default(),
        fetches: MetricFetches::new(),
    };
    driver.add_all();
    let mut unavailable_masters = driver.view.unavailable_masters();
    let mut master_checks =
        tokio::time::interval_at(next_tick_at(MASTER_CHECK_INTERVAL), MASTER_CHECK_INTERVAL);
    master_checks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
    loop {
        revisions.borrow_and_update();
        driver.refresh();
        driver.plans.set_stalled_calls(*stalled_calls.borrow_and_update());
        let has_more = driver.reconcile_ready(Instant::now());
        // While all slots are taken, a key that is due has to wait for one.
        let due = if driver.plans.has_room() { driver.queue.next_due() } else { None };
        let due = due.unwrap_or_else(|| Instant::now() + Duration::from_secs(60));
        if has_more {
            tokio::task::yield_now().await;
        }
        tokio::select! {
            biased;
            () = cancellation.cancelled() => break,
            _ = master_checks.tick() => driver.follow_masters(&mut unavailable_masters),
            Some((work, outcome)) = driver.plans.next() => driver.finish(work, outcome),
            Some((work, measurement)) = driver.fetches.next() => driver.keep_measurement(work, measurement),
            changed = revisions.changed() => if changed.is_err() { break },
            Ok(()) = stalled_calls.changed() => {}
            names = returned_nodes.take() => names.iter().for_each(|name| driver.add_returned_node(name)),
            () = std::future::ready(()), if has_more => {}
            () = tokio::time::sleep_until(due) => {}
        }
    }
    driver.plans.shutdown().await;
}

impl ControllerDriver {
    fn add_all(&mut self) {
        for (index, controller) in self.controllers.iter().enumerate() {
            let keys = panics::catch(|| controller.initial_keys(&self.view));
            for key in keys.unwrap_or_else(|| self.keys_of_each_object(controller.as_ref())) {
                self.queue.add(WorkItem { controller: index, key });
            }
        }
    }

    /// The initial keys of a controller that panics on some object.
    fn keys_of_each_object(&self, controller: &dyn Controller) -> Vec<ObjectKey> {
        let mut keys = Vec::new();
        for resource in state_changes::resources(&self.view.state) {
            for object in self.view.scan(resource, None) {
                keys.extend(self.keys(controller, resource, &object));
            }
        }
        keys
    }

    fn keys(&self, controller: &dyn Controller, resource: &str, object: &Object) -> Vec<ObjectKey> {
        panics::contain(controller.name(), object, || controller.keys(&self.view, resource, object))
            .unwrap_or_default()
    }

    /// Queues the keys of a node whose heartbeats have resumed. For a node that is not marked as lost nothing has
    /// changed, and after a stall of this master that is every node.
    fn add_returned_node(&mut self, name: &str) {
        if let Some(node) =
            self.view.get("nodes", "", name).filter(|node| !is_node_ready(node) || !renews_lease(node))
        {
            self.add("nodes", &node);
        }
    }

    /// Queues the keys of the Service `kubernetes` if other masters than the `known` ones are unavailable.
    fn follow_masters(&mut self, known: &mut Vec<String>) {
        let unavailable = self.view.unavailable_masters();
        if unavailable != *known
            && let Some(service) = self.view.get("services", "default", "kubernetes")
        {
            tracing::debug!(?unavailable, "updating the endpoints of the Service kubernetes");
            *known = unavailable;
            self.add("services", &service);
        }
    }

    fn add(&mut self, resource: &str, object: &Object) {
        self.view.reads.set(0);
        for (index, controller) in self.controllers.iter().enumerate() {
            for key in self.keys(controller.as_ref(), resource, object) {
                self.queue.add(WorkItem { controller: index, key });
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
        let earlier = std::mem::replace(&mut self.view.state, state.clone());
        let objects = self.view.term.objects.clone();
        let read_changes = || state_changes::changes_since(&earlier, &state, &objects);
        let Some(changes) = read_changes() else {
            self.view.index = ObjectIndex::from_state(&state);
            return self.add_all();
        };
        let max_held_bytes = self.view.term.context.max_held_bytes;
        let mut held = Vec::new();
        let mut bytes = 0;
        for change in changes {
            self.view.index.apply_change(&change);
            bytes += object_tree_bytes(&change.object);
            if bytes <= max_held_bytes { held.push(change) } else { held.clear() }
        }
        let decoded_again = if bytes > max_held_bytes { read_changes() } else { None };
        self.view.earlier = Some(earlier.clone());
        for change in held.into_iter().chain(decoded_again.into_iter().flatten()) {
            self.add(&change.resource, &change.object);
        }
        self.view.earlier = None;
    }

    /// Reconciles ready keys, up to the limits per turn. Returns true if there may be more.
    fn reconcile_ready(&mut self, now: Instant) -> bool {
        let mut used = Duration::ZERO;
        for _ in 0..MAX_ITEMS_PER_TURN {
            if !self.plans.has_room() {
                return false;
            }
            let Some(work) = self.queue.pop_where(now, |namespace| self.plans.has_room_for(namespace)) else {
                return false;
            };
            used += self.reconcile(work, now);
            if used >= MAX_TIME_PER_TURN {
                break;
            }
        }
        true
    }

    /// Runs a controller on a key, and starts its plan. Returns the time that this took.
    fn reconcile(&mut self, work: WorkItem, now: Instant) -> Duration {
        self.view.controller_index = work.controller;
        self.view.reads.set(0);
        let controller = &self.controllers[work.controller];
        let started_at = Instant::now();
        let name = controller.name();
        let time_of_day = self.view.term.context.clock.now();
        let plan = panics::catch(|| controller.reconcile(&self.view, &work.key, time_of_day));
        let used = started_at.elapsed();
        self.queue.charge(&work, used);
        match plan {
            Some(plan) => self.follow_plan(work, name, plan, now),
            None => {
                let term = self.view.term.clone();
                let key = work.key.clone();
                let span = reconcile_span(name, &key);
                self.plans.start(
                    work,
                    0,
                    async move { Err(report_panic(&term, name, &key).await) }.instrument(span),
                );
            }
        }
        used
    }

    fn follow_plan(&mut self, work: WorkItem, controller: &'static str, mut plan: Plan, now: Instant) {
        if let Some(rest) = rest_after(self.view.reads.get(), plan.actions.len()) {
            self.queue.rest(work.clone(), now + rest);
        }
        if let Some(task) = plan.autoscaler_task.take() {
            self.fetches.perform(&self.view.term, &work, task, &mut self.view.autoscalers);
        }
        if plan.actions.is_empty() {
            self.view.refusals.remove(&work);
            return self.queue.finish(work, WorkOutcome::Done(plan.requeue_after), now);
        }
        let term = self.view.term.clone();
        let key = work.key.clone();
        let span = reconcile_span(controller, &key);
        self.plans.start(work, plan.size_bytes(), execute_plan(term, controller, key, plan).instrument(span));
    }

    fn keep_measurement(&mut self, work: WorkItem, measurement: MetricMeasurement) {
        self.view.autoscalers.entry(work.key.clone()).or_default().measurement = Some(measurement);
        self.queue.add(work);
    }

    fn finish(&mut self, work: WorkItem, outcome: PlanOutcome) {
        match outcome {
            Ok(requeue_after) => {
                self.view.refusals.remove(&work);
                self.queue.finish(work, WorkOutcome::Done(requeue_after), Instant::now());
            }
            Err(error) => {
                if is_refusal(&error) {
                    self.view.refusals.insert(work.clone(), error.message);
                }
                self.queue.finish(work, WorkOutcome::Failed, Instant::now());
            }
        }
    }
}

/// Names the object in every log line of its plan. The pure part of a reconcile logs nothing, so a reconcile
/// without actions pays for no span.
fn reconcile_span(controller: &str, ObjectKey { resource, namespace, name }: &ObjectKey) -> Span {
    tracing::warn_span!("reconcile", controller, resource, namespace, name)
}

async fn execute_plan(term: LeaderTerm, controller: &'static str, key: ObjectKey, plan: Plan) -> PlanOutcome {
    match panics::catch_async(Box::pin(execute(&term, controller, plan.actions))).await {
        Some(Ok(())) => Ok(plan.requeue_after),
        Some(Err(mut error)) => {
            error.message = shorten(&error.message);
            log_plan_error(&error);
            Err(error)
        }
        None => Err(report_panic(&term, controller, &key).await),
    }
}

/// Tells the log and the users of the key's object.
async fn report_panic(term: &LeaderTerm, controller: &'static str, key: &ObjectKey) -> ApiError {
    let ObjectKey { resource, namespace, name } = key;
    tracing::error!("controller panicked; will retry");
    let message = format!(
        "the {controller} controller panicked on this object: report this defect with the log of the leading master"
    );
    // The key of a DaemonSet on one node is `SET/NODE`.
    let object_key = xebec_state::Key::new(resource, namespace, name.split('/').next().unwrap_or_default());
    if let Some(object) = term.context.api.state().get(&object_key).and_then(decode_entry) {
        let event =
            EventRecord::new(&object, controller, EventType::Warning, "ControllerPanicked", message.clone());
        panics::catch_async(Box::pin(execute(term, controller, vec![Action::Record(event)]))).await;
    }
    ApiError::new(Reason::ServiceUnavailable, message)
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
fn log_plan_error(error: &ApiError) {
    let is_normal =
        matches!(error.reason, Reason::Conflict | Reason::AlreadyExists | Reason::ServiceUnavailable)
            || error.causes.iter().any(|cause| cause.reason == "NamespaceTerminating");
    if is_normal {
        tracing::debug!("plan failed; will retry: {error}");
    } else {
        tracing::warn!("plan failed; will retry: {error}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reads_without_writes_cause_a_rest() {
        assert_eq!(rest_after(150, 0), None);
        assert_eq!(rest_after(2200, 0), Some(Duration::from_secs(1)));
        assert_eq!(rest_after(30_000, 500), None);
        assert_eq!(rest_after(1_000_000, 1), Some(MAX_REST));
    }
}
