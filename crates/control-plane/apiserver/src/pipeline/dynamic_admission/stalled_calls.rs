//! Keeps a slow webhook from stalling unrelated work of the leader.
//!
//! The leader executes a limited number of plans at a time, and one more for each of its calls that has
//! stalled. Stalled calls are limited for each webhook, with a share for each namespace: further writes that need it
//! fail at once, and their controllers retry them.

use std::pin::pin;
use std::time::Duration;

use tokio::sync::watch;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_shares::{SharedLimit, TenantShare};

use super::configuration::WebhookEndpoint;
use crate::pipeline::AdmissionControl;

/// A call has stalled when it takes longer than this.
const STALL_THRESHOLD: Duration = Duration::from_millis(250);
/// The number of stalled calls at which the leader sends a webhook no more.
const MAX_STALLED_CALLS: usize = 128;

/// The limit of one webhook.
pub(super) fn stall_limit() -> SharedLimit {
    SharedLimit::new("controllers' slow calls of a webhook", MAX_STALLED_CALLS, TenantShare::Half)
}

/// Counts the stalled calls of the leader's loops.
#[derive(Default)]
pub(super) struct StallCounter(watch::Sender<usize>);

/// Counts one call until it is dropped.
struct StalledCall<'a>(&'a StallCounter);

impl StallCounter {
    /// Makes a call for one of the leader's loops.
    pub(super) async fn count_if_stalled<T>(
        &self,
        endpoint: &WebhookEndpoint,
        namespace: &str,
        call: impl Future<Output = T>,
    ) -> Result<T, ApiError> {
        if endpoint.stalled.check_room(namespace, 1).is_err() {
            let message =
                format!("too many requests are waiting for webhook {:?}: try again", endpoint.webhook.name);
            return Err(ApiError::new(Reason::TooManyRequests, message));
        }
        let mut call = pin!(call);
        if let Ok(result) = tokio::time::timeout(STALL_THRESHOLD, &mut call).await {
            return Ok(result);
        }
        // Calls that began together can exceed the share. They go on, and take no room from other namespaces.
        let _share = endpoint.stalled.try_take(namespace, 1);
        let _stalled = self.count_call();
        Ok(call.await)
    }

    fn count_call(&self) -> StalledCall<'_> {
        self.0.send_modify(|count| *count += 1);
        StalledCall(self)
    }
}

impl Drop for StalledCall<'_> {
    fn drop(&mut self) {
        self.0.0.send_modify(|count| *count -= 1);
    }
}

impl AdmissionControl<'_> {
    /// The number of slow webhook calls that the leader's loops are waiting for.
    #[must_use]
    pub fn stalled_webhook_calls(&self) -> watch::Receiver<usize> {
        self.registry.stalled.0.subscribe()
    }
}
