//! Creates the files of a copy: a blank one that its peer fills, or the first one of a volume.

use std::io;

use xebec_apimachinery::object::Object;
use xebec_volume_records::local_disk::FolderContent;
use xebec_volume_records::replication::CopyMember;

use super::{CopyError, NodeCopy, check_host};
use crate::pod::volumes::local_disk::loop_device::LoopDevice;
use crate::pod::volumes::local_disk::{self, disk_image};
use crate::replicated_devices::CopyIdentity;
use crate::replication::copy_folder::CopyFolder;
use crate::replication::drbd::{self, DrbdResource};

impl NodeCopy<'_> {
    fn create_identity(&self, peer: &CopyMember) -> io::Result<CopyIdentity> {
        let volumes = self.context.folders.replicated_volumes.borrow().clone();
        let others = Vec::from_iter(volumes.iter().map(|it| self.context.folders.root().join(it.name())));
        CopyFolder::new_identity(self.name, &peer.node, &others, &self.context.devices.list())
    }

    pub(super) async fn create_blank(&self, volume: &Object, peer: &CopyMember) -> Result<(), CopyError> {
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
    pub(in crate::replication) async fn format(&self, volume: &Object) -> Result<(), CopyError> {
        tracing::info!(volume = self.name, "creating the image of a replicated volume");
        check_host()?;
        self.context.folders.pod_volumes.provide_folder(volume)?;
        let size_bytes = local_disk::size_bytes(volume);
        let eviction = &self.context.folders.eviction;
        Ok(disk_image::create(&self.folder().image(), size_bytes, FolderContent::Ext4Image, eviction).await?)
    }

    /// Turns an image with a whole file system into the first copy.
    pub(in crate::replication) async fn adopt_image(
        &self,
        volume: &Object,
        peer: &CopyMember,
    ) -> Result<(), CopyError> {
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
}
