//! The scheduler's loop. One pass places all pending pods on one state, and writes their bindings in
//! one log entry. The next pass runs when pods, nodes or namespaces change.

mod background_writes;
mod victims;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use serde_json::{Value, json};
use tokio::time::Instant;
use xebec_api::error::{ApiError, Reason};
use xebec_api::object::Object;
use xebec_api::time::rfc3339;
use xebec_apiserver::{Binding, RequestContext, Target};
use xebec_controllers::{EventRecord, EventType, InvolvedObject};
use xebec_kinds::resource_table;
use xebec_scheduler::{
    NamespaceLabels, Nomination, PodInfo, SchedulingDecision, SchedulingOutcome, is_pending, schedule,
};
use xebec_state::{Key, State};

use self::background_writes::BackgroundWrites;
use crate::leader::LeaderTerm;
use crate::leader::driver::is_refusal;
use crate::leader::events;
use crate::leader::node_occupancy::NodeOccupancy;
use crate::leader::state_changes::{self, StateChanges};

pub(super) const COMPONENT: &str = "default-scheduler";
const NOMINATED_NODE: &[&str] = &["status", "nominatedNodeName"];
/// The minimum delay before unschedulable pods are tried again.
const UNSCHEDULABLE_RETRY_DELAY: Duration = Duration::from_millis(100);
/// The additional delay after a failed write, if nothing changes earlier.
const WRITE_RETRY_DELAY: Duration = Duration::from_secs(1);
/// How often to repeat the Event of an unschedulable pod. Events expire, and `describe` shows them.
const EVENT_REPEAT_INTERVAL: Duration = Duration::from_secs(300);
/// The number of Events that are written concurrently.
const MAX_CONCURRENT_EVENTS: usize = 32;

struct Scheduler {
    writer: DecisionWriter,
    background: BackgroundWrites,
    state: Arc<State>,
    /// The keys of the pods without a node.
    pending: BTreeSet<Key>,
    /// The nodes, with the pods that are bound to them.
    occupancy: NodeOccupancy,
    namespaces: NamespaceLabels,
}

/// Writes the results of a pass: bindings, conditions and Events.
#[derive(Clone)]
struct DecisionWriter {
    term: LeaderTerm,
    context: RequestContext,
    /// Whether this pass repeats the Events of unschedulable pods.
    repeat_events: bool,
}

/// Runs the scheduler until the term ends.
pub(crate) async fn run(term: LeaderTerm) {
    let cancellation = term.cancellation.clone();
    cancellation.run_until_cancelled(Box::pin(run_until_stopped(term))).await;
}

async fn run_until_stopped(term: LeaderTerm) {
    let store = term.context.api.store().clone();
    let mut revisions = store.revisions();
    let state = store.state();
    let context = RequestContext::system("scheduler", term.number);
    let (pending, occupancy, namespaces) =
        (pending(&state), NodeOccupancy::from_state(&state), namespaces(&state));
    let writer = DecisionWriter { term, context, repeat_events: false };
    let mut scheduler =
        Scheduler { writer, background: BackgroundWrites::default(), state, pending, occupancy, namespaces };
    let mut needs_pass = true;
    let mut last_repeat = Instant::now();
    loop {
        let mut pass = PassOutcome::AllBound;
        if needs_pass {
            scheduler.writer.term.scheduler_metrics.set_pending(scheduler.pending.len(), 0);
        }
        if needs_pass && !scheduler.pending.is_empty() {
            pass = scheduler.pass().await;
        }
        if pass != PassOutcome::AllBound {
            tokio::time::sleep(UNSCHEDULABLE_RETRY_DELAY).await;
        }
        let failed = pass == PassOutcome::Failed;
        let wait = match (failed, scheduler.pending.is_empty()) {
            (true, _) => WRITE_RETRY_DELAY,
            (false, true) => Duration::MAX,
            (false, false) => EVENT_REPEAT_INTERVAL.saturating_sub(last_repeat.elapsed()),
        };
        let has_finished_writes = tokio::select! {
            biased;
            Some(()) = scheduler.background.finish_next() => true,
            changed = tokio::time::timeout(wait, revisions.changed()) => match changed {
                Ok(Err(_)) => return,
                _ => false,
            },
        };
        revisions.borrow_and_update();
        let repeat_events = last_repeat.elapsed() >= EVENT_REPEAT_INTERVAL;
        scheduler.writer.repeat_events = repeat_events;
        if repeat_events {
            last_repeat = Instant::now();
        }
        needs_pass = scheduler.refresh(store.state()) || failed || repeat_events || has_finished_writes;
    }
}

/// The result of a scheduling pass.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PassOutcome {
    /// Every pod has a node.
    AllBound,
    /// Some pods fit on no node, and their status says why.
    SomeUnschedulable,
    /// A write failed.
    Failed,
}

impl Scheduler {
    /// Moves to a newer state. Returns true if pods, nodes or namespaces changed.
    fn refresh(&mut self, state: Arc<State>) -> bool {
        let last_revision = self.state.revision();
        let is_new = |resource: &&str| state.changed_at(resource) > last_revision;
        let changed = ["pods", "nodes", "namespaces"].iter().any(is_new);
        if is_new(&"namespaces") {
            self.namespaces = namespaces(&state);
        }
        if changed {
            match state_changes::changes_since(&state, last_revision) {
                StateChanges::Resync => {
                    self.pending = pending(&state);
                    self.occupancy = NodeOccupancy::from_state(&state);
                }
                StateChanges::Changes(changes) => {
                    changes.iter().for_each(|change| self.occupancy.apply_change(change));
                    for change in changes.iter().filter(|change| &*change.resource == "pods") {
                        let key = Key::new("pods", change.object.namespace(), change.object.name());
                        if !change.deleted && is_pending(&change.object) {
                            self.pending.insert(key);
                        } else {
                            self.pending.remove(&key);
                        }
                    }
                }
            }
        }
        self.state = state;
        changed
    }

    /// Schedules all pending pods, and writes the results.
    async fn pass(&mut self) -> PassOutcome {
        let (metrics, started_at) = (&self.writer.term.scheduler_metrics, Instant::now());
        let pods: Vec<Object> = self
            .pending
            .iter()
            .filter(|key| !self.background.contains(key))
            .filter_map(|key| self.state.get(key).and_then(state_changes::object_from_entry))
            .collect();
        let infos: Vec<Arc<PodInfo>> = pods.iter().map(|pod| Arc::new(PodInfo::from_object(pod))).collect();
        let mut nodes = self.occupancy.nodes();
        self.background.reserve(&mut nodes, &self.pending);
        let decisions =
            schedule(&nodes, &infos, &self.namespaces, &|namespace| budgets(&self.state, namespace));
        metrics.record_algorithm(started_at.elapsed());
        let unschedulable = decisions
            .iter()
            .filter(|decision| matches!(decision.outcome, SchedulingOutcome::Unschedulable { .. }))
            .count();
        metrics.set_pending(0, unschedulable);
        (0..unschedulable).for_each(|_| metrics.record_attempt("unschedulable", started_at.elapsed()));
        if self.writer.passes_webhooks(&decisions) {
            self.background.start(&self.writer, pods, decisions, started_at);
            if unschedulable == 0 { PassOutcome::AllBound } else { PassOutcome::SomeUnschedulable }
        } else {
            self.writer.write(&pods, &decisions, started_at).await
        }
    }
}

impl DecisionWriter {
    fn passes_webhooks(&self, decisions: &[SchedulingDecision]) -> bool {
        let written = [("pods", "binding"), ("pods", "status"), ("events", "")];
        written.iter().any(|(plural, subresource)| self.term.context.api.has_webhooks(plural, subresource))
            || decisions.iter().any(has_victims) && self.term.context.api.has_webhooks("pods", "")
    }

    async fn write(
        &self,
        pods: &[Object],
        decisions: &[SchedulingDecision],
        started_at: Instant,
    ) -> PassOutcome {
        let bound = self.bind(pods, decisions, started_at).await;
        let unschedulable: Vec<_> = decisions
            .iter()
            .filter_map(|decision| match &decision.outcome {
                SchedulingOutcome::Unschedulable { message, nomination } => {
                    Some((find_pod(pods, decision)?, message.as_str(), nomination.as_ref()))
                }
                SchedulingOutcome::Bind { .. } => None,
            })
            .collect();
        let mut reported = true;
        for chunk in unschedulable.chunks(MAX_CONCURRENT_EVENTS) {
            let reports = join_all(
                chunk
                    .iter()
                    .map(|(pod, message, nomination)| self.write_unschedulable(pod, message, *nomination)),
            )
            .await;
            reported &= reports.into_iter().all(|is_written| is_written);
        }
        match (bound && reported, unschedulable.is_empty()) {
            (false, _) => PassOutcome::Failed,
            (true, true) => PassOutcome::AllBound,
            (true, false) => PassOutcome::SomeUnschedulable,
        }
    }

    async fn bind(&self, pods: &[Object], decisions: &[SchedulingDecision], started_at: Instant) -> bool {
        let bindings: Vec<Binding> = decisions.iter().filter_map(binding).collect();
        if bindings.is_empty() {
            return true;
        }
        let outcomes = self.term.context.api.bind_many(&self.context, &bindings).await;
        let mut events = Vec::new();
        for (binding, outcome) in bindings.iter().zip(&outcomes) {
            let Binding { namespace, name, node, .. } = binding;
            let result = if outcome.is_ok() { "scheduled" } else { "error" };
            self.term.scheduler_metrics.record_attempt(result, started_at.elapsed());
            let pod = pods.iter().find(|pod| pod.uid() == binding.uid);
            match outcome {
                Ok(()) => {
                    let message = format!("Successfully assigned {namespace}/{name} to {node}");
                    events.extend(pod.map(|pod| event(pod, EventType::Normal, "Scheduled", message)));
                }
                Err(error) if is_refusal(error) => {
                    let message = format!("Binding rejected: {error}");
                    events.extend(pod.map(|pod| event(pod, EventType::Warning, "FailedScheduling", message)));
                }
                Err(error) => tracing::debug!(namespace, name, node, "failed to bind a pod: {error}"),
            }
        }
        for chunk in events.chunks(MAX_CONCURRENT_EVENTS) {
            join_all(chunk.iter().map(|event| events::record(&self.term, &self.context, event))).await;
        }
        outcomes.iter().all(Result::is_ok)
    }

    /// Reports an unschedulable pod, then deletes its victims. In this order, no pod is lost for one that
    /// has changed or holds no room. Returns false if this has to be tried again.
    async fn write_unschedulable(
        &self,
        pod: &Object,
        message: &str,
        nomination: Option<&Nomination>,
    ) -> bool {
        match (self.report_unschedulable(pod, message, nomination).await, nomination) {
            (Ok(()), None) => true,
            (Ok(()), Some(nomination)) => Box::pin(self.delete_victims(pod, nomination)).await,
            (Err(error), _) => {
                tracing::debug!(pod = pod.name(), "failed to update the PodScheduled condition: {error}");
                // For other errors, the pod or the term has changed or will change.
                !matches!(
                    error.reason,
                    Reason::ServiceUnavailable | Reason::Timeout | Reason::TooManyRequests
                )
            }
        }
    }

    /// Writes to a pod's status and to an Event why it is unschedulable, unless the status says so
    /// already.
    async fn report_unschedulable(
        &self,
        pod: &Object,
        message: &str,
        nomination: Option<&Nomination>,
    ) -> Result<(), ApiError> {
        let is_reported = is_reported(pod, message, nomination);
        if !is_reported || self.repeat_events {
            let failed = event(pod, EventType::Warning, "FailedScheduling", message.to_owned());
            events::record(&self.term, &self.context, &failed).await;
        }
        if is_reported {
            return Ok(());
        }
        let mut updated = with_unschedulable_condition(pod, message, &rfc3339(self.term.context.clock.now()));
        updated.set(NOMINATED_NODE, nominated_node(nomination));
        self.term
            .context
            .api
            .update(&self.context, &pod_target(pod).subresource("status"), updated)
            .await
            .map(drop)
    }
}

/// Whether a pod's status says that it is unschedulable for this reason, and has this nomination.
fn is_reported(pod: &Object, message: &str, nomination: Option<&Nomination>) -> bool {
    let current = xebec_api::pod::condition(pod, "PodScheduled");
    current.is_some_and(|current| current["status"] == "False" && current["message"] == message)
        && pod.text(NOMINATED_NODE) == nominated_node(nomination)
}

fn nominated_node(nomination: Option<&Nomination>) -> &str {
    nomination.map_or("", |nomination| &nomination.node)
}

fn pending(state: &State) -> BTreeSet<Key> {
    let pods = state.list("pods", None).filter_map(|(_, _, entry)| state_changes::object_from_entry(entry));
    pods.filter(is_pending).map(|pod| Key::new("pods", pod.namespace(), pod.name())).collect()
}

fn namespaces(state: &State) -> NamespaceLabels {
    let all =
        state.list("namespaces", None).filter_map(|(_, _, entry)| state_changes::object_from_entry(entry));
    NamespaceLabels::from_objects(&all.collect::<Vec<Object>>())
}

fn budgets(state: &State, namespace: &str) -> Vec<Object> {
    let entries = state.list("policy/poddisruptionbudgets", Some(namespace));
    entries.filter_map(|(_, _, entry)| state_changes::object_from_entry(entry)).collect()
}

fn pod_target(pod: &Object) -> Target {
    let row = resource_table::find("", "pods").expect("pods are in the table");
    Target::object(row, pod.namespace(), pod.name())
}

fn has_victims(decision: &SchedulingDecision) -> bool {
    matches!(&decision.outcome,
        SchedulingOutcome::Unschedulable { nomination: Some(nomination), .. } if !nomination.victims.is_empty())
}

fn find_pod<'a>(pods: &'a [Object], decision: &SchedulingDecision) -> Option<&'a Object> {
    pods.iter().find(|pod| pod.uid() == decision.uid)
}

fn binding(decision: &SchedulingDecision) -> Option<Binding> {
    let SchedulingOutcome::Bind { node } = &decision.outcome else { return None };
    let [namespace, name, uid] = [&decision.namespace, &decision.name, &decision.uid].map(Clone::clone);
    Some(Binding { namespace, name, uid, node: node.clone() })
}

fn event(pod: &Object, kind: EventType, reason: &str, message: String) -> EventRecord {
    EventRecord {
        involved: InvolvedObject::from_object(pod),
        reason: reason.to_owned(),
        message,
        kind,
        component: COMPONENT,
    }
}

fn with_unschedulable_condition(pod: &Object, message: &str, now: &str) -> Object {
    let mut updated = pod.clone();
    let before = xebec_api::pod::condition(pod, "PodScheduled");
    let since = before
        .filter(|before| before["status"] == "False")
        .and_then(|before| before["lastTransitionTime"].as_str());
    let condition = json!({"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message,
        "lastProbeTime": null, "lastTransitionTime": since.unwrap_or(now)});
    let conditions =
        pod.get(&["status", "conditions"]).and_then(Value::as_array).cloned().unwrap_or_default();
    let others = conditions.into_iter().filter(|condition| condition["type"] != "PodScheduled");
    updated.set(&["status", "conditions"], others.chain([condition]).collect::<Vec<_>>());
    updated
}
