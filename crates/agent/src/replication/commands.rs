//! Carries out the commands of the state machine on one copy. Each may be interrupted, and then be repeated.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use tokio::time::timeout;
use xebec_api::object::Object;
use xebec_model::local_disk::FolderContent;
use xebec_replication::{CopyCommand, CopyMember, DeviceRole, LinkState};
use xebec_runtime::VolumeLink;

use super::copy_folder::CopyFolder;
use super::drbd::{self, DrbdResource, KernelDevice, KernelStatus};
use super::{ReplicationContext, host_support, links};
use crate::pod::volumes::VolumeError;
use crate::pod::volumes::local_disk::loop_device::LoopDevice;
use crate::pod::volumes::local_disk::{self, disk_image};
use crate::replicated_devices::{CopyIdentity, ReplicatedDevice};

/// An unmount hangs while the device is stalled, and only a later step ends the stall.
const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(3);
const FIREWALL_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
pub(super) enum CopyError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Volume(#[from] VolumeError),
    #[error("the masters have not taken the commit: {0}")]
    Commit(#[from] xebec_client::ApiError),
    #[error("the volume has no valid record with this node: upgrade the node")]
    UnreadableRecord,
    #[error("the host cannot have replicated volumes: {0}")]
    Unsupported(&'static str),
    #[error("the copy or its device has just gone")]
    Gone,
    #[error("node {0} has no address that this node can reach")]
    NoRoute(String),
    #[error(
        "the masters' record is older than this copy, whose peer was on node {0}: that node may have newer data, in the \
         image that `xctl volume list -o wide` shows"
    )]
    OtherPeer(String),
}

/// One volume's copy on this node, whether or not it exists.
pub(super) struct NodeCopy<'a> {
    pub(super) context: &'a ReplicationContext,
    pub(super) name: &'a str,
}

impl NodeCopy<'_> {
    pub(super) fn folder(&self) -> CopyFolder {
        CopyFolder { path: self.context.folders.root().join(self.name) }
    }

    fn device(&self) -> Result<ReplicatedDevice, CopyError> {
        self.context.devices.get(self.name).ok_or(CopyError::Gone)
    }

    fn resource(&self) -> Result<DrbdResource, CopyError> {
        Ok(DrbdResource::new(&self.device()?.identity))
    }

    fn kernel_device(&self) -> Result<KernelDevice, CopyError> {
        KernelStatus::read_device(self.device()?.identity.number)?.ok_or(CopyError::Gone)
    }

    fn edit_device(&self, change: impl FnOnce(&mut ReplicatedDevice)) -> Result<(), CopyError> {
        let mut device = self.device()?;
        change(&mut device);
        Ok(self.context.devices.put(&device)?)
    }

    /// For a copy that has a device.
    pub(super) async fn edit_identity(
        &self,
        change: impl FnOnce(&mut CopyIdentity),
    ) -> Result<(), CopyError> {
        let earlier = self.device()?.identity;
        let mut identity = earlier.clone();
        change(&mut identity);
        if identity != earlier {
            self.folder().write_identity(&identity).await?;
        }
        self.edit_device(|device| device.identity = identity)
    }

    pub(super) async fn run(
        &self,
        command: CopyCommand,
        volume: &Object,
        peer: &CopyMember,
    ) -> Result<(), CopyError> {
        tracing::info!(volume = self.name, ?command, "changing the copy of a replicated volume");
        match command {
            CopyCommand::Create => Box::pin(self.create_blank(volume, peer)).await,
            CopyCommand::Remove => {
                Box::pin(self.detach()).await?;
                Ok(self.folder().remove_files().await?)
            }
            CopyCommand::Attach => Box::pin(self.attach()).await,
            CopyCommand::Detach => Box::pin(self.detach()).await,
            CopyCommand::Connect { discards_changes } => {
                Box::pin(self.connect(volume, peer, discards_changes)).await
            }
            CopyCommand::Disconnect => Ok(disconnect(&self.device()?).await?),
            CopyCommand::Flush => Ok(self.folder().flush().await?),
            CopyCommand::Promote => Ok(self.resource()?.promote().await?),
            CopyCommand::GoOnAlone => Box::pin(self.go_on_alone()).await,
            CopyCommand::Open { epoch } => {
                self.edit_identity(|identity| identity.epoch = epoch).await?;
                self.edit_device(|device| device.is_open = true)
            }
            CopyCommand::Close => self.close().await,
            CopyCommand::EndStall => Ok(self.resource()?.resume().await?),
            CopyCommand::Demote => {
                self.unmount().await?;
                Ok(self.resource()?.demote().await?)
            }
        }
    }

    fn create_identity(&self, peer: &CopyMember) -> io::Result<CopyIdentity> {
        let volumes = self.context.folders.replicated_volumes.borrow().clone();
        let others = Vec::from_iter(volumes.iter().map(|it| self.context.folders.root().join(it.name())));
        CopyFolder::new_identity(self.name, &peer.node, &others, &self.context.devices.list())
    }

    async fn create_blank(&self, volume: &Object, peer: &CopyMember) -> Result<(), CopyError> {
        check_host()?;
        let folder = self.folder();
        self.context.folders.pod_volumes.provide_blank_folder(volume)?;
        folder.remove_files().await?;
        let numbering = self.context.numbering.lock().await;
        folder.write_identity(&self.create_identity(peer)?).await?;
        drop(numbering);
        let image_bytes = drbd::image_bytes(local_disk::size_bytes(volume));
        Ok(disk_image::create(
            &folder.image(),
            image_bytes,
            FolderContent::RawImage,
            &self.context.folders.eviction,
        )
        .await?)
    }

    /// Creates the empty file system of a new volume.
    pub(super) async fn format(&self, volume: &Object) -> Result<(), CopyError> {
        tracing::info!(volume = self.name, "creating the image of a replicated volume");
        check_host()?;
        self.context.folders.pod_volumes.provide_folder(volume)?;
        let size_bytes = local_disk::size_bytes(volume);
        let eviction = &self.context.folders.eviction;
        Ok(disk_image::create(&self.folder().image(), size_bytes, FolderContent::Ext4Image, eviction).await?)
    }

    /// Turns an image with a whole file system into the first copy.
    pub(super) async fn adopt_image(&self, volume: &Object, peer: &CopyMember) -> Result<(), CopyError> {
        tracing::info!(volume = self.name, "making an image the first copy of a replicated volume");
        check_host()?;
        let folder = self.folder();
        let image = folder.image();
        let image_bytes = drbd::image_bytes(local_disk::size_bytes(volume));
        local_disk::reserve(&image, image_bytes, &self.context.folders.eviction).await?;
        let _numbering = self.context.numbering.lock().await;
        let identity = self.create_identity(peer)?;
        let disk = LoopDevice::attach(&image).await?;
        let written = DrbdResource::new(&identity).write_first_metadata(&disk.path).await;
        disk.detach().await.and(written)?;
        folder.flush().await?;
        Ok(folder.write_identity(&identity).await?)
    }

    async fn attach(&self) -> Result<(), CopyError> {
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
        let disk = LoopDevice::attach(&folder.image()).await?;
        disk.try_direct_io().await;
        refuse_discards(&disk.path);
        if folder.is_blank()? {
            resource.write_blank_metadata(&disk.path).await?;
        }
        resource.attach(&disk.path).await?;
        self.edit_device(|device| device.is_attached = true)
    }

    async fn detach(&self) -> Result<(), CopyError> {
        let Some(device) = self.context.devices.get(self.name) else { return Ok(()) };
        remove_device(&device).await?;
        Ok(self.context.devices.remove(self.name)?)
    }

    /// The addresses that the copy should use now.
    pub(super) fn plan_link(
        &self,
        identity: &CopyIdentity,
        peer: &CopyMember,
    ) -> Result<VolumeLink, CopyError> {
        let node = self.context.nodes.get("", &peer.node);
        let network = self.context.network.borrow();
        let link = network
            .as_ref()
            .zip(node)
            .and_then(|(network, node)| links::plan_link(network, identity.number, &node, peer.port));
        link.ok_or_else(|| CopyError::NoRoute(peer.node.clone()))
    }

    async fn connect(
        &self,
        volume: &Object,
        peer: &CopyMember,
        discards_changes: bool,
    ) -> Result<(), CopyError> {
        // DRBD refuses a disk that is smaller than the volume has become meanwhile.
        let grow = async {
            self.reserve_growth(volume).await?;
            self.finish_growth(false).await
        };
        if self.lacks_room(volume)?
            && let Err(error) = grow.await
        {
            tracing::warn!(volume = self.name, %error, "failed to grow the copy of a replicated volume");
        }
        let identity = self.device()?.identity;
        let link = self.plan_link(&identity, peer)?;
        let secret = links::derive_secret(&identity, peer).ok_or(CopyError::UnreadableRecord)?;
        self.edit_device(|device| device.link = Some(link))?;
        let mut network = self.context.network.clone();
        let is_guarded = network.wait_for(|it| it.as_ref().is_some_and(|it| it.volume_links.contains(&link)));
        if timeout(FIREWALL_TIMEOUT, is_guarded).await.is_err() {
            return Err(io::Error::other("the firewall has no rule for the volume's port yet").into());
        }
        Ok(self.resource()?.connect(link, &secret, discards_changes).await?)
    }

    async fn go_on_alone(&self) -> Result<(), CopyError> {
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
    async fn close(&self) -> Result<(), CopyError> {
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

    fn find_users(&self) -> Result<Vec<String>, VolumeError> {
        self.context.folders.pod_volumes.records.find_users(&self.folder().path)
    }

    async fn unmount(&self) -> io::Result<()> {
        timeout(UNMOUNT_TIMEOUT, self.context.folders.pod_volumes.unmount_disk(self.name)).await?
    }

    /// Removes the device of a volume that is gone, unless pods can go on with it. Returns whether it has.
    pub(super) async fn retire(&self) -> Result<bool, CopyError> {
        let Some(device) = self.context.devices.get(self.name) else { return Ok(true) };
        let is_stalled =
            KernelStatus::read_device(device.identity.number)?.is_some_and(|it| it.status.is_suspended);
        if device.is_open && !is_stalled && !self.find_users()?.is_empty() {
            return Ok(false);
        }
        tracing::info!(volume = self.name, "removing the device of a replicated volume");
        self.close().await?;
        end_stall(&device).await?;
        self.unmount().await?;
        self.detach().await.map(|()| true)
    }

    /// Whether the image is too short for the volume, or DRBD does not know its new length yet.
    pub(super) fn lacks_room(&self, volume: &Object) -> Result<bool, CopyError> {
        let length = fs::metadata(self.folder().image())?.len();
        Ok(self.device()?.identity.earlier_bytes.is_some()
            || length < drbd::image_bytes(local_disk::size_bytes(volume)))
    }

    /// One growth ends before the next begins, so the metadata is always at the present end or at the earlier one.
    pub(super) async fn reserve_growth(&self, volume: &Object) -> Result<(), CopyError> {
        let image = self.folder().image();
        let length = fs::metadata(&image)?.len();
        if self.device()?.identity.earlier_bytes.is_none_or(|earlier| earlier == length) {
            self.edit_identity(|identity| identity.earlier_bytes = Some(length)).await?;
            let image_bytes = drbd::image_bytes(local_disk::size_bytes(volume));
            local_disk::reserve(&image, image_bytes, &self.context.folders.eviction).await?;
        }
        Ok(())
    }

    /// For a copy that is disconnected.
    pub(super) async fn finish_growth(&self, is_alone: bool) -> Result<(), CopyError> {
        let folder = self.folder();
        LoopDevice::find(&folder.image()).await?.ok_or(CopyError::Gone)?.follow_image_size().await?;
        self.resource()?.resize(is_alone).await?;
        folder.flush().await?;
        self.edit_identity(|identity| identity.earlier_bytes = None).await
    }
}

fn check_host() -> Result<(), CopyError> {
    host_support::find().cure().map_or(Ok(()), |cure| Err(CopyError::Unsupported(cure)))
}

/// A discard would give the reserved space back to the host.
fn refuse_discards(disk: &Path) {
    let limit =
        Path::new("/sys/block").join(disk.file_name().unwrap_or_default()).join("queue/discard_max_bytes");
    if let Err(error) = fs::write(&limit, "0") {
        tracing::debug!(file = %limit.display(), %error, "the loop device takes discards");
    }
}

async fn disconnect(device: &ReplicatedDevice) -> io::Result<()> {
    let status = KernelStatus::read_device(device.identity.number)?;
    match device.link {
        Some(link) if status.is_some_and(|it| it.status.link != LinkState::StandAlone) => {
            DrbdResource::new(&device.identity).disconnect(link).await
        }
        _ => Ok(()),
    }
}

/// No pod may run with the device.
async fn end_stall(device: &ReplicatedDevice) -> io::Result<()> {
    disconnect(device).await?;
    if KernelStatus::read_device(device.identity.number)?.is_some_and(|it| it.status.is_suspended) {
        DrbdResource::new(&device.identity).resume().await?;
    }
    Ok(())
}

/// Removes a device that is not mounted, and its loop device, as far as they exist.
pub(super) async fn remove_device(device: &ReplicatedDevice) -> io::Result<()> {
    end_stall(device).await?;
    if KernelStatus::read()?.is_some() {
        DrbdResource::new(&device.identity).remove().await?;
    }
    match LoopDevice::find(&CopyFolder { path: device.folder.clone() }.image()).await? {
        Some(disk) => disk.detach().await,
        None => Ok(()),
    }
}
