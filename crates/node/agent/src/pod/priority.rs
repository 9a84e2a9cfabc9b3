//! The priority of a pod on its node. Critical pods are never evicted for node pressure, and are always
//! admitted.

use xebec_apimachinery::object::Object;
use xebec_model::pod;
use xebec_model::pod::SYSTEM_PRIORITIES;

use crate::node::drain_order::DrainStage;
use crate::static_uid::is_static_pod;

/// The lowest priority that counts as critical.
const MIN_CRITICAL_PRIORITY: i64 = 2_000_000_000;

/// `spec.priority`. Pods from before priorities existed have that of their system priority class.
pub(crate) fn priority(pod: &Object) -> i64 {
    let class = pod::spec::PRIORITY_CLASS_NAME.get(pod);
    let class_priority =
        || SYSTEM_PRIORITIES.iter().find(|(name, _)| *name == class).map(|(_, value)| *value);
    pod::spec::PRIORITY.find(pod).or_else(class_priority).unwrap_or_default()
}

/// A static pod is critical because no other node can take it.
pub(crate) fn is_critical(pod: &Object) -> bool {
    priority(pod) >= MIN_CRITICAL_PRIORITY || is_static_pod(pod)
}

/// When the pod stops in a drain. Only `system-node-critical` is above the lowest critical priority.
pub(crate) fn drain_stage(pod: &Object) -> DrainStage {
    match priority(pod) {
        ..MIN_CRITICAL_PRIORITY => DrainStage::Ordinary,
        MIN_CRITICAL_PRIORITY => DrainStage::ClusterCritical,
        _ => DrainStage::NodeCritical,
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn system_priority_classes_are_critical() {
        for (spec, expected, critical) in [
            (json!({}), 0, false),
            (json!({"priority": 7}), 7, false),
            (json!({"priorityClassName": "high"}), 0, false),
            (json!({"priority": 1_000_000_000, "priorityClassName": "high"}), 1_000_000_000, false),
            (json!({"priorityClassName": "system-cluster-critical"}), 2_000_000_000, true),
            (json!({"priorityClassName": "system-node-critical"}), 2_000_001_000, true),
            (json!({"priority": 2_000_001_000}), 2_000_001_000, true),
        ] {
            let mut pod = Object::default();
            pod.set(&["spec"], spec);
            assert_eq!((priority(&pod), is_critical(&pod)), (expected, critical), "{pod:?}");
        }
    }
}
