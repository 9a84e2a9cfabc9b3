//! An ext4 image that is filled outside the folder of its volume, and then takes that folder's place.

use std::path::{Path, PathBuf};
use std::{fs, io};

use tokio::task::spawn_blocking;
use xebec_apimachinery::object::Object;
use xebec_files::rename_durably;
use xebec_volume_records::local_disk::{FolderContent, IMAGE_FILE};

use super::{DATA_FOLDER, disk_image, size_bytes};
use crate::config::eviction_thresholds::EvictionConfig;
use crate::host_mounts;
use crate::pod::volumes::error::VolumeError;
use crate::pod::volumes::external::mount_program::HostMount;

pub(crate) struct NewImage {
    folder: PathBuf,
    pub(crate) mount_point: PathBuf,
}

impl NewImage {
    /// Creates an empty one below `scratch`. After a failure, the caller removes that with its mounts.
    pub(crate) async fn mount(
        volume: &Object,
        scratch: &Path,
        eviction: &EvictionConfig,
    ) -> Result<Self, VolumeError> {
        let folder = scratch.join("folder");
        let mount_point = scratch.join("mount");
        fs::create_dir(&folder)?;
        let image = folder.join(IMAGE_FILE);
        disk_image::create(&image, size_bytes(volume), FolderContent::Ext4Image, eviction).await?;
        let source = image.display().to_string();
        HostMount { fs_type: "ext4".to_owned(), source, options: vec!["loop".to_owned()] }
            .mount_at(&mount_point)
            .await?;
        Ok(Self { folder, mount_point })
    }

    /// `files` is a folder in the image, which pods are to get. Returns the folder that has the image.
    pub(crate) async fn finish(self, files: PathBuf) -> io::Result<PathBuf> {
        spawn_blocking(move || {
            rename_durably(&files, &self.mount_point.join(DATA_FOLDER))?;
            host_mounts::unmount_all(|path| path == self.mount_point)?;
            Ok(self.folder)
        })
        .await?
    }
}
