//! Plans a pod that must not run beside the one that it replaces. [`xebec_messages::predecessor`] describes the exchange
//! with the leader.
//!
//! All its containers are prepared at once, also those behind an init container: the old pod ends when they are.

use xebec_apimachinery::object::Object;
use xebec_messages::predecessor::is_held_back;
use xebec_model::{container, pod};

use super::container_plan::ContainerContext;
use super::history::PodHistory;
use super::plan::{PodPlan, PodStep};
use super::start_failure::StartFailure;

/// Returns `false`, and plans nothing, if the pod's containers may start.
pub(super) fn plan_preparation(context: &ContainerContext<'_>, plan: &mut PodPlan) -> bool {
    if !is_held_back(context.pod) || !context.sandbox.containers.is_empty() {
        return false;
    }
    let names = pod::regular_containers(context.pod).map(|container| container::NAME.get(container));
    for name in names.filter(|name| !context.history.is_pulling(name)) {
        let step = PodStep::Prepare { container: name.to_owned() };
        match context.history.failed_starts.get(name) {
            None => plan.steps.push(step),
            Some(failed) if failed.cause == StartFailure::AwaitsPredecessor => {}
            Some(failed) => plan.push_at(failed.next_attempt().0, context.now, step),
        }
    }
    true
}

impl PodHistory {
    /// Lets the prepared containers start without a pause, once the leader has released the pod.
    pub(super) fn end_wait_for_predecessor(&mut self, pod: &Object) {
        if !is_held_back(pod) {
            self.failed_starts.retain(|_, failed| failed.cause != StartFailure::AwaitsPredecessor);
        }
    }
}
