//! The container statuses that the agent reported last. The watch returns them with a delay. Without this
//! copy, a worker could forget how a run ended after its sandbox is gone.

use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_model::pod::STATUS_LISTS;
use xebec_model::{PodStatus, pod, pod_status};

use super::merge::is_equivalent;

/// The last reported container statuses.
#[derive(Default)]
pub(crate) struct LastReportedStatus(PodStatus);

impl LastReportedStatus {
    pub(crate) fn record(&mut self, status: &PodStatus) {
        if self.differs_from(status) {
            STATUS_LISTS.iter().for_each(|list| list.copy(status, &mut self.0));
        }
    }

    /// Before the first report, those of the pod from the API.
    pub(crate) fn or_stored<'a>(&'a self, pod: &'a Object) -> &'a PodStatus {
        if pod_status::CONTAINER_STATUSES.is_set(&self.0) { &self.0 } else { pod::STATUS.get(pod) }
    }

    /// Replaces the container statuses of the pod from the API. A pod in its final phase stays as it is:
    /// its sandbox is stopped only when the API has stored the final status.
    pub(crate) fn overlay(&self, pod: &mut Arc<Object>) {
        let is_recorded = pod_status::CONTAINER_STATUSES.is_set(&self.0);
        // A change copies the whole pod.
        if is_recorded && !pod::is_terminal(pod) && self.differs_from(pod::STATUS.get(pod)) {
            let status = pod::STATUS.ensure(Arc::make_mut(pod));
            STATUS_LISTS.iter().for_each(|list| list.copy(&self.0, status));
        }
    }

    fn differs_from(&self, status: &PodStatus) -> bool {
        let mut lists = STATUS_LISTS.iter().map(|list| list.untyped());
        !lists.all(|list| is_equivalent(list.get(&self.0), list.get(status)))
    }
}
