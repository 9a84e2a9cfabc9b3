//! Mounts and grows the file system of a replicated volume, on the device that the copy's driver has opened.

use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use xebec_apimachinery::object::Object;
use xebec_model::persistent_volume::spec::MOUNT_OPTIONS;
use xebec_volume_records::local_disk::IMAGE_FILE;

use super::{LocalDisks, disk_image, size_bytes};
use crate::pod::volumes::error::VolumeError;
use crate::pod::volumes::external::mount_program::HostMount;
use crate::replicated_devices::{DeviceTable, ReplicatedDevice};

/// A pod usually arrives a moment before its copy has taken over, or has grown. After this time, it reports the wait.
const PATIENCE: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// They come last, so that they win. `replication::backing_disk` says why a flush does harm, and is needless.
const WITHOUT_FLUSHES: [&str; 2] = ["nobarrier", "noinit_itable"];

impl LocalDisks {
    pub(super) async fn wait_until_open(&self, volume: &Object) -> Result<(), VolumeError> {
        let is_open = |table: &DeviceTable| table.get(volume.name()).is_some_and(|device| device.is_open);
        // The next line reports a timeout.
        let _ = timeout(PATIENCE, self.devices.subscribe().wait_for(is_open)).await;
        self.open_device(volume).map(drop)
    }

    fn open_device(&self, volume: &Object) -> Result<ReplicatedDevice, VolumeError> {
        let device = self.devices.get(volume.name()).filter(|device| device.is_open);
        device.ok_or_else(|| VolumeError::CopyNotOpen(volume.name().to_owned()))
    }

    pub(super) async fn mount_replicated(
        &self,
        volume: &Object,
        mount_point: &Path,
    ) -> Result<(), VolumeError> {
        let device = self.open_device(volume)?;
        let path = device.path();
        let image = device.folder.join(IMAGE_FILE);
        // `e2fsck` sends flushes, so the kernel replays the journal of a sound file system. A container with a copy of the
        // host's mounts may still hold the file system. `mount` then joins it.
        if !disk_image::is_marked_sound(&image).await? && !is_mounted_anywhere(&path)? {
            let checked = disk_image::check_file_system(&image, &path).await;
            checked.map_err(|source| VolumeError::DamagedDisk { image: path.clone(), source })?;
        }
        let options = MOUNT_OPTIONS.get(volume).chain(WITHOUT_FLUSHES).map(str::to_owned).collect();
        HostMount { fs_type: "ext4".to_owned(), source: path.display().to_string(), options }
            .mount_at(mount_point)
            .await
    }

    /// The drivers grow the copies.
    pub(super) async fn grow_replicated(&self, volume: &Object) -> io::Result<()> {
        let device = self.open_device(volume).map_err(io::Error::other)?;
        let grown = async {
            while device.size_bytes()? < size_bytes(volume) {
                sleep(POLL_INTERVAL).await;
            }
            io::Result::Ok(())
        };
        let too_slow = |_| io::Error::other("one of its two copies has not grown yet");
        timeout(PATIENCE, grown).await.map_err(too_slow)??;
        disk_image::grow_file_system(&device.path()).await
    }
}

fn is_mounted_anywhere(device: &Path) -> io::Result<bool> {
    match File::options().read(true).custom_flags(libc::O_EXCL).open(device) {
        Err(error) if error.kind() == io::ErrorKind::ResourceBusy => Ok(true),
        opened => opened.map(|_| false),
    }
}
