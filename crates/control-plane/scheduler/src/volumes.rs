//! Where a pod's PersistentVolumeClaims let it run, and what must be written before it can.
//!
//! A claim of a `WaitForFirstConsumer` class gets its volume only once the pod has a node. The scheduler
//! then reserves a free volume for it, or names the node for the provisioner. Binding the claim is left to
//! the controllers.

mod attach_limits;
mod claim_info;
mod disk_room;
mod inventory;
mod storage_class;
mod volume_conflict;
mod volume_fit;
mod volume_info;

pub(crate) use claim_info::ClaimUse;
pub(crate) use inventory::StorageInventory;
pub use volume_conflict::{ClaimProblem, VolumeConflict};
pub(crate) use volume_fit::VolumeFit;

#[cfg(test)]
mod tests;
