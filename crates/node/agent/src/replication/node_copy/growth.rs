//! Grows the image of a copy, and has DRBD move its metadata to the new end.

use std::fs;

use xebec_apimachinery::object::Object;

use super::{CopyError, NodeCopy};
use crate::pod::volumes::local_disk;
use crate::pod::volumes::local_disk::loop_device::LoopDevice;
use crate::replication::drbd;

impl NodeCopy<'_> {
    /// Whether the image is too short for the volume, or DRBD does not know its new length yet.
    pub(in crate::replication) fn lacks_room(&self, volume: &Object) -> Result<bool, CopyError> {
        let length = fs::metadata(self.folder().image())?.len();
        Ok(self.device()?.identity.earlier_bytes.is_some()
            || length < drbd::image_bytes(local_disk::size_bytes(volume)))
    }

    /// One growth ends before the next begins, so the metadata is always at the present end or at the earlier one.
    pub(in crate::replication) async fn reserve_growth(&self, volume: &Object) -> Result<(), CopyError> {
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
    pub(in crate::replication) async fn finish_growth(&self, is_alone: bool) -> Result<(), CopyError> {
        let folder = self.folder();
        LoopDevice::find(&folder.image()).await?.ok_or(CopyError::Gone)?.follow_image_size().await?;
        self.resource()?.resize(is_alone).await?;
        folder.flush().await?;
        self.edit_identity(|identity| identity.earlier_bytes = None).await
    }
}
