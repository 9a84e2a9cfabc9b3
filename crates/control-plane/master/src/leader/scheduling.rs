//! The scheduler's loop. It feeds changed objects to the cache and the queue, places the pods that are
//! ready, and starts the writes. The next pass does not wait for them.
//!
//! ```text
//! applied state ─► cache ─ events ─► queue ─► pass ─► writes in the background ─► API server
//!                    ▲                          │
//!                    └── assumed decisions ─────┘
//! ```

mod background_writes;
mod decision_writer;
mod event_queue;
mod pod_status;
mod victims;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use xebec_apimachinery::object::Object;
use xebec_apiserver::RequestContext;
use xebec_apiserver::store::decode_entry;
use xebec_scheduler::{SchedulingCache, SchedulingOutcome, SchedulingQueue, schedule_in_order};
use xebec_state::{Key, State};

use self::background_writes::{BackgroundWrites, changed_objects};
use self::decision_writer::{DecisionWriter, WriteReport};
use self::event_queue::EventQueue;
use crate::leader::{LeaderTerm, panics, state_changes};

pub(super) const COMPONENT: &str = "default-scheduler";
/// How often to try every pod and repeat its Event. Events expire, and `describe` shows them.
const EVENT_REPEAT_INTERVAL: Duration = Duration::from_secs(300);
/// The scheduler yields the thread after this many pods, or after this time.
const MAX_PODS_PER_PASS: usize = 256;
const MAX_TIME_PER_PASS: Duration = Duration::from_millis(50);

struct Scheduler {
    term: LeaderTerm,
    state: Arc<State>,
    cache: SchedulingCache,
    queue: SchedulingQueue,
    writes: BackgroundWrites,
    events: EventQueue,
    /// When to repeat the Events next, counted from the start of the term.
    next_repeat: Duration,
    /// Whether the present passes repeat them.
    repeats_events: bool,
}

/// Runs the scheduler until the term ends.
pub(crate) async fn run(term: LeaderTerm) {
    let store = term.context.api.store().clone();
    let mut revisions = term.context.revisions.clone();
    let mut scheduler = Scheduler::new(term);
    loop {
        // The state is read after the reports, so it has every write that they report.
        let reports = scheduler.writes.take_reports();
        revisions.borrow_and_update();
        scheduler.refresh(store.state());
        reports.iter().for_each(|report| scheduler.finish(report));
        scheduler.wake_pods();
        if scheduler.pass() {
            tokio::task::yield_now().await;
            continue;
        }
        let due = scheduler.next_due();
        tokio::select! {
            Some(()) = scheduler.writes.wait_for_report() => {}
            changed = revisions.changed() => if changed.is_err() { return },
            () = tokio::time::sleep_until(due) => {}
        }
    }
}

impl Scheduler {
    fn new(term: LeaderTerm) -> Self {
        Self {
            state: Arc::default(),
            cache: SchedulingCache::default(),
            queue: SchedulingQueue::default(),
            writes: BackgroundWrites::default(),
            events: EventQueue::start(&term),
            next_repeat: EVENT_REPEAT_INTERVAL,
            repeats_events: false,
            term,
        }
    }

    /// Moves to a newer state.
    fn refresh(&mut self, state: Arc<State>) {
        let earlier = std::mem::replace(&mut self.state, state.clone());
        let objects = self.term.objects.clone();
        for resource in SchedulingCache::resources() {
            for change in state_changes::latest_changes(&earlier, &state, resource, &objects) {
                if change.deleted || !self.writes.is_changing(resource, &change.object) {
                    self.apply(resource, &change.object, change.deleted);
                }
            }
        }
    }

    fn apply(&mut self, resource: &str, object: &Object, deleted: bool) {
        panics::contain(COMPONENT, object, || {
            self.cache.apply(resource, object, deleted);
            if resource == "pods" {
                self.queue.apply(object, deleted);
            }
        });
    }

    /// Replaces what the cache has assumed about a decision by what is stored.
    fn finish(&mut self, report: &WriteReport) {
        for key in changed_objects(&report.decision) {
            if let Some(object) = self.state.get(&key).and_then(|entry| self.term.objects.read(entry)) {
                self.apply(&key.resource, &object, false);
            }
        }
        self.queue.finish(&report.decision.pod, report.is_written);
    }

    fn wake_pods(&mut self) {
        self.cache.take_events().iter().for_each(|event| self.queue.wake(event));
        let now = self.term.since.elapsed();
        if now >= self.next_repeat {
            self.next_repeat = now + EVENT_REPEAT_INTERVAL;
            self.repeats_events = true;
            self.queue.wake_all();
        }
    }

    /// Schedules some pods and starts their writes. Returns false if none was ready.
    fn pass(&mut self) -> bool {
        let metrics = &self.term.scheduler_metrics;
        let started_at = Instant::now();
        let now = self.term.since.elapsed();
        let limit = MAX_PODS_PER_PASS.min(self.writes.free_slots());
        self.queue.end_backoffs(now);
        let turns = (0..limit).take_while(|count| *count == 0 || started_at.elapsed() < MAX_TIME_PER_PASS);
        let pods = turns.map_while(|_| self.queue.pop());
        let decisions =
            schedule_in_order(&mut self.cache, pods, &|namespace| budgets(&self.state, namespace));
        let active = self.queue.count_ready() + decisions.len();
        metrics.set_pending(
            active,
            self.queue.count_pending().saturating_sub(active + self.writes.count_pods()),
        );
        if decisions.is_empty() {
            self.repeats_events &= self.queue.count_ready() > 0;
            return false;
        }
        metrics.record_algorithm(started_at.elapsed());
        for decision in &decisions {
            self.queue.record(decision, self.term.since.elapsed());
            if matches!(decision.outcome, SchedulingOutcome::Unschedulable { .. }) {
                metrics.record_attempt("unschedulable", started_at.elapsed());
            }
        }
        let writer = DecisionWriter {
            term: self.term.clone(),
            context: request_context(&self.term),
            state: self.state.clone(),
            events: self.events.sender(),
            started_at,
            repeats_events: self.repeats_events,
            has_joining_node: std::sync::OnceLock::new(),
        };
        self.writes.start(&Arc::new(writer), decisions);
        true
    }

    /// When there is work even if nothing changes.
    fn next_due(&self) -> Instant {
        self.term.since + self.queue.next_due().map_or(self.next_repeat, |due| due.min(self.next_repeat))
    }
}

fn request_context(term: &LeaderTerm) -> RequestContext {
    RequestContext::system("scheduler", term.number)
}

fn read(state: &State, key: &Key) -> Option<Object> {
    state.get(key).and_then(decode_entry)
}

fn budgets(state: &State, namespace: &str) -> Vec<Object> {
    let entries = state.list("policy/poddisruptionbudgets", Some(namespace));
    entries.filter_map(|(_, _, entry)| decode_entry(entry)).collect()
}
