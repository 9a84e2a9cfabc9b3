//! Reports failed calls of a webhook, whose configuration has no status to show them.
//!
//! A request only queues the report, so it never waits for a second write.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::broadcast;
use tokio::time::Instant;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_messages::request_refusal::failed_webhook;

use super::configuration::WebhookEndpoint;
use crate::pipeline::AdmissionControl;

/// The pause between two reports of one webhook on one master.
const MIN_INTERVAL: Duration = Duration::from_secs(60);
/// Older reports are dropped.
const MAX_QUEUED_REPORTS: usize = 16;

/// A failed call of a webhook.
#[derive(Clone, Debug)]
pub struct WebhookFailure {
    /// The kind, name and uid of the webhook's configuration.
    pub configuration: Arc<Object>,
    /// Names the webhook and the error.
    pub message: String,
}

/// The reports that are not read yet.
pub(super) struct FailureQueue(broadcast::Sender<WebhookFailure>);

impl Default for FailureQueue {
    fn default() -> Self {
        Self(broadcast::Sender::new(MAX_QUEUED_REPORTS))
    }
}

/// What the reports of one webhook need.
pub(super) struct FailureSubject {
    configuration: Arc<Object>,
    reported_at: Mutex<Option<Instant>>,
}

impl FailureSubject {
    pub(super) fn new(configuration: &Object) -> Self {
        let identity = json!({"apiVersion": configuration.api_version(), "kind": configuration.kind(),
            "metadata": {"name": configuration.name(), "uid": configuration.uid()}});
        Self { configuration: Arc::new(Object::from_typed(&identity)), reported_at: Mutex::default() }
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

impl AdmissionControl<'_> {
    /// The webhook calls that fail from now on, at most one a minute for each webhook.
    #[must_use]
    pub fn webhook_failures(&self) -> broadcast::Receiver<WebhookFailure> {
        self.registry.failures.0.subscribe()
    }
}

impl FailureQueue {
    pub(super) fn report(&self, endpoint: &WebhookEndpoint, error: &str) {
        if endpoint.failures.take_turn() {
            // An error means that nobody listens.
            let _ = self.0.send(WebhookFailure {
                configuration: Arc::clone(&endpoint.failures.configuration),
                message: failed_webhook(&endpoint.webhook.name, &error),
            });
        }
    }
}
