//! The read-only view of its own cgroups that a container has at /sys/fs/cgroup on cgroup v1.
//!
//! libcontainer would mount them writable, so that a container could remove its own limits. It
//! would also mount the host's whole systemd hierarchy, since it creates no cgroup there. On v2,
//! neither is the case.

use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use crate::Mount;

const TARGET: &str = "/sys/fs/cgroup";

/// Creates a directory in the bundle with a mount point for each cgroup of the container (see
/// [`crate::cgroup::CgroupHierarchies::legacy_folders`]). Returns the mounts in order.
pub(super) fn prepare(bundle: &Path, own: Vec<(String, PathBuf)>) -> io::Result<Vec<Mount>> {
    if own.is_empty() {
        return Ok(Vec::new());
    }
    let mount_points = bundle.join("cgroup");
    let mut mounts = vec![Mount::bind(&mount_points, TARGET, true)];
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
