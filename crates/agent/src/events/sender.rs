//! Sends queued events to the API. An event that cannot be sent is dropped.

use serde_json::json;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use xebec_api::object::Object;
use xebec_api::time::rfc3339;
use xebec_client::{ApiError, Client, Patch, Reason};
use xebec_kinds::resource_table;

use super::PodEvent;
use super::correlator::{EventCorrelator, SendAction, SentEvent};

/// Sends the events of this node's pods.
pub(crate) struct EventSender {
    pub(crate) node_name: String,
    pub(crate) client: Client,
}

impl EventSender {
    /// Sends queued events until the agent stops.
    pub(crate) async fn run(self, mut queue: mpsc::Receiver<PodEvent>, stop: CancellationToken) {
        let mut correlator = EventCorrelator::default();
        loop {
            let event = tokio::select! {
                event = queue.recv() => event,
                () = stop.cancelled() => return,
            };
            let Some(event) = event else { return };
            let sent = stop.run_until_cancelled(self.send(&mut correlator, &event)).await;
            if let Some(Err(error)) = sent {
                tracing::debug!(%error, reason = event.reason, "failed to send event");
            }
        }
    }

    async fn send(&self, correlator: &mut EventCorrelator, event: &PodEvent) -> Result<(), ApiError> {
        let resource = resource_table::find("", "events").expect("a built-in kind");
        match correlator.admit(event) {
            SendAction::Drop => Ok(()),
            SendAction::Create => self.create(correlator, event).await,
            SendAction::UpdateCount(SentEvent { name, count, .. }) => {
                let patch = json!({"count": count, "lastTimestamp": rfc3339(event.at)});
                match self.client.patch(resource, &event.namespace, &name, &Patch::Merge(patch)).await {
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

    async fn create(&self, correlator: &mut EventCorrelator, event: &PodEvent) -> Result<(), ApiError> {
        let resource = resource_table::find("", "events").expect("a built-in kind");
        let object = event_object(&correlator.next_name(event), &self.node_name, event);
        let created = self.client.create(resource, &object).await?;
        correlator.record_created(event, created.name());
        Ok(())
    }
}

fn event_object(name: &str, node: &str, event: &PodEvent) -> Object {
    let time = rfc3339(event.at);
    let mut involved_object = json!({
        "apiVersion": "v1", "kind": "Pod", "namespace": event.namespace, "name": event.pod, "uid": event.uid,
    });
    if !event.field_path.is_empty() {
        involved_object["fieldPath"] = event.field_path.as_str().into();
    }
    let mut object = Object::default();
    object.set(&["apiVersion"], "v1");
    object.set(&["kind"], "Event");
    object.set(&["metadata"], json!({"name": name, "namespace": event.namespace}));
    object.set(&["involvedObject"], involved_object);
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
