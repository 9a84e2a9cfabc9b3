//! What the scheduler writes to the status of a pod without a node.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::pod::status::{CONDITIONS, NOMINATED_NODE_NAME};
use xebec_model::{Condition, ConditionStatus, condition};

const SCHEDULED: &str = "PodScheduled";

/// The part of a pod's status that belongs to the scheduler.
#[derive(Clone, Copy)]
pub(super) struct PendingStatus<'a> {
    /// Why the pod is unschedulable. `None` if it has its node and waits for claims.
    pub(super) message: Option<&'a str>,
    /// The node on which the pod holds room, or `""`.
    pub(super) nominated_node: &'a str,
}

impl PendingStatus<'_> {
    pub(super) fn is_shown_by(self, pod: &Object) -> bool {
        failed_condition(pod).and_then(|failed| condition::MESSAGE.find(failed)) == self.message
            && NOMINATED_NODE_NAME.get(pod) == self.nominated_node
    }

    pub(super) fn applied_to(self, pod: &Object, now: &str) -> Object {
        let since =
            failed_condition(pod).and_then(|before| condition::LAST_TRANSITION_TIME.json(before)?.as_str());
        let unschedulable = self.message.map(|message| {
            json!({"type": SCHEDULED, "status": "False", "reason": "Unschedulable", "message": message,
                "observedGeneration": pod.generation(), "lastProbeTime": null, "lastTransitionTime": since.unwrap_or(now)})
            .into()
        });
        let others = CONDITIONS.get(pod).filter(|entry| condition::TYPE.get(entry) != SCHEDULED);
        let mut updated = pod.clone();
        CONDITIONS.set(&mut updated, others.cloned().chain(unschedulable).collect::<Vec<_>>());
        NOMINATED_NODE_NAME.set(&mut updated, self.nominated_node);
        updated
    }
}

fn failed_condition(pod: &Object) -> Option<&Condition> {
    condition::find_with(pod, SCHEDULED, ConditionStatus::False)
}
