//! The folder that plugins know as `/var/lib/kubelet`. It lies in the node's data folder, and paths are
//! translated both ways, so that manifests for the kubelet work unchanged, also with several nodes on a host.
//!
//! Nothing in it is removed recursively: a folder that looks unmounted may still hold a volume's data.

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::host_mounts;

const PLUGIN_VIEW: &str = "/var/lib/kubelet";
const REGISTRY: &str = "plugins_registry";
const DEVICE_PLUGINS: &str = "device-plugins";
const FOLDERS: [&str; 4] = [DEVICE_PLUGINS, "plugins", REGISTRY, "pods"];

/// Whether a `hostPath` gives a pod the folders of all pods.
pub(crate) fn reaches_pod_folders(path: &str) -> bool {
    Path::new(path).strip_prefix(PLUGIN_VIEW).is_ok_and(|below| below.is_empty() || below == "pods")
}

/// The node's own `/var/lib/kubelet`.
#[derive(Clone, Debug)]
pub(crate) struct KubeletDir(PathBuf);

impl KubeletDir {
    pub(crate) fn new(root: PathBuf) -> Self {
        Self(root)
    }

    pub(crate) fn registry(&self) -> PathBuf {
        self.0.join(REGISTRY)
    }

    pub(crate) fn device_plugins(&self) -> PathBuf {
        self.0.join(DEVICE_PLUGINS)
    }

    pub(crate) fn pod(&self, uid: &str) -> PathBuf {
        self.0.join("pods").join(uid)
    }

    /// Where a volume of a pod is mounted, or the parent of that place.
    pub(crate) fn pod_volume(&self, uid: &str, kind: &str, name: &str) -> PathBuf {
        self.pod(uid).join("volumes").join(format!("kubernetes.io~{kind}")).join(name)
    }

    /// Where a CSI driver stages a volume.
    pub(crate) fn csi_staging(&self, driver: &str, handle_hash: &str) -> PathBuf {
        self.0.join("plugins/kubernetes.io/csi").join(driver).join(handle_hash).join("globalmount")
    }

    /// Where the file system of a local disk is mounted for all its pods.
    pub(crate) fn local_disk(&self, volume: &str) -> PathBuf {
        self.0.join("plugins/xebec.io/local-disk/mounts").join(volume)
    }

    /// The place of a path from a manifest or a plugin, if that differs from the path.
    pub(crate) fn to_host(&self, path: &Path) -> Option<PathBuf> {
        let below = path.strip_prefix(PLUGIN_VIEW).ok()?;
        let is_moved = below.as_os_str().is_empty() || FOLDERS.iter().any(|folder| below.starts_with(folder));
        is_moved.then(|| self.0.join(below))
    }

    /// A path as plugins see it.
    pub(crate) fn to_plugin(&self, path: &Path) -> String {
        let seen = path.strip_prefix(&self.0).map(|below| Path::new(PLUGIN_VIEW).join(below));
        seen.as_deref().unwrap_or(path).display().to_string()
    }

    /// Creates the folders that plugins expect, on a mount that passes mounts on between them and the agent.
    pub(crate) fn prepare(&self) -> io::Result<()> {
        let created = FOLDERS.iter().try_for_each(|folder| fs::create_dir_all(self.0.join(folder)));
        let shared = created.and_then(|()| host_mounts::share(&self.0));
        shared.map_err(|error| {
            io::Error::other(format!("cannot make {} a shared mount: {error}", self.0.display()))
        })
    }

    /// Removes a former mount point and its parents, as far as they are empty.
    pub(crate) fn remove_if_empty(&self, mount_point: &Path) {
        let Ok(below) = mount_point.strip_prefix(&self.0) else { return };
        // Errors mean that something else is still there, or that the path is gone already.
        if fs::symlink_metadata(mount_point).is_ok_and(|found| found.is_symlink() || found.len() == 0) {
            let _ = fs::remove_file(mount_point);
        }
        // `pods/UID/…` goes up to the pod, `plugins/kubernetes.io/csi/DRIVER/…` and its like up to the volume.
        let kept = if below.starts_with("pods") { 1 } else { 4 };
        for folder in below.ancestors().take_while(|folder| folder.components().count() > kept) {
            let _ = fs::remove_dir(self.0.join(folder));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_folders_of_plugins_are_moved() {
        let dir = KubeletDir::new("/data/kubelet".into());
        for (path, moved) in [
            ("/var/lib/kubelet/", Some("/data/kubelet")),
            ("/var/lib/kubelet/plugins_registry", Some("/data/kubelet/plugins_registry")),
            ("/var/lib/kubelet/plugins/a/csi.sock", Some("/data/kubelet/plugins/a/csi.sock")),
            ("/var/lib/kubelet/pods-of-mine", None),
            ("/var/lib/kubelet-2/pods", None),
            ("/var/lib", None),
        ] {
            assert_eq!(dir.to_host(Path::new(path)), moved.map(PathBuf::from), "{path}");
        }
        let volume = dir.pod_volume("u1", "csi", "data");
        assert_eq!(dir.to_plugin(&volume), "/var/lib/kubelet/pods/u1/volumes/kubernetes.io~csi/data");
    }

    #[test]
    fn files_at_a_mount_point_stay() {
        let root = tempfile::tempdir().expect("a folder");
        let dir = KubeletDir::new(root.path().into());
        let empty = dir.pod_volume("u1", "nfs", "a");
        let used = dir.pod_volume("u2", "nfs", "a");
        fs::create_dir_all(&empty).and(fs::create_dir_all(&used)).expect("mkdir");
        fs::write(used.join("data"), "").expect("written");
        dir.remove_if_empty(&empty);
        dir.remove_if_empty(&used);
        assert!(!root.path().join("pods/u1").exists() && used.join("data").exists());
    }
}
