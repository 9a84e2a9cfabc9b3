//! An ext4 image that is filled outside the folder of its volume, and then takes that folder's place.

use std::path::{Path, PathBuf};
use std::{fs, io};

use nix::sys::stat::{major, minor, stat};
use nix::sys::statvfs::statvfs;
use tokio::task::spawn_blocking;
use xebec_apimachinery::object::Object;
use xebec_file_tree::TreeReceiver;
use xebec_files::{create_folder, if_found, rename_durably};
use xebec_runtime::DiskUsage;
use xebec_volume_records::local_disk::{FolderContent, IMAGE_FILE};

use super::disk_image::{self, DiskLayout};
use super::loop_device::LoopDevice;
use super::{DATA_FOLDER, size_bytes};
use crate::config::eviction_thresholds::EvictionConfig;
use crate::host_mounts;
use crate::pod::volumes::error::VolumeError;
use crate::pod::volumes::external::mount_program::HostMount;

/// What a copy takes beside its files.
const COPY_OVERHEAD: DiskUsage = DiskUsage { bytes: 8192, inodes: 2 };

pub(crate) struct NewImage {
    folder: PathBuf,
    /// A [`TreeReceiver`] fills it.
    pub(crate) mount_point: PathBuf,
}

impl NewImage {
    /// Goes on with the one that an earlier attempt has left below `scratch`, or creates one that holds `files`.
    /// After a failure, the caller unmounts it.
    pub(crate) async fn mount(
        volume: &Object,
        scratch: &Path,
        files: DiskUsage,
        eviction: &EvictionConfig,
    ) -> Result<Self, VolumeError> {
        let new = Self { folder: scratch.join("folder"), mount_point: scratch.join("mount") };
        let has_earlier_files = new.mount_earlier().await.unwrap_or_else(|error| {
            tracing::info!(%error, "the image of an earlier attempt is of no use");
            false
        });
        if !has_earlier_files {
            new.create(size_bytes(volume), files, eviction).await?;
        }
        let copy = TreeReceiver::root_in(&new.mount_point);
        if !copy.try_exists()? {
            fs::rename(new.mount_point.join(DATA_FOLDER), copy)?;
        }
        Ok(new)
    }

    /// `files` is a folder in the image, which pods are to get. Returns the folder that has the image.
    pub(crate) async fn finish(self, files: PathBuf) -> io::Result<PathBuf> {
        let data = self.mount_point.join(DATA_FOLDER);
        spawn_blocking(move || rename_durably(&files, &data)).await??;
        self.unmount().await.map(|()| self.folder)
    }

    fn image(&self) -> PathBuf {
        self.folder.join(IMAGE_FILE)
    }

    /// Returns whether there is an image with any files.
    async fn mount_earlier(&self) -> Result<bool, VolumeError> {
        let image = self.image();
        if !image.try_exists()? {
            return Ok(false);
        }
        if LoopDevice::find(&image).await?.is_none() {
            disk_image::check_file_system(&image, &image).await?;
        }
        self.mount_image().await?;
        let has_entries = |folder: PathBuf| fs::read_dir(folder).is_ok_and(|mut it| it.next().is_some());
        Ok([TreeReceiver::root_in(&self.mount_point), self.mount_point.join(DATA_FOLDER)]
            .into_iter()
            .any(has_entries))
    }

    /// The last layout stays even if it seems too small, because `files` may be overestimated.
    async fn create(
        &self,
        size_bytes: u64,
        files: DiskUsage,
        eviction: &EvictionConfig,
    ) -> Result<(), VolumeError> {
        create_folder(&self.folder)?;
        for layout in DiskLayout::list_for(size_bytes, files.inodes) {
            self.unmount().await?;
            if_found(fs::remove_file(self.image()))?;
            disk_image::create_with_layout(
                &self.image(),
                size_bytes,
                FolderContent::Ext4Image,
                layout,
                eviction,
            )
            .await?;
            self.mount_image().await?;
            let room = statvfs(&self.mount_point).map_err(io::Error::from)?;
            if room.files_free() >= files.inodes + COPY_OVERHEAD.inodes
                && room.blocks_free() * room.fragment_size() > files.bytes + COPY_OVERHEAD.bytes
            {
                break;
            }
        }
        Ok(())
    }

    async fn mount_image(&self) -> Result<(), VolumeError> {
        let source = self.image().display().to_string();
        let mount = HostMount { fs_type: "ext4".to_owned(), source, options: vec!["loop".to_owned()] };
        mount.mount_at(&self.mount_point).await?;
        if let Err(error) = release_reserve(&self.mount_point) {
            tracing::debug!(%error, "failed to release the blocks that ext4 holds back");
        }
        Ok(())
    }

    async fn unmount(&self) -> io::Result<()> {
        let mount_point = self.mount_point.clone();
        spawn_blocking(move || host_mounts::unmount_all(|path| path == mount_point)).await?
    }
}

/// ext4 holds some blocks back, also from root. With them, the files of a disk that was full fit again. They are held
/// back again from the next mount on.
fn release_reserve(mount_point: &Path) -> io::Result<()> {
    let number = stat(mount_point)?.st_dev;
    let device = fs::read_link(format!("/sys/dev/block/{}:{}", major(number), minor(number)))?;
    fs::write(
        Path::new("/sys/fs/ext4").join(device.file_name().unwrap_or_default()).join("reserved_clusters"),
        "0",
    )
}

#[cfg(test)]
mod tests {
    use xebec_json::json;
    use xebec_tests::skips::root_or_skip;

    use super::*;

    #[tokio::test]
    async fn it_has_the_inodes_of_a_grown_disk_and_keeps_its_files_for_the_next_attempt() {
        if !root_or_skip("a loop device") {
            return;
        }
        let scratch = tempfile::tempdir_in("/var/tmp").expect("a folder");
        let volume = Object::from_typed(&json!({"spec": {"capacity": {"storage": "512Mi"}}}));
        // A new disk of this size has 32,768.
        let files = DiskUsage { bytes: 0, inodes: 40_000 };
        let eviction = EvictionConfig::for_shared_disk();
        let mount =
            async || NewImage::mount(&volume, scratch.path(), files, &eviction).await.expect("mounted");

        let first = mount().await;
        let copy = TreeReceiver::root_in(&first.mount_point);
        let free_inodes = statvfs(&copy).expect("measured").files_free();
        fs::write(copy.join("table"), "rows").expect("written");
        first.unmount().await.expect("unmounted");
        // One attempt was interrupted in the copy, and the next one while it waited for the pods.
        mount().await.finish(copy.clone()).await.expect("finished");
        let last = mount().await;
        let found = fs::read_to_string(copy.join("table"));
        last.unmount().await.expect("unmounted");
        assert!(free_inodes >= files.inodes, "{free_inodes}");
        assert_eq!(found.expect("it has stayed"), "rows");
    }
}
