//! Builds the mounts and block devices of a container for the runtime. The volumes must exist.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use k8s_openapi::api::core::v1::{Container, Volume, VolumeDevice, VolumeMount};
use xebec_runtime::{BlockDevice, Mount, MountSource};

use super::external;
use super::external::records::{VolumeRecord, VolumeRecords};
use crate::data_dir::DataDir;
use crate::pod::model::{BoundPod, regular_containers};
use crate::pod::references::expansion::{ContainerEnvironment, ExpansionTooLarge};

/// Why a `subPathExpr` has no value.
#[derive(Debug, thiserror::Error)]
enum SubPathError {
    /// Without the value, pods would share a folder that is meant to be their own.
    #[error(
        "subPathExpr: missing value for {0}: give the container a variable of this name that is not empty"
    )]
    MissingValue(String),
    #[error(transparent)]
    TooLarge(#[from] ExpansionTooLarge),
}

/// The volumes of one container.
pub(super) struct ContainerVolumes<'a> {
    pub(super) data_dir: &'a DataDir,
    pub(super) records: &'a VolumeRecords,
    pub(super) bound: &'a BoundPod,
    pub(super) container: &'a Container,
}

impl ContainerVolumes<'_> {
    /// Checks that the container mounts no block volume, and maps no file system.
    pub(super) fn check_modes(&self) -> Result<(), String> {
        for VolumeMount { name, .. } in self.container.volume_mounts.iter().flatten() {
            if self.record(find_volume(self.bound, name)?)?.is_some_and(|record| record.is_block) {
                return Err(format!(
                    "volume {name:?} has volumeMode Block, but is specified in volumeMounts: use volumeDevices"
                ));
            }
        }
        self.devices().map(drop)
    }

    /// The mounts, in their order.
    pub(super) fn mounts(&self, env: &mut ContainerEnvironment) -> Result<Vec<Mount>, String> {
        self.container.volume_mounts.iter().flatten().map(|mount| self.mount(mount, env)).collect()
    }

    pub(super) fn devices(&self) -> Result<Vec<BlockDevice>, String> {
        self.container.volume_devices.iter().flatten().map(|device| self.device(device)).collect()
    }

    fn mount(&self, mount: &VolumeMount, env: &mut ContainerEnvironment) -> Result<Mount, String> {
        let volume = find_volume(self.bound, &mount.name)?;
        let part = sub_path(mount, env).map_err(|error| error.to_string())?;
        let (source, is_always_read_only) = self.source(volume, part)?;
        let read_only = mount.read_only.unwrap_or(false) || is_always_read_only;
        let propagation = mount.mount_propagation.as_deref();
        Ok(Mount {
            propagate: matches!(propagation, Some("HostToContainer" | "Bidirectional")),
            bidirectional: propagation == Some("Bidirectional"),
            recursive_read_only: is_recursively_read_only(mount),
            takes_mount_points: has_api_contents(volume),
            bind_options: mount.bind_mount_options.clone().unwrap_or_default(),
            ..Mount::from_source(source, &mount.mount_path, read_only)
        })
    }

    /// The source of a mount, and whether the volume allows only reading.
    fn source(
        &self,
        volume: &Volume,
        part: Option<(PathBuf, String)>,
    ) -> Result<(MountSource, bool), String> {
        if let Some(source) = &volume.image {
            let image = source.reference.clone().unwrap_or_default();
            return Ok((MountSource::Image { image, sub_path: part.map(|(path, _)| path) }, true));
        }
        let (folder, read_only) = match (self.record(volume)?, &volume.host_path) {
            (Some(record), _) => (record.path, record.read_only),
            (None, Some(host)) => {
                let path = Path::new(&host.path);
                (self.data_dir.kubelet_dir().to_host(path).unwrap_or_else(|| path.to_owned()), false)
            }
            (None, None) => {
                (self.data_dir.volume(self.bound.object.uid(), &volume.name), has_api_contents(volume))
            }
        };
        Ok(match part {
            Some((path, written)) => (MountSource::Below { volume: folder, path, written }, read_only),
            None => (MountSource::Bind(folder), read_only),
        })
    }

    fn device(&self, device: &VolumeDevice) -> Result<BlockDevice, String> {
        match self.record(find_volume(self.bound, &device.name)?)? {
            Some(VolumeRecord { path, is_block: true, read_only, .. }) => {
                Ok(BlockDevice { host_path: path, container_path: (&device.device_path).into(), read_only })
            }
            _ => Err(format!(
                "volume {:?} has volumeMode Filesystem, but is specified in volumeDevices: use volumeMounts",
                device.name
            )),
        }
    }

    /// The record of an external volume; `None` for any other.
    fn record(&self, volume: &Volume) -> Result<Option<VolumeRecord>, String> {
        if !external::is_external(volume) {
            return Ok(None);
        }
        let record = self.records.get_ready(self.bound.object.uid(), &volume.name)?;
        record.map(Some).ok_or_else(|| format!("volume {:?} is not set up", volume.name))
    }
}

pub(super) fn find_volume<'a>(bound: &'a BoundPod, name: &str) -> Result<&'a Volume, String> {
    let volume = bound.volumes().find(|volume| volume.name == name);
    volume.ok_or_else(|| format!("volume {name:?} is not in the pod's volumes"))
}

/// Whether the mounts below a mount are read-only too. `IfPossible` is always possible: a container does not
/// start without it.
pub(crate) fn is_recursively_read_only(mount: &VolumeMount) -> bool {
    mount.read_only == Some(true)
        && matches!(mount.recursive_read_only.as_deref(), Some("Enabled" | "IfPossible"))
}

/// The paths in a volume at which the pod's containers mount something else.
pub(super) fn nested_mount_points(bound: &BoundPod, volume: &str) -> BTreeSet<PathBuf> {
    let target = |mount: &VolumeMount| Path::new("/").join(&mount.mount_path);
    let is_whole = |mount: &&VolumeMount| {
        mount.name == volume && mount.sub_path.is_none() && mount.sub_path_expr.is_none()
    };
    let mut points = BTreeSet::new();
    for mounts in regular_containers(&bound.pod).filter_map(|container| container.volume_mounts.as_ref()) {
        let targets: BTreeSet<PathBuf> = mounts.iter().map(target).collect();
        for parent in mounts.iter().filter(is_whole).map(target) {
            let below =
                targets.range(parent.clone()..).skip(1).map_while(|path| path.strip_prefix(&parent).ok());
            points.extend(below.map(Path::to_owned));
        }
    }
    points
}

/// Whether the contents come from the API: such volumes are read-only.
fn has_api_contents(volume: &Volume) -> bool {
    volume.config_map.is_some()
        || volume.secret.is_some()
        || volume.downward_api.is_some()
        || volume.projected.is_some()
}

/// The mounted part of the volume, and its path for messages. That path is not expanded, because variables
/// may be secret.
fn sub_path(
    mount: &VolumeMount,
    env: &mut ContainerEnvironment,
) -> Result<Option<(PathBuf, String)>, SubPathError> {
    let (path, written) = match (&mount.sub_path_expr, &mount.sub_path) {
        (Some(text), _) => match env.find_missing(text) {
            Some(name) => return Err(SubPathError::MissingValue(name.to_owned())),
            None => (env.expand("subPathExpr", text)?, text),
        },
        (None, Some(path)) => (path.clone(), path),
        (None, None) => return Ok(None),
    };
    Ok((!path.is_empty()).then(|| (path.into(), written.clone())))
}
