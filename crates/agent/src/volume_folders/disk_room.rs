//! The room for local disks: the size that all their images may have together.
//!
//! It is what is free above the eviction threshold, and what the images have taken. So it does not change when a disk
//! is created or deleted. The images of deleted claims count as room, and go when a new disk needs it.

use std::io;

use xebec_api::quantity::Quantity;
use xebec_model::local_disk::FolderContent;

use super::VolumeFolders;
use super::plan::LocalVolume;
use super::store::VolumeFolder;
use crate::pod::volumes::VolumeError;
use crate::pod::volumes::local_disk::{is_supported, reserved_bytes};

/// A node offers this much less than it has, in percent. It reports anew once that margin is used up, or has doubled.
const MARGIN_PERCENT: u64 = 5;

/// What a node tells the scheduler.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DiskRoom {
    /// The stored figure stays until the node has measured.
    #[default]
    Unknown,
    /// The host lacks the programs or the module.
    Unsupported,
    Mebibytes(u64),
}

impl DiskRoom {
    /// The report that follows a measurement. A disk in normal use changes it rarely.
    fn after_measuring(self, room_bytes: u64) -> Self {
        let room = room_bytes >> 20;
        let margin = room * MARGIN_PERCENT / 100;
        match self {
            Self::Mebibytes(offered) if (room - 2 * margin..=room).contains(&offered) => self,
            _ => Self::Mebibytes(room - margin),
        }
    }

    /// The value of the Node's annotation, as in a merge patch. `None` leaves it as it is.
    pub(crate) fn annotation(self) -> Option<serde_json::Value> {
        match self {
            Self::Unknown => None,
            Self::Unsupported => Some(serde_json::Value::Null),
            Self::Mebibytes(room) => {
                Some(Quantity::from_bytes(i64::try_from(room << 20).ok()?).to_string().into())
            }
        }
    }
}

impl VolumeFolders {
    /// Makes room for the disks that the leader has promised, and measures what is left.
    pub(super) async fn update_disk_room(&self) -> Result<(), VolumeError> {
        if !is_supported() {
            self.disk_room.send_if_modified(|room| std::mem::replace(room, DiskRoom::Unsupported) != *room);
            return Ok(());
        }
        self.make_room(|| self.lacks_promised_room()).await?;
        let usable_bytes = self.usable_bytes().map_err(VolumeError::at(self.root()))?;
        let inventory = self.take_inventory(self.cached_volumes()).await?;
        let has_image = |folder: &VolumeFolder| {
            folder.owner.as_ref().is_some_and(|it| it.content != FolderContent::Files)
        };
        let of_volumes = inventory.volumes.iter().map(LocalVolume::folder);
        let folders = of_volumes.chain(inventory.dispensable().into_iter().cloned()).filter(has_image);
        let image_bytes: u64 = folders.map(|folder| reserved_bytes(&self.store.path(&folder))).sum();
        self.disk_room.send_if_modified(|room| {
            let next = room.after_measuring(usable_bytes + image_bytes);
            std::mem::replace(room, next) != next
        });
        Ok(())
    }

    fn lacks_promised_room(&self) -> bool {
        // Measured first: an image that is reserved meanwhile must not count twice.
        let Ok(usable_bytes) = self.usable_bytes() else { return false };
        let missing_bytes = |volume: &LocalVolume| {
            let reserved = reserved_bytes(&self.store.path(&volume.folder()));
            // Without an image, the volume waits for a kept folder, or its data is lost.
            if reserved == 0 && !volume.awaits_format {
                return 0;
            }
            (volume.capacity_bytes - i128::from(reserved)).max(0)
        };
        let mut disks = self.cached_volumes();
        disks.retain(|volume| volume.owner.content != FolderContent::Files && !volume.is_to_be_deleted);
        disks.iter().map(missing_bytes).sum::<i128>() > i128::from(usable_bytes)
    }

    /// The root is created with the first volume.
    fn usable_bytes(&self) -> io::Result<u64> {
        let existing = self.root().ancestors().find(|folder| folder.exists());
        self.eviction.usable_disk_bytes(existing.unwrap_or(self.root()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_never_offers_more_than_it_has_and_ignores_small_changes() {
        let mut room = DiskRoom::Unknown;
        let offers = [1000, 960, 1040, 940, 1100, 0].map(|mebibytes: u64| {
            room = room.after_measuring(mebibytes << 20);
            room
        });
        assert_eq!(offers, [950, 950, 950, 893, 1045, 0].map(DiskRoom::Mebibytes));
    }
}
