//! The message of the event `Preempted`.

use super::word_after;

const PREEMPTED: &str = "Preempted by pod ";

/// Says for whom a pod has to leave its node.
#[must_use]
pub fn preempted_by(uid: &str, node: &str) -> String {
    format!("{PREEMPTED}{uid} on node {node}")
}

/// Reads the uid from [`preempted_by`].
#[must_use]
pub fn preemptor_uid(message: &str) -> Option<&str> {
    word_after(message, PREEMPTED)
}
