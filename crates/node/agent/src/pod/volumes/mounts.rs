//! Builds the mounts and block devices of a container for the runtime. The volumes must exist.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use xebec_model::{
    Container, MountPropagation, Volume, VolumeDevice, VolumeMount, container, pod, volume, volume_device,
    volume_mount,
};
use xebec_runtime::{BlockDevice, Mount, MountSource};

use super::error::VolumeError;
use super::external;
use super::external::records::{VolumeLabel, VolumeRecord, VolumeRecords};
use crate::data_dir::DataDir;
use crate::pod::model::BoundPod;
use crate::pod::references::expansion::ContainerEnvironment;

/// The volumes of one container.
pub(super) struct ContainerVolumes<'a> {
    pub(super) data_dir: &'a DataDir,
    pub(super) records: &'a VolumeRecords,
    pub(super) bound: &'a BoundPod,
    pub(super) container: &'a Container,
}

impl ContainerVolumes<'_> {
    /// Checks that the container mounts no block volume, and maps no file system.
    pub(super) fn check_modes(&self) -> Result<(), VolumeError> {
        for mount in container::VOLUME_MOUNTS.get(self.container) {
            let name = volume_mount::NAME.get(mount);
            if self.record(find_volume(self.bound, name)?)?.is_some_and(|record| record.is_block) {
                return Err(VolumeError::BlockInMounts(name.to_owned()));
            }
        }
        self.devices().map(drop)
    }

    /// The mounts, in their order.
    pub(super) fn mounts(&self, env: &mut ContainerEnvironment) -> Result<Vec<Mount>, VolumeError> {
        container::VOLUME_MOUNTS.get(self.container).map(|mount| self.mount(mount, env)).collect()
    }

    pub(super) fn devices(&self) -> Result<Vec<BlockDevice>, VolumeError> {
        container::VOLUME_DEVICES.get(self.container).map(|device| self.device(device)).collect()
    }

    /// Whether the runtime gives the files of a mount the container's SELinux label.
    pub(super) fn is_relabeled(&self, mount: &VolumeMount) -> Result<bool, VolumeError> {
        let name = volume_mount::NAME.get(mount);
        let volume = find_volume(self.bound, name)?;
        if !external::is_external(volume) {
            return Ok(!volume::HOST_PATH.is_set(volume) && !volume::IMAGE.is_set(volume));
        }
        let record = self.records.get_ready(self.bound.object.uid(), name)?;
        Ok(record.is_some_and(|record| record.label == VolumeLabel::Recursive && !record.read_only))
    }

    fn mount(&self, mount: &VolumeMount, env: &mut ContainerEnvironment) -> Result<Mount, VolumeError> {
        let volume = find_volume(self.bound, volume_mount::NAME.get(mount))?;
        let part = sub_path(mount, env)?;
        let (source, is_always_read_only) = self.source(volume, part)?;
        let read_only = volume_mount::READ_ONLY.get(mount) || is_always_read_only;
        let propagation = volume_mount::MOUNT_PROPAGATION.find(mount);
        Ok(Mount {
            propagate: matches!(
                propagation,
                Some(MountPropagation::HostToContainer | MountPropagation::Bidirectional)
            ),
            bidirectional: propagation == Some(MountPropagation::Bidirectional),
            recursive_read_only: is_recursively_read_only(mount),
            takes_mount_points: has_api_contents(volume),
            bind_options: volume_mount::BIND_MOUNT_OPTIONS.get(mount).map(str::to_owned).collect(),
            ..Mount::from_source(source, volume_mount::MOUNT_PATH.get(mount), read_only)
        })
    }

    /// The source of a mount, and whether the volume allows only reading.
    fn source(
        &self,
        volume: &Volume,
        part: Option<(PathBuf, String)>,
    ) -> Result<(MountSource, bool), VolumeError> {
        if volume::IMAGE.is_set(volume) {
            let image = volume::image::REFERENCE.get(volume).to_owned();
            return Ok((MountSource::Image { image, sub_path: part.map(|(path, _)| path) }, true));
        }
        let (folder, read_only) = match (self.record(volume)?, volume::host_path::PATH.find(volume)) {
            (Some(record), _) => (record.path, record.read_only),
            (None, Some(path)) => {
                let path = Path::new(path);
                (self.data_dir.kubelet_dir().to_host(path).unwrap_or_else(|| path.to_owned()), false)
            }
            (None, None) => (
                self.data_dir.volume(self.bound.object.uid(), volume::NAME.get(volume)),
                has_api_contents(volume),
            ),
        };
        Ok(match part {
            Some((path, written)) => (MountSource::Below { volume: folder, path, written }, read_only),
            None => (MountSource::Bind(folder), read_only),
        })
    }

    fn device(&self, device: &VolumeDevice) -> Result<BlockDevice, VolumeError> {
        let name = volume_device::NAME.get(device);
        let container_path = volume_device::DEVICE_PATH.get(device);
        match self.record(find_volume(self.bound, name)?)? {
            Some(VolumeRecord { path, is_block: true, read_only, .. }) => {
                Ok(BlockDevice { host_path: path, container_path: container_path.into(), read_only })
            }
            _ => Err(VolumeError::FilesystemInDevices(name.to_owned())),
        }
    }

    /// The record of an external volume; `None` for any other.
    fn record(&self, volume: &Volume) -> Result<Option<VolumeRecord>, VolumeError> {
        if !external::is_external(volume) {
            return Ok(None);
        }
        let name = volume::NAME.get(volume);
        let record = self.records.get_ready(self.bound.object.uid(), name)?;
        record.map(Some).ok_or_else(|| VolumeError::NotSetUp(name.to_owned()))
    }
}

pub(super) fn find_volume<'a>(bound: &'a BoundPod, name: &str) -> Result<&'a Volume, VolumeError> {
    let volume = bound.volumes().find(|volume| volume::NAME.get(volume) == name);
    volume.ok_or_else(|| VolumeError::UnknownVolume(name.to_owned()))
}

/// Whether the mounts below a mount are read-only too. `IfPossible` is always possible: a container does not
/// start without it.
pub(crate) fn is_recursively_read_only(mount: &VolumeMount) -> bool {
    volume_mount::READ_ONLY.get(mount)
        && matches!(volume_mount::RECURSIVE_READ_ONLY.get(mount), "Enabled" | "IfPossible")
}

/// The paths in a volume at which the pod's containers mount something else.
pub(super) fn nested_mount_points(bound: &BoundPod, volume: &str) -> BTreeSet<PathBuf> {
    let target = |mount: &VolumeMount| Path::new("/").join(volume_mount::MOUNT_PATH.get(mount));
    let is_whole = |mount: &&VolumeMount| {
        volume_mount::NAME.get(mount) == volume
            && !volume_mount::SUB_PATH.is_set(mount)
            && !volume_mount::SUB_PATH_EXPR.is_set(mount)
    };
    let mut points = BTreeSet::new();
    for mounts in
        pod::regular_containers(&bound.object).map(|container| container::VOLUME_MOUNTS.get(container))
    {
        let targets: BTreeSet<PathBuf> = mounts.clone().map(target).collect();
        for parent in mounts.filter(is_whole).map(target) {
            let below =
                targets.range(parent.clone()..).skip(1).map_while(|path| path.strip_prefix(&parent).ok());
            points.extend(below.map(Path::to_owned));
        }
    }
    points
}

/// Whether the contents come from the API: such volumes are read-only.
fn has_api_contents(volume: &Volume) -> bool {
    volume::CONFIG_MAP.is_set(volume)
        || volume::SECRET.is_set(volume)
        || volume::DOWNWARD_API.is_set(volume)
        || volume::PROJECTED.is_set(volume)
}

/// The mounted part of the volume, and its path for messages. That path is not expanded, because variables
/// may be secret.
fn sub_path(
    mount: &VolumeMount,
    env: &mut ContainerEnvironment,
) -> Result<Option<(PathBuf, String)>, VolumeError> {
    let (path, written) = match (volume_mount::SUB_PATH_EXPR.find(mount), volume_mount::SUB_PATH.find(mount))
    {
        (Some(text), _) => match env.find_missing(text) {
            Some(name) => return Err(VolumeError::MissingVariable(name.to_owned())),
            None => (env.expand("subPathExpr", text)?, text),
        },
        (None, Some(path)) => (path.to_owned(), path),
        (None, None) => return Ok(None),
    };
    Ok((!path.is_empty()).then(|| (path.into(), written.to_owned())))
}
