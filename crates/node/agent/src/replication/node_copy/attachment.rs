//! Creates and removes the devices of a copy: a loop device on its image, and DRBD's on that.

use std::io;

use super::connection::disconnect;
use super::{CopyError, NodeCopy, check_host};
use crate::pod::volumes::local_disk::loop_device::LoopDevice;
use crate::replicated_devices::{ReplicatedDevice, ReplicatedDevices};
use crate::replication::backing_disk;
use crate::replication::copy_folder::CopyFolder;
use crate::replication::drbd::{self, DrbdResource, KernelStatus};

impl NodeCopy<'_> {
    pub(super) async fn attach(&self) -> Result<(), CopyError> {
        check_host()?;
        drbd::load_module().await?;
        // An earlier attempt may have left some of it.
        self.detach().await?;
        let folder = self.folder();
        let mut identity = folder.read_identity(self.name)?.ok_or(CopyError::Gone)?;
        if let Some(earlier_bytes) = identity.earlier_bytes.take() {
            folder.undo_unused_growth(earlier_bytes)?;
            folder.write_identity(&identity).await?;
        }
        let numbering = self.context.numbering.lock().await;
        // Another copy may have taken its number while its folder was set aside.
        if self.context.devices.list().iter().any(|other| other.identity.number == identity.number) {
            identity.number =
                CopyFolder::new_identity(self.name, "", &[], &self.context.devices.list())?.number;
            folder.write_identity(&identity).await?;
        }
        let resource = DrbdResource::new(&identity);
        let device = ReplicatedDevice {
            folder: folder.path.clone(),
            identity,
            is_attached: false,
            is_open: false,
            link: None,
        };
        self.context.devices.put(&device)?;
        drop(numbering);
        let disk = backing_disk::attach(&folder.image()).await?;
        if folder.is_blank()? {
            resource.write_blank_metadata(&disk.path).await?;
        }
        resource.attach(&disk.path).await?;
        self.edit_device(|device| device.is_attached = true)
    }

    pub(super) async fn detach(&self) -> Result<(), CopyError> {
        let Some(device) = self.context.devices.get(self.name) else { return Ok(()) };
        end_stall(&self.context.devices, &device).await?;
        self.unmount().await?;
        remove_device(&device).await?;
        Ok(self.context.devices.remove(self.name)?)
    }

    /// Removes the device of a volume that is gone, unless pods can go on with it. Returns whether it has.
    pub(in crate::replication) async fn retire(&self) -> Result<bool, CopyError> {
        let Some(device) = self.context.devices.get(self.name) else { return Ok(true) };
        if !is_stalled(&device)? && self.serves_pods()? {
            return Ok(false);
        }
        tracing::info!(volume = self.name, "removing the device of a replicated volume");
        self.close().await?;
        self.detach().await.map(|()| true)
    }

    pub(in crate::replication) fn is_stalled_or_half_removed(&self) -> io::Result<bool> {
        let Some(device) = self.context.devices.get(self.name) else { return Ok(false) };
        Ok(!device.is_attached || is_stalled(&device)?)
    }
}

pub(in crate::replication) fn is_stalled(device: &ReplicatedDevice) -> io::Result<bool> {
    Ok(KernelStatus::read_device(device.identity.number)?.is_some_and(|it| it.status.is_suspended))
}

/// The first step of a removal. No pod may run with the device.
pub(in crate::replication) async fn end_stall(
    devices: &ReplicatedDevices,
    device: &ReplicatedDevice,
) -> io::Result<()> {
    // If the removal is interrupted, no driver takes it for a device that stalls without its peer.
    devices.put(&ReplicatedDevice { is_attached: false, is_open: false, ..device.clone() })?;
    disconnect(device).await?;
    if is_stalled(device)? {
        DrbdResource::new(&device.identity).resume().await?;
    }
    Ok(())
}

/// Removes a device that is neither connected nor mounted, and its loop device, as far as they exist.
pub(in crate::replication) async fn remove_device(device: &ReplicatedDevice) -> io::Result<()> {
    if KernelStatus::read()?.is_some() {
        DrbdResource::new(&device.identity).remove().await?;
    }
    match LoopDevice::find(&CopyFolder { path: device.folder.clone() }.image()).await? {
        Some(disk) => disk.detach().await,
        None => Ok(()),
    }
}
