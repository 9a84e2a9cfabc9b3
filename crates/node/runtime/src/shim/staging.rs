//! Holds mounts for the start of a container, at paths that exist only in the shim's mount namespace.
//! libcontainer mounts by path, and containers cannot replace these paths.
//!
//! Nothing here is removed recursively, since a leftover mount contains user data.

use std::cell::Cell;
use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, umount2};

use crate::descriptor_path::descriptor_path;
use crate::mount_api::{attach, make_slave};

/// The staging directory of a container.
pub(super) struct VolumeStaging {
    dir: PathBuf,
    count: Cell<usize>,
}

impl VolumeStaging {
    pub(super) fn new(dir: &Path) -> VolumeStaging {
        VolumeStaging { dir: dir.to_owned(), count: Cell::new(0) }
    }

    /// Attaches a detached mount of a file or directory. Returns its path.
    pub(super) fn attach(&self, mount: &OwnedFd) -> io::Result<PathBuf> {
        let mount_point = self.dir.join(self.count.replace(self.count.get() + 1).to_string());
        if fs::metadata(descriptor_path(mount))?.is_dir() {
            fs::create_dir_all(&mount_point)?;
        } else {
            fs::create_dir_all(&self.dir)?;
            fs::write(&mount_point, "")?;
        }
        attach(mount, &mount_point)?;
        Ok(mount_point)
    }

    /// Unmounts everything and removes the mount points.
    pub(super) fn clear(&self) {
        for entry in fs::read_dir(&self.dir).into_iter().flatten().flatten() {
            let mount_point = entry.path();
            // Unmounting a peer of the host's mount would also unmount what the host has below it. The path
            // may not be mounted. If unmounting fails, the mount point is kept.
            let _ = make_slave(&mount_point).and_then(|()| umount2(&mount_point, MntFlags::MNT_DETACH));
            let _ = fs::remove_dir(&mount_point).or_else(|_| fs::remove_file(&mount_point));
        }
        let _ = fs::remove_dir(&self.dir);
    }
}
