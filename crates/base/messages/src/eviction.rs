//! The messages of a pod that its node has evicted.

use std::fmt::Display;

use super::after;

const LOW_ON: &str = "The node was low on resource: ";
const HAD_CONDITION: &str = "The node had condition: [";
const POD_LIMIT: &str = "Pod ephemeral local storage usage exceeds the total limit of containers";
const CONTAINER_LIMIT: &str = "exceeded its local ephemeral storage limit";
const EMPTY_DIR_LIMIT: &str = "Usage of EmptyDir volume";

/// What ran short.
#[derive(Debug, PartialEq, Eq)]
pub enum EvictionCause {
    /// The node's memory.
    Memory,
    /// Space or inodes.
    Disk,
    /// The `sizeLimit` of an `emptyDir`.
    EmptyDir,
    /// Anything else, such as process IDs.
    Other,
}

impl EvictionCause {
    /// Reads any message of this module. Of several conditions, the first counts.
    #[must_use]
    pub fn parse(message: &str) -> Self {
        let shortage = after(message, LOW_ON).or_else(|| after(message, HAD_CONDITION));
        match shortage.and_then(|rest| rest.split(['.', ' ', ']']).next()) {
            Some("memory" | "MemoryPressure") => Self::Memory,
            Some("ephemeral-storage" | "inodes" | "DiskPressure") => Self::Disk,
            _ if [POD_LIMIT, CONTAINER_LIMIT].iter().any(|words| message.contains(words)) => Self::Disk,
            _ if message.contains(EMPTY_DIR_LIMIT) => Self::EmptyDir,
            _ => Self::Other,
        }
    }
}

/// Says that a resource of the node has fallen below a threshold.
#[must_use]
pub fn low_on_resource(resource: &str, threshold: &dyn Display, available: &dyn Display) -> String {
    format!("{LOW_ON}{resource}. Threshold quantity: {threshold}, available: {available}. ")
}

/// Says that a node under pressure has not admitted the pod.
#[must_use]
pub fn node_had_conditions(conditions: &[&str]) -> String {
    format!("{HAD_CONDITION}{}]. ", conditions.join(" "))
}

/// Says that the pod has more files than all its containers may have.
#[must_use]
pub fn pod_over_limit(limit: &dyn Display) -> String {
    format!("{POD_LIMIT} {limit}. ")
}

/// Says that one container has too many files.
#[must_use]
pub fn container_over_limit(container: &str, limit: &dyn Display) -> String {
    format!("Container {container} {CONTAINER_LIMIT} \"{limit}\". ")
}

/// Says that an `emptyDir` is larger than its `sizeLimit`.
#[must_use]
pub fn empty_dir_over_limit(volume: &str, limit: &str) -> String {
    format!("{EMPTY_DIR_LIMIT} {volume:?} exceeds the limit {limit:?}. ")
}
