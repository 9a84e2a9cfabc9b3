//! The volumes of the class `local-disk`: ext4, or a raw device, on a loop device over a reserved file.
//!
//! ```text
//!   set up    record ─► create the image, if the volume allows it ─► withdraw that permission ─► open ─► grow
//!   release   close, for the last pod ─► no record
//! ```
//!
//! Only the volume's annotation allows an empty image, and no pod gets the image while it does. So a lost image is
//! never replaced by an empty one. An image that exists is never formatted, whatever a restored backup says.
//!
//! [`crate::replication`] makes the image and the device of a replicated volume. Only its mount is made here.

pub(crate) mod disk_image;
mod growth;
pub(crate) mod loop_device;
mod new_image;
mod replicated_mount;

use std::io;
use std::path::Path;
use std::sync::Arc;

use tokio::task::spawn_blocking;
use xebec_apimachinery::object::Object;
use xebec_client::{Client, Patch};
use xebec_file_tree::remove_tree;
use xebec_files::if_found;
use xebec_json::json;
use xebec_messages::missing_data::MissingDataCause;
use xebec_model::persistent_volume::{KIND as VOLUMES, spec};
use xebec_model::storage::capacity_bytes;
use xebec_shares::KeyedLocks;
use xebec_volume_records::local_disk::{FORMATTED, FolderContent, IMAGE_FILE, awaits_format};
use xebec_volume_records::replicated::is_replicated;

pub(crate) use self::disk_image::{DATA_FOLDER, reserve, reserved_bytes};
pub(super) use self::growth::SettledSizes;
use self::loop_device::LoopDevice;
pub(crate) use self::new_image::NewImage;
use super::host_program;
use super::mount_program::{self, HostMount};
use super::records::{VolumeBackend, VolumeRecord, VolumeRecords};
use super::request::VolumeRequest;
use super::use_marks::missing_data;
use crate::config::eviction_thresholds::EvictionConfig;
use crate::data_dir::{DataDir, INCOMING};
use crate::host_mounts;
use crate::plugins::kubelet_dir::KubeletDir;
use crate::pod::volumes::error::VolumeError;
use crate::replicated_devices::ReplicatedDevices;

const PROGRAMS: [&str; 5] = ["mkfs.ext4", "e2fsck", "resize2fs", "losetup", "flock"];

/// Whether this host has what local disks need.
pub(crate) fn is_supported() -> bool {
    Path::new("/dev/loop-control").exists() && PROGRAMS.into_iter().all(host_program::is_installed)
}

/// Detaches the raw devices of pods that have been killed. A mounted disk detaches itself with its last mount.
pub(crate) async fn detach_raw_devices(data_dir: &DataDir) -> io::Result<()> {
    for record in VolumeRecords::new(data_dir.volume_records()).list().map_err(io::Error::other)? {
        if let VolumeRecord { backend: VolumeBackend::LocalDisk { image }, is_block: true, .. } = record {
            LoopDevice::detach_pinned(&image).await?;
        }
    }
    Ok(())
}

/// Whether the kernel may still write to the image in a folder, as for a container with a copy of the host's mounts.
pub(super) async fn is_attached(folder: &Path) -> io::Result<bool> {
    Ok(LoopDevice::find(&folder.join(IMAGE_FILE)).await?.is_some())
}

pub(super) struct LocalDisks {
    pub(super) client: Client,
    pub(super) kubelet_dir: KubeletDir,
    pub(super) records: Arc<VolumeRecords>,
    pub(super) eviction: EvictionConfig,
    pub(super) turns: Arc<KeyedLocks>,
    pub(super) settled: SettledSizes,
    pub(super) devices: ReplicatedDevices,
}

impl LocalDisks {
    /// `folder` is the volume's local-path folder, which exists. The caller has the volume's turn.
    pub(super) async fn set_up(
        &self,
        request: &VolumeRequest,
        folder: &Path,
    ) -> Result<VolumeRecord, VolumeError> {
        let volume = &request.volume;
        let image = folder.join(IMAGE_FILE);
        let mount_point = self.kubelet_dir.local_disk(volume.name());
        let mut record = VolumeRecord {
            volume_uid: volume.uid().to_owned(),
            volume_name: volume.name().to_owned(),
            // The number of a device is not known yet.
            path: if request.is_block() { image.clone() } else { mount_point.join(DATA_FOLDER) },
            is_block: request.is_block(),
            read_only: request.read_only,
            backend: VolumeBackend::LocalDisk { image: image.clone() },
            label: request.label.clone(),
        };
        self.records.put(request.pod.uid(), &request.name, &record)?;
        if is_replicated(volume) {
            self.wait_until_open(volume).await?;
        } else if awaits_format(volume) {
            self.format_once(volume, &image).await?;
        }
        if !image.is_file() {
            return Err(missing_data(volume, folder, MissingDataCause::ImageGone));
        }
        if request.is_block() {
            record.path = LoopDevice::attach_pinned(&image).await.map_err(VolumeError::at(&image))?.path;
            self.records.put(request.pod.uid(), &request.name, &record)?;
        } else {
            self.mount(volume, &image, &mount_point).await?;
        }
        match self.expand(request, &image).await {
            Ok(()) => self.settled.add(volume),
            // The volume works at its old size, and the claim shows the error.
            Err(error) => {
                tracing::warn!(volume = volume.name(), %error, "failed to expand volume");
                self.settled.report_failure(volume);
            }
        }
        Ok(record)
    }

    async fn format_once(&self, volume: &Object, image: &Path) -> Result<(), VolumeError> {
        let name = volume.name();
        let content = FolderContent::from_volume(volume).expect("it is a local disk");
        if !image.try_exists().map_err(VolumeError::at(image))? {
            tracing::info!(volume = name, ?content, "creating the image of a local disk");
            let created = disk_image::create(image, size_bytes(volume), content, &self.eviction).await;
            created.map_err(VolumeError::at(image))?;
        }
        let patch = json!({"metadata": {"uid": volume.uid(), "annotations": {FORMATTED: "true"}}});
        self.client.patch(VOLUMES, "", name, &Patch::Merge(patch)).await?;
        Ok(())
    }

    /// All pods of a volume share one mount.
    async fn mount(&self, volume: &Object, image: &Path, mount_point: &Path) -> Result<(), VolumeError> {
        if host_mounts::is_mount_point(mount_point)? {
            return Ok(());
        }
        self.kubelet_dir.prepare()?;
        if is_replicated(volume) {
            Box::pin(self.mount_replicated(volume, mount_point)).await?;
        } else {
            mount_image(volume, image, mount_point).await?;
        }
        // An interrupted import has left them.
        let unfinished = mount_point.join(INCOMING);
        spawn_blocking(move || if_found(remove_tree(&unfinished))).await.map_err(io::Error::other)??;
        Ok(())
    }

    pub(super) async fn release(
        &self,
        uid: &str,
        name: &str,
        record: &VolumeRecord,
        image: &Path,
    ) -> Result<(), VolumeError> {
        let _turn = self.turns.acquire(&record.volume_uid).await;
        let users = self.records.list()?.into_iter().filter(|other| other.backend == record.backend);
        if users.count() <= 1 {
            self.close(record, image).await?;
        }
        self.records.remove(uid, name)
    }

    async fn close(&self, record: &VolumeRecord, image: &Path) -> io::Result<()> {
        let Some(mount_point) = record.disk_mount_point() else {
            return LoopDevice::detach_pinned(image).await;
        };
        mount_program::unmount(mount_point).await?;
        self.kubelet_dir.remove_if_empty(mount_point);
        Ok(())
    }
}

async fn mount_image(volume: &Object, image: &Path, mount_point: &Path) -> Result<(), VolumeError> {
    // A container with a copy of the host's mounts may still hold the file system. `mount` then joins it.
    if LoopDevice::find(image).await?.is_none() {
        let checked = disk_image::check_file_system(image, image).await;
        checked.map_err(|source| VolumeError::DamagedDisk { image: image.to_owned(), source })?;
    }
    let mut options = vec!["loop".to_owned()];
    options.extend(spec::MOUNT_OPTIONS.get(volume).map(str::to_owned));
    let mount = HostMount { fs_type: "ext4".to_owned(), source: image.display().to_string(), options };
    mount.mount_at(mount_point).await?;
    if let Some(device) = LoopDevice::find(image).await? {
        device.try_direct_io().await;
    }
    Ok(())
}

pub(crate) fn size_bytes(volume: &Object) -> u64 {
    capacity_bytes(volume).try_into().unwrap_or(u64::MAX)
}
