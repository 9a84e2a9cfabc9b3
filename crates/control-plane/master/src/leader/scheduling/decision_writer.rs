//! Writes the decisions of a pass: bindings, claims, conditions and Events.

use std::sync::{Arc, OnceLock};

use tokio::time::Instant;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_apiserver::store::decode_entry;
use xebec_apiserver::{Binding, RequestContext, Target};
use xebec_controllers::message::shorten;
use xebec_controllers::{EventRecord, EventType, InvolvedObject};
use xebec_kinds::resource_table;
use xebec_model::object::metadata::CREATION_TIMESTAMP;
use xebec_scheduler::{Nomination, ObjectUpdate, PodReference, SchedulingDecision, SchedulingOutcome};
use xebec_state::{Key, State};

use super::event_queue::EventSender;
use super::pod_status::PendingStatus;
use super::{COMPONENT, read};
use crate::leader::LeaderTerm;
use crate::leader::driver::is_refusal;

/// How long a node may take to join.
const JOIN_TIME: jiff::SignedDuration = jiff::SignedDuration::from_secs(60);

/// The writer of one pass.
pub(super) struct DecisionWriter {
    pub(super) term: LeaderTerm,
    pub(super) context: RequestContext,
    /// The state on which the pass decided.
    pub(super) state: Arc<State>,
    pub(super) events: EventSender,
    pub(super) started_at: Instant,
    /// Whether the pass repeats the Events of unschedulable pods.
    pub(super) repeats_events: bool,
    /// Found out at most once, and only if a pod is unschedulable.
    pub(super) has_joining_node: OnceLock<bool>,
}

/// How the writes of a decision ended.
pub(super) struct WriteReport {
    pub(super) decision: SchedulingDecision,
    /// False if the pod has to be tried again.
    pub(super) is_written: bool,
}

impl DecisionWriter {
    pub(super) async fn write(&self, decision: SchedulingDecision) -> Vec<WriteReport> {
        let pod = read(&self.state, &Key::new("pods", &decision.pod.namespace, &decision.pod.name));
        let is_written = match (&decision.outcome, pod) {
            (SchedulingOutcome::Bind { .. }, _) => return Box::pin(self.bind(vec![decision])).await,
            (_, None) => true,
            (SchedulingOutcome::Reserve { node, updates }, Some(pod)) => {
                Box::pin(self.reserve(&pod, node, updates)).await
            }
            (SchedulingOutcome::Deallocate { updates }, Some(pod)) => {
                Box::pin(self.update_all(&pod, updates)).await
            }
            (SchedulingOutcome::Unschedulable { message, nomination }, Some(pod)) => {
                Box::pin(self.write_unschedulable(&pod, message, nomination.as_ref())).await
            }
        };
        vec![WriteReport { decision, is_written }]
    }

    /// Binds pods in one log entry. Each decision must be a binding.
    pub(super) async fn bind(&self, decisions: Vec<SchedulingDecision>) -> Vec<WriteReport> {
        let bindings: Vec<Binding> = decisions.iter().map(binding).collect();
        let results = self.term.context.api.bind_many(&self.context, &bindings).await;
        let report = |(decision, result): (SchedulingDecision, Result<(), ApiError>)| {
            self.record_binding(&decision, &result);
            WriteReport { decision, is_written: result.is_ok() }
        };
        decisions.into_iter().zip(results).map(report).collect()
    }

    fn record_binding(&self, decision: &SchedulingDecision, result: &Result<(), ApiError>) {
        let label = if result.is_ok() { "scheduled" } else { "error" };
        self.term.scheduler_metrics.record_attempt(label, self.started_at.elapsed());
        let Binding { namespace, name, uid, node } = binding(decision);
        let (kind, reason, message) = match result {
            Ok(()) => (
                EventType::Normal,
                "Scheduled",
                format!("Successfully assigned {namespace}/{name} to {node}"),
            ),
            Err(error) if is_refusal(error) => {
                (EventType::Warning, "FailedScheduling", format!("Binding rejected: {error}"))
            }
            Err(error) => return tracing::debug!(namespace, name, node, "failed to bind a pod: {error}"),
        };
        let involved = InvolvedObject { api_version: "v1".into(), kind: "Pod".into(), namespace, name, uid };
        let event = EventRecord { involved, reason: reason.to_owned(), message, kind, component: COMPONENT };
        self.events.send_or_drop(event);
    }

    /// Ties the pod's claims to a node, and nominates it, so that the next leader keeps the room as well.
    async fn reserve(&self, pod: &Object, node: &str, updates: &[ObjectUpdate]) -> bool {
        let status = PendingStatus { message: None, nominated_node: node };
        self.update_all(pod, updates).await
            && (status.is_shown_by(pod)
                || self.write_status(pod, status).await.map_or_else(is_final, |()| true))
    }

    async fn update_all(&self, pod: &Object, updates: &[ObjectUpdate]) -> bool {
        for update in updates {
            if let Err(error) = Box::pin(self.update(update)).await {
                if is_refusal(&error) {
                    let kind = update.object.kind();
                    let name = update.object.name();
                    self.record_failure(pod, format!("failed to update {kind} {name}: {error}")).await;
                }
                return false;
            }
        }
        true
    }

    async fn update(&self, update: &ObjectUpdate) -> Result<(), ApiError> {
        let ObjectUpdate { resource, object, includes_status } = update;
        let row = resource_table::by_storage_name(resource).expect("the scheduler updates built-in kinds");
        let target = Target::object(row, object.namespace(), object.name());
        let api = &self.term.context.api;
        let mut stored = api.update(&self.context, &target, object.clone()).await?;
        if *includes_status {
            xebec_model::object::STATUS.copy(object, &mut stored);
            api.update(&self.context, &target.subresource("status"), stored).await?;
        }
        Ok(())
    }

    /// Reports an unschedulable pod, then deletes its victims. In this order, no pod is lost for one that
    /// has changed or holds no room.
    async fn write_unschedulable(
        &self,
        pod: &Object,
        message: &str,
        nomination: Option<&Nomination>,
    ) -> bool {
        let nominated_node = nomination.map_or("", |nomination| &nomination.node);
        let message = shorten(message);
        let status = PendingStatus { message: Some(&message), nominated_node };
        let is_shown = status.is_shown_by(pod);
        if !is_shown && self.waits_for_joining_node(pod) {
            let waiting =
                EventRecord::new(pod, COMPONENT, EventType::Normal, "WaitingForNode", message.clone());
            self.term.events.record(&self.context, &waiting).await;
        } else if !is_shown || self.repeats_events {
            self.record_failure(pod, message.clone()).await;
        }
        if !is_shown && let Err(error) = self.write_status(pod, status).await {
            return is_final(error);
        }
        let Some(nomination) = nomination else { return true };
        Box::pin(self.delete_victims(pod, nomination)).await
    }

    /// Whether a pod is only ahead of the cluster's first node, or of a node's first status.
    fn waits_for_joining_node(&self, pod: &Object) -> bool {
        let now = self.term.context.clock.now();
        let is_new = |object: &Object| {
            CREATION_TIMESTAMP.find(object).is_some_and(|at| now.duration_since(at) < JOIN_TIME)
        };
        let find = || {
            // Decoding every node would slow each pass of a large cluster.
            let mut silent = self
                .state
                .list("nodes", None)
                .filter(|(_, _, node)| !String::from_utf8_lossy(&node.value).contains(r#""allocatable":"#));
            silent.any(|(_, _, node)| decode_entry(node).is_some_and(|node| is_new(&node)))
        };
        if self.state.count("nodes") == 0 { is_new(pod) } else { *self.has_joining_node.get_or_init(find) }
    }

    async fn write_status(&self, pod: &Object, status: PendingStatus<'_>) -> Result<(), ApiError> {
        let updated = status.applied_to(pod, &rfc3339(self.term.context.clock.now()));
        let target = pod_target(pod).subresource("status");
        self.term.context.api.update(&self.context, &target, updated).await.map(drop)
    }

    pub(super) async fn record_failure(&self, pod: &Object, message: String) {
        let failed = EventRecord::new(pod, COMPONENT, EventType::Warning, "FailedScheduling", message);
        self.term.events.record(&self.context, &failed).await;
    }
}

/// Whether it is no use to repeat a failed write of a pod's status.
fn is_final(error: ApiError) -> bool {
    tracing::debug!("failed to update the status of a pending pod: {error}");
    !matches!(
        error.reason,
        Reason::Conflict | Reason::ServiceUnavailable | Reason::Timeout | Reason::TooManyRequests
    )
}

pub(super) fn pod_target(pod: &Object) -> Target {
    let row = resource_table::stored_kind(xebec_model::pod::KIND);
    Target::object(row, pod.namespace(), pod.name())
}

fn binding(decision: &SchedulingDecision) -> Binding {
    let PodReference { namespace, name, uid } = decision.pod.clone();
    Binding { namespace, name, uid, node: decision.outcome.node().unwrap_or_default().to_owned() }
}
