//! Mounts subpaths of volumes for the start of a container, at paths that exist only in the shim's
//! mount namespace. libcontainer mounts by path, and containers cannot replace these paths.
//!
//! Nothing here is removed recursively, since a leftover mount contains user data.

use std::fs;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, MsFlags, mount, umount2};

/// The staging directory of a container.
pub(super) struct VolumeStaging {
    dir: PathBuf,
}

impl VolumeStaging {
    pub(super) fn new(dir: &Path) -> VolumeStaging {
        VolumeStaging { dir: dir.to_owned() }
    }

    /// Bind-mounts an open file or directory recursively. Returns its path.
    pub(super) fn mount(&self, number: usize, found: &OwnedFd) -> io::Result<PathBuf> {
        let mount_point = self.dir.join(number.to_string());
        let source = format!("/proc/self/fd/{}", found.as_raw_fd());
        if fs::metadata(&source)?.is_dir() {
            fs::create_dir_all(&mount_point)?;
        } else {
            fs::create_dir_all(&self.dir)?;
            fs::write(&mount_point, "")?;
        }
        let flags = MsFlags::MS_BIND | MsFlags::MS_REC;
        mount(Some(source.as_str()), &mount_point, None::<&str>, flags, None::<&str>)?;
        Ok(mount_point)
    }

    /// Unmounts everything and removes the mount points.
    pub(super) fn clear(&self) {
        for entry in fs::read_dir(&self.dir).into_iter().flatten().flatten() {
            let mount_point = entry.path();
            // It may not be mounted. If unmounting fails, the mount point is kept.
            let _ = umount2(&mount_point, MntFlags::MNT_DETACH);
            let _ = fs::remove_dir(&mount_point).or_else(|_| fs::remove_file(&mount_point));
        }
        let _ = fs::remove_dir(&self.dir);
    }
}
