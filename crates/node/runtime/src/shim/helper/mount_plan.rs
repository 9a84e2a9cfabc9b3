//! Decides where and in which order a container's mounts go, and creates their mount points.
//!
//! libcontainer mounts in the given order, follows no dangling link, and makes each mount read-only at once. It
//! therefore gets targets that are resolved and exist, parents first. No mount hides another one below it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use nix::sys::statfs::{PROC_SUPER_MAGIC, statfs};

use super::declared_volumes::DeclaredVolumes;
use super::mount_tree::{KERNEL_FOLDERS, MountTree, PathError};
use super::oci;
use super::volumes::mount_failure;
use crate::shim::protocol::{ShimConfig, ShimFailure, StartRequest};
use crate::{Mount, MountSource};

/// The files of /proc that runc lets a mount replace, for LXCFS and the like.
const REPLACEABLE_IN_PROC: [&str; 10] = [
    "cpuinfo",
    "diskstats",
    "loadavg",
    "meminfo",
    "slabinfo",
    "stat",
    "swaps",
    "sys/crypto/fips_enabled",
    "sys/kernel/ns_last_pid",
    "uptime",
];

/// Plans the mounts of one container.
pub(super) struct MountPlanner<'a> {
    pub(super) config: &'a ShimConfig,
    pub(super) request: &'a StartRequest,
    /// The mounted image.
    pub(super) root: &'a Path,
    /// The container's folder on the disk.
    pub(super) work: &'a Path,
}

impl MountPlanner<'_> {
    /// Adds the pod's shared files and the image's volumes to the staged mounts. Returns all in their order, once
    /// their mount points and the working directory exist.
    pub(super) fn prepare(&self, staged: Vec<Mount>) -> Result<Vec<Mount>, ShimFailure> {
        self.check_kernel_folders()?;
        let mut tree = MountTree::new(self.root);
        let mut mounts = Vec::new();
        // The order of paths has parents first.
        for mount in self.find_targets(staged)?.into_values() {
            // A parent that was found later may have brought other links.
            let mount = with_resolved_target(&tree, mount)?;
            check_target(&mount)?;
            create_mount_point(&tree, &mount).map_err(|error| mount_failure(&mount, &error.to_string()))?;
            tree.add(&mount);
            mounts.push(mount);
        }
        let dir = oci::working_dir(self.request);
        tree.resolve(&dir).and_then(|resolved| tree.create_folder(&resolved)).map_err(|error| {
            ShimFailure::Invalid(format!("the working directory {}: {error}", dir.display()))
        })?;
        Ok(mounts)
    }

    /// The mounts by their resolved targets. Of two with one target, the pod's own wins, and then the later one.
    fn find_targets(&self, mut staged: Vec<Mount>) -> Result<BTreeMap<PathBuf, Mount>, ShimFailure> {
        let mut tree = MountTree::new(self.root);
        let mut by_target = BTreeMap::new();
        staged.sort_by_key(|mount| mount.target.components().count());
        for mount in staged {
            let mount = with_resolved_target(&tree, mount)?;
            tree.add(&mount);
            by_target.insert(mount.target.clone(), mount);
        }
        for mount in self.shared_files() {
            let mount = with_resolved_target(&tree, mount)?;
            by_target.entry(mount.target.clone()).or_insert_with(|| {
                tree.add(&mount);
                mount
            });
        }
        let security = &self.request.spec.security;
        let label = security.file_label();
        let has_devices = security.privileged;
        let declared = DeclaredVolumes { root: self.root, work: self.work, label, has_devices };
        let volumes = declared.create(&tree, &self.request.process.volumes)?;
        by_target.extend(volumes.into_iter().map(|mount| (mount.target.clone(), mount)));
        Ok(by_target)
    }

    /// What the containers of a pod share. As under the kubelet, /etc/hosts stays writable in a read-only root.
    fn shared_files(&self) -> [Mount; 4] {
        let run = &self.config.run_dir;
        let read_only = self.request.spec.security.read_only_root;
        let memory = if self.config.spec.host_ipc { "/dev/shm".into() } else { run.join("shm") };
        [
            Mount::bind(memory, "/dev/shm", false),
            Mount::bind(run.join("hosts"), "/etc/hosts", false),
            Mount::bind(run.join("hostname"), "/etc/hostname", read_only),
            Mount::bind(run.join("resolv.conf"), "/etc/resolv.conf", read_only),
        ]
    }

    /// libcontainer writes below /dev while the host's root is still its own, and would follow a link to there.
    fn check_kernel_folders(&self) -> Result<(), ShimFailure> {
        let is_wrong = |folder: &&str| {
            let path = self.root.join(folder.trim_start_matches('/'));
            fs::symlink_metadata(path).is_ok_and(|found| !found.is_dir())
        };
        match KERNEL_FOLDERS.into_iter().find(is_wrong) {
            Some(folder) => Err(ShimFailure::Invalid(format!(
                "{folder} of the image is not a folder: remove it from the image"
            ))),
            None => Ok(()),
        }
    }
}

fn with_resolved_target(tree: &MountTree, mount: Mount) -> Result<Mount, ShimFailure> {
    let target = tree.resolve(&mount.target).map_err(|error| mount_failure(&mount, &error.to_string()))?;
    if target.parent().is_none() {
        return Err(mount_failure(&mount, "it would replace the container's root: use a path below /"));
    }
    Ok(Mount { target, ..mount })
}

/// The container's AppArmor profile and SELinux label are set through /proc, so it must be the kernel's.
fn check_target(mount: &Mount) -> Result<(), ShimFailure> {
    let Ok(below) = mount.target.strip_prefix("/proc") else { return Ok(()) };
    let is_allowed = match &mount.source {
        MountSource::Bind(source) if below.as_os_str().is_empty() => {
            statfs(source).is_ok_and(|found| found.filesystem_type() == PROC_SUPER_MAGIC)
        }
        _ => REPLACEABLE_IN_PROC.iter().any(|name| below == Path::new(name)),
    };
    if is_allowed {
        Ok(())
    } else {
        Err(mount_failure(mount, "it would hide files of /proc: use another path"))
    }
}

fn create_mount_point(tree: &MountTree, mount: &Mount) -> Result<(), PathError> {
    match &mount.source {
        MountSource::Bind(source) if !fs::metadata(source)?.is_dir() => tree.create_file(&mount.target),
        _ => tree.create_folder(&mount.target),
    }
}
