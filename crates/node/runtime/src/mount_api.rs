//! The kernel's mount API with file descriptors. A file system is configured, mounted, and then
//! optionally attached to a path.

use std::ffi::{CStr, OsStr};
use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use nix::mount::MsFlags;
use rustix::fs::CWD;
use rustix::mount::{self, FsMountFlags, FsOpenFlags, MountAttrFlags, MoveMountFlags, OpenTreeFlags};

use crate::image::c_string;

const CLONE: OpenTreeFlags = OpenTreeFlags::OPEN_TREE_CLONE.union(OpenTreeFlags::OPEN_TREE_CLOEXEC);

/// A file system that is being configured (`fsopen`).
pub(crate) struct FilesystemContext {
    fd: OwnedFd,
}

impl FilesystemContext {
    pub(crate) fn open(kind: &CStr) -> io::Result<FilesystemContext> {
        Ok(FilesystemContext { fd: mount::fsopen(kind, FsOpenFlags::FSOPEN_CLOEXEC)? })
    }

    pub(crate) fn set(&self, key: &str, value: &OsStr) -> io::Result<()> {
        Ok(mount::fsconfig_set_string(&self.fd, key, c_string(value)?)?)
    }

    pub(crate) fn flag(&self, key: &str) -> io::Result<()> {
        Ok(mount::fsconfig_set_flag(&self.fd, key)?)
    }

    /// Creates a detached mount. It is unmounted with its descriptor, unless it is attached. Device
    /// files are disabled unless `has_devices` is set.
    pub(crate) fn mount(self, has_devices: bool) -> io::Result<OwnedFd> {
        mount::fsconfig_create(&self.fd)?;
        let attributes = if has_devices { MountAttrFlags::empty() } else { MountAttrFlags::MOUNT_ATTR_NODEV };
        Ok(mount::fsmount(&self.fd, FsMountFlags::FSMOUNT_CLOEXEC, attributes)?)
    }
}

/// Attaches a mount to a path.
pub(crate) fn attach(detached: &OwnedFd, target: &Path) -> io::Result<()> {
    let target = c_string(target.as_os_str())?;
    Ok(mount::move_mount(detached, c"", CWD, target, MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH)?)
}

/// Clones a file as a detached read-only mount.
pub(crate) fn read_only_clone(path: &CStr) -> io::Result<OwnedFd> {
    let clone = mount::open_tree(CWD, path, CLONE)?;
    set_attributes(&clone, 0, libc::MOUNT_ATTR_RDONLY, 0)?;
    Ok(clone)
}

/// Clones an open file or directory, with the mounts below it, as a detached mount. Clones of shared
/// mounts are their peers.
pub(crate) fn clone_tree(found: &OwnedFd) -> io::Result<OwnedFd> {
    Ok(mount::open_tree(found, c"", CLONE | OpenTreeFlags::AT_EMPTY_PATH | OpenTreeFlags::AT_RECURSIVE)?)
}

/// Makes a detached mount show the owners of its files as the ids of a user namespace.
pub(crate) fn map_ids(mount: &OwnedFd, user_namespace: &File) -> io::Result<()> {
    set_attributes(mount, libc::AT_RECURSIVE, libc::MOUNT_ATTR_IDMAP, user_namespace.as_raw_fd() as u64)
}

/// Opens a file or directory only to refer to it.
pub(crate) fn open_path(path: &Path) -> io::Result<OwnedFd> {
    File::options().read(true).custom_flags(libc::O_PATH).open(path).map(OwnedFd::from)
}

/// Stops the mounts at and below a mount point from propagating their changes. They still receive those of
/// their peers.
pub(crate) fn make_slave(mount_point: &Path) -> nix::Result<()> {
    nix::mount::mount(
        None::<&str>,
        mount_point,
        None::<&str>,
        MsFlags::MS_SLAVE | MsFlags::MS_REC,
        None::<&str>,
    )
}

/// `userns_fd` counts only with `MOUNT_ATTR_IDMAP`.
#[allow(unsafe_code, reason = "mount_setattr has no wrapper in our dependencies")]
fn set_attributes(mount: &OwnedFd, flags: i32, attr_set: u64, userns_fd: u64) -> io::Result<()> {
    let attributes = libc::mount_attr { attr_set, attr_clr: 0, propagation: 0, userns_fd };
    // SAFETY: the descriptor is open, both pointers outlive the call, and the size is the struct's.
    let set = unsafe {
        libc::syscall(
            libc::SYS_mount_setattr,
            mount.as_raw_fd(),
            c"".as_ptr(),
            libc::AT_EMPTY_PATH | flags,
            &raw const attributes,
            size_of::<libc::mount_attr>(),
        )
    };
    if set == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
