//! What the scheduler writes to the status of a pod without a node.

use serde_json::{Value, json};
use xebec_api::object::{Object, list};
use xebec_model::untyped::pod::condition;

const SCHEDULED: &str = "PodScheduled";
const NOMINATED_NODE: &[&str] = &["status", "nominatedNodeName"];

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
        failed_condition(pod).and_then(|failed| failed["message"].as_str()) == self.message
            && pod.text(NOMINATED_NODE) == self.nominated_node
    }

    pub(super) fn applied_to(self, pod: &Object, now: &str) -> Object {
        let since = failed_condition(pod).and_then(|before| before["lastTransitionTime"].as_str());
        let unschedulable = self.message.map(|message| {
            json!({"type": SCHEDULED, "status": "False", "reason": "Unschedulable", "message": message,
                "lastProbeTime": null, "lastTransitionTime": since.unwrap_or(now)})
        });
        let others = list(pod, &["status", "conditions"]).filter(|condition| condition["type"] != SCHEDULED);
        let mut updated = pod.clone();
        updated.set(&["status", "conditions"], others.cloned().chain(unschedulable).collect::<Vec<_>>());
        updated.set(NOMINATED_NODE, self.nominated_node);
        updated
    }
}

fn failed_condition(pod: &Object) -> Option<&Value> {
    condition(pod, SCHEDULED).filter(|condition| condition["status"] == "False")
}
