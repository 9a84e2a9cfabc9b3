//! Records the failed webhook calls of this master as Events of their configuration.

use std::sync::Arc;

use tokio::sync::broadcast::error::RecvError;
use xebec_apiserver::{ApiServer, RequestContext, WebhookFailure};
use xebec_controllers::{EventRecord, EventType};

use super::EventRecorder;

const COMPONENT: &str = "apiserver";

/// Records the calls that fail from now on. Runs until it is dropped.
pub(crate) fn record(api: Arc<ApiServer>) -> impl Future<Output = ()> {
    let mut failures = api.admission_control().webhook_failures();
    let recorder = EventRecorder::new(api);
    let context = RequestContext::internal(COMPONENT);
    async move {
        loop {
            match failures.recv().await {
                Ok(failure) => recorder.record(&context, &event_for(failure)).await,
                Err(RecvError::Lagged(_)) => {}
                Err(RecvError::Closed) => return,
            }
        }
    }
}

fn event_for(WebhookFailure { configuration, message, .. }: WebhookFailure) -> EventRecord {
    EventRecord::new(&configuration, COMPONENT, EventType::Warning, "FailedCallingWebhook", message)
}
