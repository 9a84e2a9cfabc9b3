//! Applies a plugin's answer to a container. The pod's own variables and mounts win, as with the kubelet.

use std::path::{Path, PathBuf};

use walkdir::WalkDir;
use walkdir::os::unix::FileTypeExt as _;
use xebec_runtime::{BlockDevice, ContainerSpec, Mount};

use crate::data_dir::DataDir;
use crate::devices::cdi;
use crate::plugins::proto::device_plugin::ContainerAllocateResponse;

/// Older plugins name their CDI devices in annotations with this prefix.
const CDI_ANNOTATION_PREFIX: &str = "cdi.k8s.io/";

pub(super) fn apply_edits(
    edits: ContainerAllocateResponse,
    data_dir: &DataDir,
    container: &mut ContainerSpec,
) -> Result<(), String> {
    let absolute = |path: String| Path::new("/").join(path);
    let on_host = |path: PathBuf| data_dir.kubelet_dir().to_host(&path).unwrap_or(path);
    for (name, value) in edits.envs {
        if container.env.iter().all(|(own, _)| *own != name) {
            container.env.push((name, value));
        }
    }
    for mount in edits.mounts {
        let target = absolute(mount.container_path);
        if container.mounts.iter().all(|own| own.target != target) {
            container.mounts.push(Mount::bind(on_host(mount.host_path.into()), target, mount.read_only));
        }
    }
    for device in edits.devices {
        let target = absolute(device.container_path);
        let read_only = cdi::forbids_writes(&device.permissions);
        for (host_path, container_path) in device_files(on_host(device.host_path.into()), target) {
            if container.devices.iter().all(|own| own.container_path != container_path) {
                container.devices.push(BlockDevice { host_path, container_path, read_only });
            }
        }
    }
    let annotated = edits.annotations.iter().filter(|(key, _)| key.starts_with(CDI_ANNOTATION_PREFIX));
    let named = edits.cdi_devices.iter().map(|device| device.name.as_str());
    cdi::apply(data_dir, &annotated.flat_map(|(_, ids)| ids.split(',')).chain(named).collect(), container)
}

/// A folder such as `/dev/snd` stands for the devices in it. The runtime refuses a path that has none.
fn device_files(source: PathBuf, target: PathBuf) -> Vec<(PathBuf, PathBuf)> {
    let entries = WalkDir::new(&source).min_depth(1).into_iter().flatten();
    let devices = entries.filter(|it| it.file_type().is_char_device() || it.file_type().is_block_device());
    let found: Vec<_> = devices
        .filter_map(|it| Some((it.path().to_owned(), target.join(it.path().strip_prefix(&source).ok()?))))
        .collect();
    if found.is_empty() { vec![(source, target)] } else { found }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plugins::proto::device_plugin::DeviceSpec;

    #[test]
    fn a_folder_brings_its_devices_and_the_pod_keeps_its_variables() {
        let devices = [("/dev/null", "r"), ("/dev/pts", "rwm")].map(|(path, permissions)| DeviceSpec {
            container_path: format!("/own{path}"),
            host_path: path.into(),
            permissions: permissions.into(),
        });
        let envs = ["A", "B"].map(|name| (name.into(), "plugin".into())).into();
        let edits = ContainerAllocateResponse { envs, devices: devices.into(), ..Default::default() };
        let mut spec = ContainerSpec { env: vec![("A".into(), "pod".into())], ..Default::default() };
        apply_edits(edits, &DataDir::new(Path::new("/data")), &mut spec).expect("applied");
        assert_eq!(spec.env, [("A".into(), "pod".into()), ("B".into(), "plugin".into())]);
        for (path, read_only) in [("/dev/null", true), ("/dev/pts/ptmx", false)] {
            let device = BlockDevice {
                host_path: path.into(),
                container_path: format!("/own{path}").into(),
                read_only,
            };
            assert!(spec.devices.contains(&device), "{:?}", spec.devices);
        }
    }
}
