//! Prepares the root, the volumes and the devices of a container, so that libcontainer only has to
//! bind paths.

use std::fs;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};

use nix::sys::stat::{Mode, SFlag, mknod};

use super::devices::{self, DeviceRule};
use super::start::StartJob;
use super::{io_failure, sub_path};
use crate::image::RootedDir;
use crate::mount_api::{FilesystemContext, clone_tree, make_slave, map_ids, open_path};
use crate::selinux::relabel::relabel_tree;
use crate::shim::overlay::OverlayRoot;
use crate::shim::paths::ContainerPaths;
use crate::shim::protocol::ShimFailure;
use crate::shim::staging::VolumeStaging;
use crate::{BlockDevice, Mount, MountSource};

/// Prepares the mounts of one container.
pub(super) struct VolumeStager<'a> {
    pub(super) job: &'a StartJob<'a>,
    pub(super) paths: &'a ContainerPaths,
    pub(super) staging: &'a VolumeStaging,
}

/// What libcontainer mounts, and the devices that the container may use.
pub(super) struct StagedVolumes {
    /// Only binds and tmpfs.
    pub(super) mounts: Vec<Mount>,
    pub(super) device_rules: Vec<DeviceRule>,
}

impl VolumeStager<'_> {
    /// Mounts the layers of an image.
    pub(super) fn mount_image(
        &self,
        root: &OverlayRoot,
        layers: &[PathBuf],
        has_devices: bool,
    ) -> io::Result<()> {
        let Some(namespace) = self.job.user_namespace else { return root.mount(layers, has_devices) };
        let mapped = layers.iter().map(|layer| self.attach_for_pod(&clone_tree(&open_path(layer)?)?));
        root.mount(&mapped.collect::<io::Result<Vec<_>>>()?, has_devices)?;
        root.set_owner(namespace.ids.first)
    }

    pub(super) fn stage(&self) -> Result<StagedVolumes, ShimFailure> {
        let spec = &self.job.request.spec;
        let mounts = spec.mounts.iter().enumerate().map(|(number, mount)| self.stage_mount(number, mount));
        let mut mounts = mounts.collect::<Result<Vec<_>, _>>()?;
        let mut device_rules = devices::rules(spec.security.privileged);
        for device in &spec.devices {
            let target = device.container_path.display();
            let staged = self.stage_device(device);
            let (path, original) =
                staged.map_err(|error| ShimFailure::Invalid(format!("the device at {target}: {error}")))?;
            mounts.push(Mount::bind(path, &device.container_path, false));
            device_rules
                .extend((!spec.security.privileged).then(|| devices::rule_for(&original, device.read_only)));
        }
        if let Some(label) = spec.security.file_label() {
            self.relabel(&mounts, label)?;
        }
        Ok(StagedVolumes { mounts, device_rules })
    }

    /// Labels the staged mounts that ask for it, and the files that the pod's containers share.
    fn relabel(&self, mounts: &[Mount], label: &str) -> Result<(), ShimFailure> {
        for mount in mounts.iter().filter(|mount| mount.relabel) {
            if let MountSource::Bind(source) = &mount.source {
                let fail = |error| mount_failure(mount, &format!("setting its SELinux label: {error}"));
                relabel_tree(source, label).map_err(fail)?;
            }
        }
        let shared =
            ["hosts", "hostname", "resolv.conf", "shm"].map(|name| self.job.config.run_dir.join(name));
        let labeled =
            shared.iter().filter(|path| path.exists()).try_for_each(|path| relabel_tree(path, label));
        labeled.map_err(io_failure("labeling the pod's files"))
    }

    fn stage_mount(&self, number: usize, mount: &Mount) -> Result<Mount, ShimFailure> {
        let staged = match &mount.source {
            MountSource::Tmpfs { .. } => return Ok(mount.clone()),
            MountSource::Bind(source) => {
                let is_agents = self.is_taken_from_agent(mount, source);
                if !is_agents && self.job.user_namespace.is_none() && source.exists() {
                    return Ok(mount.clone());
                }
                let open = || {
                    open_path(source).map_err(|error| match error.kind() {
                        io::ErrorKind::NotFound => {
                            mount_failure(mount, &format!("{} does not exist", source.display()))
                        }
                        _ => mount_failure(mount, &format!("{}: {error}", source.display())),
                    })
                };
                self.stage_host_path(mount, is_agents, open)
            }
            MountSource::Below { volume, path, written } => {
                let open = || {
                    sub_path::open(volume, path)
                        .map_err(|error| ShimFailure::Invalid(error.to_message(written)))
                };
                self.stage_host_path(mount, self.is_taken_from_agent(mount, volume), open)
            }
            MountSource::Image { image, sub_path } => {
                let staged = self.stage_image(number, image, sub_path.as_deref().unwrap_or(Path::new("")));
                staged.map_err(|error| mount_failure(mount, &format!("image {image:?}: {error}")))
            }
        }?;
        let mut staged = Mount { source: MountSource::Bind(staged), ..mount.clone() };
        if matches!(mount.source, MountSource::Image { .. }) {
            // An image may have device files, and making a mount read-only clears the flags that it lacks.
            staged.read_only = true;
            staged.bind_options.push("nodev".to_owned());
        }
        Ok(staged)
    }

    /// Whether the source must come from the agent's mounts, because the shim's copy of them is outdated or
    /// cannot propagate to the host.
    fn is_taken_from_agent(&self, mount: &Mount, source: &Path) -> bool {
        !self.is_private(source) && (mount.bidirectional || self.job.agent_mounts.is_newer_at(source))
    }

    /// Whether a path is in memory that only the pod has mounted.
    fn is_private(&self, source: &Path) -> bool {
        self.job.config.spec.memory_dirs.iter().any(|dir| source.starts_with(dir))
    }

    fn stage_host_path(
        &self,
        mount: &Mount,
        is_agents: bool,
        open: impl FnOnce() -> Result<OwnedFd, ShimFailure>,
    ) -> Result<PathBuf, ShimFailure> {
        let fail = |error: io::Error| mount_failure(mount, &error.to_string());
        let clone = || clone_tree(&open()?).map_err(fail);
        let tree = match is_agents {
            true => self.job.agent_mounts.visit(clone).map_err(io_failure("visiting the agent's mounts"))?,
            false => clone(),
        }?;
        let staged = self.attach_for_pod(&tree).map_err(fail)?;
        if !mount.bidirectional {
            // libcontainer sets the propagation only after it has attached a mount. Below a bidirectional volume,
            // the host has a copy by then, which must not be a peer of the source.
            make_slave(&staged).map_err(|errno| fail(errno.into()))?;
        } else if self.job.user_namespace.is_some() {
            return Err(mount_failure(mount, "Bidirectional propagation needs hostUsers: true"));
        } else if !is_shared(&tree).map_err(fail)? {
            let cause =
                "Bidirectional propagation needs a shared mount on the host: run `mount --make-rshared /`";
            return Err(mount_failure(mount, cause));
        }
        Ok(staged)
    }

    fn stage_image(&self, number: usize, image: &str, sub_path: &Path) -> io::Result<PathBuf> {
        let layers = self.job.request.volume_layers.get(image).ok_or(io::ErrorKind::NotFound)?;
        let root = OverlayRoot::new(&self.paths.work.join(format!("volume-{number}")));
        let root = root.with_label(self.job.request.spec.security.file_label());
        self.mount_image(&root, layers, false)?;
        let tree = RootedDir::open(&root.merged).and_then(|root| clone_tree(&root.find(sub_path)?));
        root.unmount();
        let missing = |error: io::Error| io::Error::other(format!("subPath {sub_path:?}: {error}"));
        self.staging.attach(&tree.map_err(missing)?)
    }

    /// Creates a copy of a device file, so that the container cannot change the owner of the host's.
    /// Returns its path and the original's metadata.
    fn stage_device(&self, device: &BlockDevice) -> io::Result<(PathBuf, fs::Metadata)> {
        let original = self.job.agent_mounts.visit(|| fs::metadata(&device.host_path))??;
        let kind = SFlag::from_bits_truncate(original.mode() & libc::S_IFMT);
        if kind != SFlag::S_IFBLK && kind != SFlag::S_IFCHR {
            return Err(io::Error::other(format!("{} is not a device", device.host_path.display())));
        }
        let memory = FilesystemContext::open(c"tmpfs")?;
        if let Some(label) = self.job.request.spec.security.file_label() {
            memory.set("context", label.as_ref())?;
        }
        let copy = self.staging.attach(&memory.mount(true)?)?.join("device");
        mknod(&copy, kind, Mode::empty(), original.rdev())?;
        chown(&copy, Some(original.uid()), Some(original.gid()))?;
        fs::set_permissions(&copy, fs::Permissions::from_mode(original.mode() & 0o777))?;
        Ok((copy, original))
    }

    /// Stages a detached mount. In a user namespace, its files have the same owners as without one.
    fn attach_for_pod(&self, tree: &OwnedFd) -> io::Result<PathBuf> {
        if let Some(namespace) = self.job.user_namespace {
            map_ids(tree, &namespace.file).map_err(|error| {
                io::Error::other(format!(
                    "hostUsers: false needs a file system with id-mapped mounts; NFS has none, and the tmpfs of \
                     tokens and Secrets needs Linux 6.3: {error}"
                ))
            })?;
        }
        self.staging.attach(tree)
    }
}

pub(super) fn mount_failure(mount: &Mount, cause: &str) -> ShimFailure {
    ShimFailure::Invalid(format!("the mount at {}: {cause}", mount.target.display()))
}

/// Whether an attached mount has peers.
fn is_shared(mount: &OwnedFd) -> io::Result<bool> {
    let details = fs::read_to_string(format!("/proc/self/fdinfo/{}", mount.as_raw_fd()))?;
    let id = details.lines().find_map(|line| line.strip_prefix("mnt_id:")).map(str::trim);
    let mounts = fs::read("/proc/self/mountinfo")?;
    let mounts = String::from_utf8_lossy(&mounts);
    // The id comes first. The tags of propagation follow six fields, and end with a dash.
    let line = mounts.lines().find(|line| line.split(' ').next() == id).unwrap_or_default();
    Ok(line.split(' ').skip(6).take_while(|tag| *tag != "-").any(|tag| tag.starts_with("shared:")))
}
