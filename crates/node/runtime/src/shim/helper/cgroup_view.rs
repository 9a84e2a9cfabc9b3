//! What a container sees at /sys/fs/cgroup.
//!
//! | | cgroup v1 | cgroup v2 |
//! |---|---|---|
//! | ordinary | its own cgroups, read-only | its own cgroup namespace, by libcontainer |
//! | privileged | its own cgroups, by libcontainer | the host's cgroups and namespace, as in containerd |
//!
//! On v1, libcontainer would mount the cgroups writable, so that a container could remove its own limits. It
//! would also mount the host's whole systemd hierarchy, since it creates no cgroup there.

use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use super::start::StartJob;
use crate::Mount;
use crate::cgroup::CgroupHierarchies;
use crate::mount_api::FilesystemContext;
use crate::shim::staging::VolumeStaging;

const TARGET: &str = "/sys/fs/cgroup";

#[derive(Default)]
pub(super) struct CgroupView {
    pub(super) has_namespace: bool,
    /// In order. Without any, libcontainer mounts the cgroups.
    pub(super) mounts: Vec<Mount>,
}

impl CgroupView {
    pub(super) fn prepare(
        job: &StartJob<'_>,
        hierarchies: &CgroupHierarchies,
        cgroup: &str,
        staging: &VolumeStaging,
    ) -> io::Result<Self> {
        let security = &job.request.spec.security;
        let mut view = Self::default();
        if !hierarchies.unified() {
            if !security.privileged {
                let folder = mount_tmpfs(staging, security.file_label())?;
                view.mounts = plan_legacy_mounts(&folder, hierarchies.legacy_folders(cgroup))?;
            }
        } else if security.privileged && job.user_namespace.is_none() {
            // A new mount in the host's namespace would reset the host's mount options, such as `nsdelegate`.
            view.mounts.push(Mount::bind(TARGET, TARGET, false));
        } else {
            view.has_namespace = true;
        }
        Ok(view)
    }
}

/// Programs such as the .NET runtime recognize cgroup v1 by the type of this file system.
fn mount_tmpfs(staging: &VolumeStaging, label: Option<&str>) -> io::Result<PathBuf> {
    let tmpfs = FilesystemContext::open(c"tmpfs")?;
    tmpfs.set("source", "tmpfs".as_ref())?;
    tmpfs.set("mode", "755".as_ref())?;
    if let Some(label) = label {
        tmpfs.set("context", label.as_ref())?;
    }
    staging.attach(&tmpfs.mount(false)?)
}

/// Creates a mount point for each cgroup of the container, see [`CgroupHierarchies::legacy_folders`].
fn plan_legacy_mounts(mount_points: &Path, own: Vec<(String, PathBuf)>) -> io::Result<Vec<Mount>> {
    let mut mounts = vec![Mount::bind(mount_points, TARGET, true)];
    for (name, folder) in own {
        fs::create_dir_all(mount_points.join(&name))?;
        // libcontainer adds the container to this cgroup if it knows the controller.
        fs::create_dir_all(&folder)?;
        for controller in name.split(',').filter(|controller| *controller != name) {
            // Programs expect `cpu` even if the hierarchy is named `cpu,cpuacct`.
            symlink(&name, mount_points.join(controller))?;
        }
        mounts.push(Mount::bind(folder, Path::new(TARGET).join(&name), true));
    }
    Ok(mounts)
}
