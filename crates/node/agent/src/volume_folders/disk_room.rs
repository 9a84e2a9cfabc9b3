//! The room for local disks: the size that all their images may have together.
//!
//! It is what is free above the eviction threshold, and what the images have taken. So it does not change when a disk
//! is created or deleted. The images of deleted claims count as room, and go when a new disk needs it.

use std::io;

use xebec_runtime::DiskUsage;
use xebec_volume_records::local_disk::FolderContent;

use super::VolumeFolders;
use super::plan::{FolderInventory, LocalVolume};
use super::store::VolumeFolder;
use crate::node::disk_room::DiskRoom;
use crate::pod::volumes::VolumeError;
use crate::pod::volumes::local_disk::{is_supported, reserved_bytes};

impl VolumeFolders {
    /// Makes room for the disks that the leader has promised, and measures what is left.
    pub(super) async fn update_disk_room(&self, inventory: &FolderInventory) -> Result<(), VolumeError> {
        if !is_supported() {
            self.disk_room.send_if_modified(|room| std::mem::replace(room, DiskRoom::Unsupported) != *room);
            return Ok(());
        }
        self.make_room(|| DiskUsage::from_bytes(self.lacking_bytes())).await?;
        let usable_bytes = self.usable_bytes().map_err(VolumeError::at(self.root()))?;
        // An undo can give a volume an image that is larger than what the scheduler subtracts for it.
        let counted_bytes = |disk: &LocalVolume| {
            self.reserved_bytes(&disk.folder()).min(disk.capacity_bytes.try_into().unwrap_or(u64::MAX))
        };
        let image_bytes =
            self.disks().iter().map(counted_bytes).sum::<u64>() + self.kept_image_bytes(inventory);
        self.disk_room.send_if_modified(|room| {
            let next = room.after_measuring(usable_bytes + image_bytes);
            std::mem::replace(room, next) != next
        });
        Ok(())
    }

    /// How much more the promised disks need than is free.
    fn lacking_bytes(&self) -> u64 {
        // Measured first: an image that is reserved meanwhile must not count twice.
        let usable_bytes = self.usable_bytes();
        let deficit_bytes = self.eviction.lacking_disk_bytes(self.root(), 0);
        match (self.promised_bytes(), usable_bytes, deficit_bytes) {
            (promised @ 1.., Ok(usable), Ok(deficit)) => {
                promised.saturating_add(deficit).saturating_sub(usable)
            }
            _ => 0,
        }
    }

    /// What the images of this node's disks are still to take.
    fn promised_bytes(&self) -> u64 {
        let missing_bytes = |disk: &LocalVolume| {
            let reserved = self.reserved_bytes(&disk.folder());
            // Without an image, the volume waits for a kept folder, or its data is lost.
            if disk.is_to_be_deleted || reserved == 0 && !disk.awaits_format {
                return 0;
            }
            (disk.capacity_bytes - i128::from(reserved)).max(0)
        };
        self.disks().iter().map(missing_bytes).sum::<i128>().try_into().unwrap_or(u64::MAX)
    }

    fn kept_image_bytes(&self, inventory: &FolderInventory) -> u64 {
        inventory.dispensable().into_iter().map(|folder| self.reserved_bytes(folder)).sum()
    }

    fn disks(&self) -> Vec<LocalVolume> {
        let mut volumes = self.cached_volumes();
        volumes.retain(|volume| volume.owner.content != FolderContent::Files);
        volumes
    }

    /// A pod can give any of its files the name of an image.
    fn reserved_bytes(&self, folder: &VolumeFolder) -> u64 {
        let has_image = folder.owner.as_ref().is_some_and(|owner| owner.content != FolderContent::Files);
        if has_image { reserved_bytes(&self.store.path(folder)) } else { 0 }
    }

    /// The root is created with the first volume.
    fn usable_bytes(&self) -> io::Result<u64> {
        let existing = self.root().ancestors().find(|folder| folder.exists());
        self.eviction.usable_disk_bytes(existing.unwrap_or(self.root()))
    }
}
