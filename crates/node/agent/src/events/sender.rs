//! Sends queued events to the API. An event that cannot be sent is dropped.

use tokio::sync::mpsc;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_client::{ApiError, Client, Patch, Reason};
use xebec_json::json;
use xebec_model::event;

use super::AgentEvent;
use super::correlator::{EventCorrelator, SendAction, SentEvent};

/// Sends the events of this node and its pods.
pub(crate) struct EventSender {
    pub(crate) node_name: String,
    pub(crate) client: Client,
}

impl EventSender {
    /// Sends queued events until no recorder is left.
    pub(crate) async fn run(self, mut queue: mpsc::Receiver<AgentEvent>) {
        let mut correlator = EventCorrelator::default();
        while let Some(event) = queue.recv().await {
            if let Err(error) = self.send(&mut correlator, &event).await {
                tracing::debug!(%error, reason = event.reason, "failed to send event");
            }
        }
    }

    async fn send(&self, correlator: &mut EventCorrelator, event: &AgentEvent) -> Result<(), ApiError> {
        match correlator.admit(event) {
            SendAction::Drop => Ok(()),
            SendAction::Create => self.create(correlator, event).await,
            SendAction::UpdateCount(SentEvent { name, count, .. }) => {
                let patch = json!({"count": count, "lastTimestamp": rfc3339(event.at)});
                match self
                    .client
                    .patch(event::KIND, stored_namespace(event), &name, &Patch::Merge(patch))
                    .await
                {
                    // The event has expired: create a new one.
                    Err(error) if error.reason == Reason::NotFound => {
                        correlator.forget(event);
                        self.create(correlator, event).await
                    }
                    outcome => outcome.map(drop),
                }
            }
        }
    }

    async fn create(&self, correlator: &mut EventCorrelator, event: &AgentEvent) -> Result<(), ApiError> {
        let object = event_object(&correlator.next_name(event), &self.node_name, event);
        let created = self.client.create(event::KIND, &object).await?;
        correlator.record_created(event, created.name());
        Ok(())
    }
}

/// The events of a Node are in the default namespace.
fn stored_namespace(event: &AgentEvent) -> &str {
    if event.namespace.is_empty() { "default" } else { &event.namespace }
}

fn event_object(name: &str, node: &str, event: &AgentEvent) -> Object {
    let time = rfc3339(event.at);
    let mut object = Object::from_typed(&json!({
        "apiVersion": "v1", "kind": "Event", "metadata": {"name": name, "namespace": stored_namespace(event)},
        "involvedObject": {
            "apiVersion": "v1", "kind": if event.namespace.is_empty() { "Node" } else { "Pod" },
            "name": event.name, "uid": event.uid,
        },
        "type": if event.warning { "Warning" } else { "Normal" },
        "reason": event.reason, "message": event.message,
        "source": {"component": "kubelet", "host": node},
        "reportingComponent": "kubelet", "reportingInstance": node,
        "firstTimestamp": time, "lastTimestamp": time, "count": 1,
    }));
    event::involved_object::NAMESPACE.set_or_omit(&mut object, &event.namespace);
    event::involved_object::FIELD_PATH.set_or_omit(&mut object, &event.field_path);
    object
}
