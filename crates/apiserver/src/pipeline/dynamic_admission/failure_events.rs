//! Reports failed calls of a webhook as events of its configuration, which has no status to show them.
//!
//! A request only queues the event, so it never waits for a second write.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde_json::json;
use tokio::sync::broadcast::{self, error::RecvError};
use tokio::time::Instant;
use xebec_api::error::ApiError;
use xebec_api::object::Object;
use xebec_api::time::rfc3339;

use super::configuration::WebhookEndpoint;
use crate::{ApiServer, RequestContext, Target};

/// The pause between two events of one webhook on one master.
const MIN_INTERVAL: Duration = Duration::from_secs(60);
/// Older events are dropped.
const MAX_QUEUED_EVENTS: usize = 16;
const MAX_ERROR_BYTES: usize = 1024;

/// The events that are not stored yet.
pub(super) struct FailureQueue(broadcast::Sender<Object>);

impl Default for FailureQueue {
    fn default() -> Self {
        Self(broadcast::Sender::new(MAX_QUEUED_EVENTS))
    }
}

/// What the events of one webhook need.
pub(super) struct FailureSubject {
    /// The configuration, as `involvedObject`.
    reference: serde_json::Value,
    reported_at: Mutex<Option<Instant>>,
}

impl FailureSubject {
    pub(super) fn new(configuration: &Object) -> Self {
        let reference = json!({"apiVersion": configuration.api_version(), "kind": configuration.kind(),
            "name": configuration.name(), "uid": configuration.uid()});
        Self { reference, reported_at: Mutex::default() }
    }

    fn take_turn(&self) -> bool {
        let mut reported_at = self.reported_at.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = reported_at.is_none_or(|time| time.elapsed() >= MIN_INTERVAL);
        if is_due {
            *reported_at = Some(Instant::now());
        }
        is_due
    }
}

impl ApiServer {
    pub(super) fn report_failed_call(&self, endpoint: &WebhookEndpoint, error: &str) {
        if !endpoint.failures.take_turn() {
            return;
        }
        let (now, error) =
            (rfc3339(self.settings().clock.now()), &error[..error.floor_char_boundary(MAX_ERROR_BYTES)]);
        let event = Object::from_typed(&json!({
            "apiVersion": "v1", "kind": "Event", "metadata": {"namespace": "default", "generateName": "webhook-"},
            "involvedObject": endpoint.failures.reference, "type": "Warning", "reason": "FailedCallingWebhook",
            "message": format!("failed calling webhook {:?}: {error}", endpoint.webhook.name),
            "source": {"component": "apiserver"}, "firstTimestamp": now, "lastTimestamp": now, "count": 1,
        }));
        // An error means that nobody records events.
        let _ = self.admission_registry().failures.0.send(event);
    }

    /// Stores an event for webhook calls that fail from now on. Runs until it is dropped.
    pub fn record_webhook_failures(self: Arc<Self>) -> impl Future<Output = ()> {
        let mut events = self.admission_registry().failures.0.subscribe();
        async move {
            loop {
                match events.recv().await {
                    Ok(event) => {
                        if let Err(error) = Box::pin(self.store_event(event)).await {
                            tracing::debug!(%error, "failed to record the failure of a webhook");
                        }
                    }
                    Err(RecvError::Lagged(_)) => {}
                    Err(RecvError::Closed) => return,
                }
            }
        }
    }

    async fn store_event(&self, event: Object) -> Result<Object, ApiError> {
        self.create(&RequestContext::internal("apiserver"), &Target::from_object(&event)?, event).await
    }
}
