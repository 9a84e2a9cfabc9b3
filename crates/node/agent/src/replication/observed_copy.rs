//! What a driver knows for one step. The record is read first, as the state machine requires.

use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_replication::{DeviceStatus, DiskState, LocalCopy};
use xebec_volume_records::replication::{CopyMember, CopyReport, CopySide, CopyWait, ReplicatedVolume};

use super::drbd::{BlockTransfer, KernelDevice, KernelStatus};
use super::node_copy::{CopyError, NodeCopy};
use crate::pod::volumes::local_disk::size_bytes;
use crate::replicated_devices::{CopyIdentity, ReplicatedDevice};

/// A volume, and this node's copy as it was just after that was read.
pub(super) struct ObservedCopy {
    pub(super) volume: Arc<Object>,
    pub(super) stored: ReplicatedVolume,
    pub(super) side: CopySide,
    /// `None` if the copy is missing.
    pub(super) identity: Option<CopyIdentity>,
    pub(super) attached: Option<(ReplicatedDevice, KernelDevice)>,
}

impl ObservedCopy {
    pub(super) fn read(
        copy: &NodeCopy<'_>,
        volume: Arc<Object>,
        stored: ReplicatedVolume,
    ) -> Result<Self, CopyError> {
        let side = stored.side_on(&copy.context.node_name).ok_or(CopyError::UnreadableRecord)?;
        if let Some(device) = copy.context.devices.get(copy.name).filter(|device| device.is_attached)
            && let Some(kernel) = KernelStatus::read_device(device.identity.number)?
        {
            let identity = Some(device.identity.clone());
            return Ok(Self { volume, stored, side, identity, attached: Some((device, kernel)) });
        }
        let folder = copy.folder();
        let identity = if folder.image().try_exists()? { folder.read_identity(copy.name)? } else { None };
        Ok(Self { volume, stored, side, identity, attached: None })
    }

    pub(super) fn peer(&self) -> &CopyMember {
        self.stored.member(self.side.peer())
    }

    pub(super) fn is_alone(&self) -> bool {
        self.stored.record.primary() == self.side && self.stored.record.is_primary_alone()
    }

    pub(super) fn local(&self) -> LocalCopy {
        match (&self.attached, &self.identity) {
            (Some((device, kernel)), _) => {
                LocalCopy::Attached(DeviceStatus { is_open: device.is_open, ..kernel.status })
            }
            (None, Some(_)) => LocalCopy::Detached,
            (None, None) => LocalCopy::Missing,
        }
    }

    /// Whether an image without an identity is the volume's data: no copy has ever existed, the first one is half made, or
    /// a restore has put it there.
    pub(super) fn awaits_first_copy(&self) -> bool {
        let is_new = self.stored.member(self.side).key.is_empty() && self.peer().key.is_empty();
        self.identity.is_none() && self.stored.record.primary() == self.side && (is_new || self.is_alone())
    }

    pub(super) fn report(&self, wait: CopyWait) -> CopyReport {
        let kernel = self.attached.as_ref().map(|(_, kernel)| kernel);
        let is_whole =
            kernel.is_some_and(|it| matches!(it.status.disk, DiskState::Consistent | DiskState::UpToDate));
        let missing_share = |bytes: u64| bytes.saturating_mul(100).div_ceil(size_bytes(&self.volume).max(1));
        let resyncing = kernel.filter(|it| it.transfer == Some(BlockTransfer::ResyncIntoThisCopy));
        let missing_percent = resyncing.map(|it| missing_share(it.marked_bytes));
        CopyReport {
            wait: (wait != CopyWait::Nothing).then_some(wait),
            is_usable: is_whole && !self.stored.record.is_current(self.side),
            resync_percent: missing_percent
                .and_then(|missing| 100_u64.saturating_sub(missing).try_into().ok()),
            error: String::new(),
        }
    }
}
