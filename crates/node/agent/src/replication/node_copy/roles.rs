//! Lets a copy go on alone, and takes one away from its pods.

use std::io;
use std::time::Duration;

use tokio::time::timeout;
use xebec_replication::DeviceRole;

use super::{CopyError, NodeCopy};
use crate::pod::volumes::VolumeError;
use crate::replication::drbd::KernelDevice;

/// An unmount hangs while the device is stalled, and only a later step ends the stall.
const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(3);

impl NodeCopy<'_> {
    pub(super) async fn go_on_alone(&self) -> Result<(), CopyError> {
        let resource = self.resource()?;
        let KernelDevice { status, is_outdated, .. } = self.kernel_device()?;
        if status.role == DeviceRole::Secondary {
            resource.promote_alone(is_outdated).await?;
        }
        if self.kernel_device()?.status.is_suspended {
            resource.resume().await?;
        }
        Ok(())
    }

    /// A pod that sets the volume up writes its record first, and then looks whether it is open. So it either finds the
    /// volume closed, or is found here.
    pub(super) async fn close(&self) -> Result<(), CopyError> {
        let mut device = self.device()?;
        device.is_open = false;
        // An agent that is killed now finds it open, and kills the pods again.
        self.context.devices.announce(&device);
        let killed = self.kill_users().await;
        device.is_open = killed.is_err();
        self.context.devices.put(&device)?;
        killed
    }

    async fn kill_users(&self) -> Result<(), CopyError> {
        for uid in self.find_users()? {
            tracing::warn!(
                volume = self.name,
                pod_uid = uid,
                "killing a pod whose volume has left this node"
            );
            self.context.runtime.kill_sandbox(&uid).await.map_err(VolumeError::from)?;
        }
        Ok(())
    }

    pub(in crate::replication) fn serves_pods(&self) -> Result<bool, VolumeError> {
        Ok(self.context.devices.get(self.name).is_some_and(|device| device.is_open)
            && !self.find_users()?.is_empty())
    }

    fn find_users(&self) -> Result<Vec<String>, VolumeError> {
        self.context.folders.pod_volumes.records.find_users(&self.folder().path)
    }

    pub(super) async fn unmount(&self) -> io::Result<()> {
        timeout(UNMOUNT_TIMEOUT, self.context.folders.pod_volumes.unmount_disk(self.name)).await?
    }
}
