//! Records Kubernetes Events about pods. Best effort: workers put events into a bounded queue without
//! waiting, and one task sends them.

mod correlator;

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::json;
use tokio::sync::mpsc;
use xebec_api::object::Object;
use xebec_api::resource_table;
use xebec_api::time::rfc3339;
use xebec_client::{Patch, Reason};

use self::correlator::{EventCorrelator, SendAction, SentEvent};
use crate::clock::Clock;
use crate::run::Agent;

/// The length of the queue. Further events are dropped.
const QUEUE_LEN: usize = 256;

/// The size limit of a message, as in Kubernetes.
const MESSAGE_BYTES: usize = 1024;
/// Marks a shortened message.
const ELLIPSIS: &str = "...";

/// An event about a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PodEvent {
    namespace: String,
    pod: String,
    uid: String,
    /// For example `spec.containers{web}`; `""` for the pod itself.
    field_path: String,
    warning: bool,
    reason: &'static str,
    message: String,
    at: Timestamp,
}

/// Queues events without waiting.
pub(crate) struct EventRecorder {
    queue: mpsc::Sender<PodEvent>,
    clock: Clock,
}

impl EventRecorder {
    /// Returns a recorder, and the queue for [`run`].
    pub(crate) fn new(clock: Clock) -> (Self, mpsc::Receiver<PodEvent>) {
        let (queue, event) = mpsc::channel(QUEUE_LEN);
        (Self { queue, clock }, event)
    }

    pub(crate) fn normal(&self, pod: &Object, container: &str, reason: &'static str, message: String) {
        self.record(pod, container, false, reason, message);
    }

    pub(crate) fn warning(&self, pod: &Object, container: &str, reason: &'static str, message: String) {
        self.record(pod, container, true, reason, message);
    }

    fn record(&self, pod: &Object, container: &str, warning: bool, reason: &'static str, message: String) {
        let event = PodEvent {
            namespace: pod.namespace().to_owned(),
            pod: pod.name().to_owned(),
            uid: pod.uid().to_owned(),
            field_path: field_path(pod, container),
            warning,
            reason,
            message: shortened(message),
            at: self.clock.now(),
        };
        if self.queue.try_send(event).is_err() {
            tracing::debug!(pod = pod.name(), reason, "an event was dropped: too many wait");
        }
    }
}

fn shortened(mut message: String) -> String {
    if message.len() > MESSAGE_BYTES {
        message.truncate(message.floor_char_boundary(MESSAGE_BYTES - ELLIPSIS.len()));
        message.push_str(ELLIPSIS);
    }
    message
}

fn field_path(pod: &Object, container: &str) -> String {
    if container.is_empty() {
        return String::new();
    }
    let init = pod.get(&["spec", "initContainers"]).and_then(|list| list.as_array());
    let init = init.into_iter().flatten().any(|c| c["name"] == container);
    format!("spec.{}{{{container}}}", if init { "initContainers" } else { "containers" })
}

/// Sends queued events until the agent stops.
pub(crate) async fn run(agent: Arc<Agent>, mut queue: mpsc::Receiver<PodEvent>) {
    let mut correlator = EventCorrelator::default();
    loop {
        let event = tokio::select! {
            event = queue.recv() => event,
            () = agent.stop.cancelled() => return,
        };
        let Some(event) = event else { return };
        let sent = agent.stop.run_until_cancelled(send(&agent, &mut correlator, &event)).await;
        if let Some(Err(error)) = sent {
            tracing::debug!(%error, reason = event.reason, "an event was not taken");
        }
    }
}

async fn send(
    agent: &Agent,
    correlator: &mut EventCorrelator,
    event: &PodEvent,
) -> Result<(), xebec_client::ApiError> {
    let row = resource_table::find("", "events").expect("a built-in kind");
    match correlator.admit(event) {
        SendAction::Drop => Ok(()),
        SendAction::Create => {
            let made = agent.client.create(row, &event_object(&agent.config.name, event)).await?;
            correlator.record_created(event, made.name());
            Ok(())
        }
        SendAction::UpdateCount(SentEvent { name, count, .. }) => {
            let again = json!({"count": count, "lastTimestamp": rfc3339(event.at)});
            match agent.client.patch(row, &event.namespace, &name, &Patch::Merge(again)).await {
                // The event has expired: create a new one.
                Err(error) if error.reason == Reason::NotFound => {
                    correlator.forget(event);
                    let made = agent.client.create(row, &event_object(&agent.config.name, event)).await?;
                    correlator.record_created(event, made.name());
                    Ok(())
                }
                outcome => outcome.map(drop),
            }
        }
    }
}

fn event_object(node: &str, event: &PodEvent) -> Object {
    let time = rfc3339(event.at);
    let name = format!("{}.{:016x}", event.pod, rand::random::<u64>());
    let mut about = json!({
        "apiVersion": "v1", "kind": "Pod", "namespace": event.namespace, "name": event.pod, "uid": event.uid,
    });
    if !event.field_path.is_empty() {
        about["fieldPath"] = event.field_path.as_str().into();
    }
    let mut object = Object::default();
    object.set(&["apiVersion"], "v1");
    object.set(&["kind"], "Event");
    object.set(&["metadata"], json!({"name": name, "namespace": event.namespace}));
    object.set(&["involvedObject"], about);
    object.set(&["type"], if event.warning { "Warning" } else { "Normal" });
    object.set(&["reason"], event.reason);
    object.set(&["message"], event.message.as_str());
    object.set(&["source"], json!({"component": "kubelet", "host": node}));
    object.set(&["reportingComponent"], "kubelet");
    object.set(&["reportingInstance"], node);
    object.set(&["firstTimestamp"], time.as_str());
    object.set(&["lastTimestamp"], time);
    object.set(&["count"], 1);
    object
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_message_is_cut_at_a_character_boundary() {
        let whole = "x".repeat(MESSAGE_BYTES);
        assert_eq!(shortened(whole.clone()), whole);
        let cut = shortened("ä".repeat(40_000));
        assert_eq!(cut, format!("{}...", "ä".repeat(510)));
    }
}
