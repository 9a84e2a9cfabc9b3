//! How the message of a Job that has failed by its `podFailurePolicy` begins.

use xebec_apimachinery::object::Object;

use super::word_after;

/// Says that a container's exit code has matched a rule.
#[must_use]
pub fn matched_exit_code(pod: &Object, container: &str, code: i64) -> String {
    format!("Container {container} for pod {}/{} failed with exit code {code}", pod.namespace(), pod.name())
}

/// Says that a pod's condition has matched a rule.
#[must_use]
pub fn matched_condition(pod: &Object, kind: &str) -> String {
    format!("Pod {}/{} has condition {kind}", pod.namespace(), pod.name())
}

/// Reads the name of the pod from either message.
#[must_use]
pub fn matched_pod(message: &str) -> Option<&str> {
    word_after(message, "/")
}
