//! The message of a pod that its node has evicted.

/// The words of the messages about a node's disk, and about a pod's own limits on it.
const DISK_WORDS: [&str; 5] = ["ephemeral", "disk", "storage", "emptydir", "inode"];

/// What ran short.
#[derive(Debug, PartialEq, Eq)]
pub enum EvictionCause {
    /// The node's memory.
    Memory,
    /// Space or inodes.
    Disk,
    /// Anything else, such as process IDs.
    Other,
}

impl EvictionCause {
    /// Reads a message, which names the resource or the node's condition.
    #[must_use]
    pub fn parse(message: &str) -> Self {
        let lower = message.to_lowercase();
        if lower.contains("memory") {
            Self::Memory
        } else if DISK_WORDS.iter().any(|word| lower.contains(word)) {
            Self::Disk
        } else {
            Self::Other
        }
    }
}
