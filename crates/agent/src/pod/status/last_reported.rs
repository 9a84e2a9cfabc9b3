//! The container statuses that the agent reported last. The watch returns them with a delay. Without this
//! copy, a worker could forget how a run ended after its sandbox is gone.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{Pod, PodStatus};
use serde_json::{Value, json};

use crate::pod::api_status::has_final_phase;

/// The last reported container statuses.
#[derive(Default)]
pub(crate) struct LastReportedStatus {
    json: Value,
    typed: PodStatus,
}

impl LastReportedStatus {
    pub(crate) fn record(&mut self, status: &Value) {
        let json = json!({
            "initContainerStatuses": status["initContainerStatuses"],
            "containerStatuses": status["containerStatuses"],
            "ephemeralContainerStatuses": status["ephemeralContainerStatuses"],
        });
        if self.json != json {
            // The agent wrote this JSON itself: it parses.
            self.typed = serde_json::from_value(json.clone()).unwrap_or_default();
            self.json = json;
        }
    }

    /// Replaces the container statuses of the pod from the API. A pod in its final phase stays as it is:
    /// its sandbox is stopped only when the API has stored the final status.
    pub(crate) fn overlay(&self, pod: &mut Arc<Pod>) {
        let PodStatus { init_container_statuses: init, container_statuses: main, .. } = &self.typed;
        if main.is_none() || has_final_phase(pod) {
            return;
        }
        let status = Arc::make_mut(pod).status.get_or_insert_default();
        status.init_container_statuses.clone_from(init);
        status.container_statuses.clone_from(main);
        status.ephemeral_container_statuses.clone_from(&self.typed.ephemeral_container_statuses);
    }
}
