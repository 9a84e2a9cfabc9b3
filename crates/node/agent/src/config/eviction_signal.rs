//! The kubelet's eviction signals.

use serde::Deserialize;

/// An eviction signal. Signals are handled in this order: a memory shortage is the most urgent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(crate) enum EvictionSignal {
    #[serde(rename = "memory.available")]
    Memory,
    /// The disk of the data folder.
    #[serde(rename = "nodefs.available")]
    NodeFs,
    #[serde(rename = "nodefs.inodesFree")]
    NodeFsInodes,
    /// The disk of the images, if it is a different one.
    #[serde(rename = "imagefs.available")]
    ImageFs,
    #[serde(rename = "imagefs.inodesFree")]
    ImageFsInodes,
    #[serde(rename = "pid.available")]
    Pids,
}

/// The resource by which pods are ranked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StarvedResource {
    Memory,
    EphemeralStorage,
    Inodes,
    Pids,
}

impl EvictionSignal {
    pub(crate) fn resource(self) -> StarvedResource {
        match self {
            Self::Memory => StarvedResource::Memory,
            Self::NodeFs | Self::ImageFs => StarvedResource::EphemeralStorage,
            Self::NodeFsInodes | Self::ImageFsInodes => StarvedResource::Inodes,
            Self::Pids => StarvedResource::Pids,
        }
    }

    /// Whether the amount is in bytes: messages then use binary suffixes such as `Mi`.
    pub(crate) fn is_bytes(self) -> bool {
        matches!(self.resource(), StarvedResource::Memory | StarvedResource::EphemeralStorage)
    }
}

impl StarvedResource {
    /// The name in messages.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::EphemeralStorage => "ephemeral-storage",
            Self::Inodes => "inodes",
            Self::Pids => "pids",
        }
    }
}
