//! Builds the mounts of a container for the runtime. The volumes must exist.

use std::path::PathBuf;

use k8s_openapi::api::core::v1::{Container, Volume, VolumeMount};
use xebec_runtime::{Mount, MountSource};

use crate::data_dir::DataDir;
use crate::pod::model::BoundPod;
use crate::pod::references::environment::expand;

/// The mounts of a container, in their order.
///
/// # Errors
/// A mount names a volume that the pod does not have.
pub(super) fn volume_mounts(
    data_dir: &DataDir,
    bound: &BoundPod,
    container: &Container,
    env: &dyn Fn(&str) -> Option<String>,
) -> Result<Vec<Mount>, String> {
    let mut mounts = Vec::new();
    for mount in container.volume_mounts.iter().flatten() {
        let volume = bound.volumes().find(|volume| volume.name == mount.name);
        let volume = volume.ok_or_else(|| format!("volume {:?} is not in the pod's volumes", mount.name))?;
        let folder = match &volume.host_path {
            Some(host) => PathBuf::from(&host.path),
            None => data_dir.volume(bound.object.uid(), &volume.name),
        };
        let source = match sub_path(mount, env) {
            Some((path, written)) => MountSource::Below { volume: folder, path, written },
            None => MountSource::Bind(folder),
        };
        let read_only = mount.read_only.unwrap_or(false) || has_api_contents(volume);
        let propagate =
            matches!(mount.mount_propagation.as_deref(), Some("HostToContainer" | "Bidirectional"));
        let recursive_read_only =
            read_only && matches!(mount.recursive_read_only.as_deref(), Some("Enabled" | "IfPossible"));
        let target = (&mount.mount_path).into();
        mounts.push(Mount {
            source,
            target,
            read_only,
            propagate,
            bidirectional: false,
            recursive_read_only,
        });
    }
    Ok(mounts)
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
fn sub_path(mount: &VolumeMount, env: &dyn Fn(&str) -> Option<String>) -> Option<(PathBuf, String)> {
    let (path, written) = match (&mount.sub_path_expr, &mount.sub_path) {
        (Some(text), _) => (expand(text, env), text),
        (None, Some(path)) => (path.clone(), path),
        (None, None) => return None,
    };
    (!path.is_empty()).then(|| (path.into(), written.clone()))
}
