//! The kernel's mount API with file descriptors, which neither `libc` nor `nix` wrap. A file system
//! is configured, mounted, and then optionally attached to a path.
#![allow(unsafe_code, reason = "the calls have no wrapper in our dependencies")]

use std::ffi::{CStr, CString, OsStr};
use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use nix::mount::MsFlags;

use crate::image::c_string;

const FSOPEN_CLOEXEC: u32 = 1;
const FSMOUNT_CLOEXEC: u32 = 1;
const FSCONFIG_SET_FLAG: u32 = 0;
const FSCONFIG_SET_STRING: u32 = 1;
const FSCONFIG_CMD_CREATE: u32 = 6;
const MOVE_MOUNT_F_EMPTY_PATH: u32 = 4;
const OPEN_TREE_CLONE: u32 = 1;
const MOUNT_ATTR_RDONLY: u64 = 1;
const MOUNT_ATTR_NODEV: u64 = 4;
const MOUNT_ATTR_IDMAP: u64 = 0x0010_0000;

/// A file system that is being configured (`fsopen`).
pub(crate) struct FilesystemContext {
    fd: OwnedFd,
}

impl FilesystemContext {
    pub(crate) fn open(kind: &CStr) -> io::Result<FilesystemContext> {
        // SAFETY: the string outlives the call.
        let fd = unsafe { owned_fd(libc::syscall(libc::SYS_fsopen, kind.as_ptr(), FSOPEN_CLOEXEC)) }?;
        Ok(FilesystemContext { fd })
    }

    pub(crate) fn set(&self, key: &str, value: &OsStr) -> io::Result<()> {
        self.fsconfig(FSCONFIG_SET_STRING, Some(&c_string(key.as_ref())?), Some(&c_string(value)?))
    }

    pub(crate) fn flag(&self, key: &str) -> io::Result<()> {
        self.fsconfig(FSCONFIG_SET_FLAG, Some(&c_string(key.as_ref())?), None)
    }

    /// Creates a detached mount. It is unmounted with its descriptor, unless it is attached. Device
    /// files are disabled unless `has_devices` is set.
    pub(crate) fn mount(self, has_devices: bool) -> io::Result<OwnedFd> {
        self.fsconfig(FSCONFIG_CMD_CREATE, None, None)?;
        let attributes = if has_devices { 0 } else { MOUNT_ATTR_NODEV };
        // SAFETY: the descriptor is open.
        unsafe {
            owned_fd(libc::syscall(libc::SYS_fsmount, self.fd.as_raw_fd(), FSMOUNT_CLOEXEC, attributes))
        }
    }

    fn fsconfig(&self, command: u32, key: Option<&CString>, value: Option<&CString>) -> io::Result<()> {
        let pointer = |text: Option<&CString>| text.map_or(std::ptr::null(), |text| text.as_ptr());
        // SAFETY: the descriptor is open and both strings outlive the call.
        let result = unsafe {
            libc::syscall(libc::SYS_fsconfig, self.fd.as_raw_fd(), command, pointer(key), pointer(value), 0)
        };
        if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
    }
}

/// Attaches a mount to a path.
pub(crate) fn attach(mount: &OwnedFd, target: &Path) -> io::Result<()> {
    let target = c_string(target.as_os_str())?;
    // SAFETY: the descriptor is open and both strings outlive the call.
    let moved = unsafe {
        libc::syscall(
            libc::SYS_move_mount,
            mount.as_raw_fd(),
            c"".as_ptr(),
            libc::AT_FDCWD,
            target.as_ptr(),
            MOVE_MOUNT_F_EMPTY_PATH,
        )
    };
    if moved == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Clones a file as a detached read-only mount.
pub(crate) fn read_only_clone(path: &CStr) -> io::Result<OwnedFd> {
    let mount = open_tree(libc::AT_FDCWD, path, 0)?;
    set_attributes(&mount, 0, &MountAttributes { set: MOUNT_ATTR_RDONLY, ..MountAttributes::default() })?;
    Ok(mount)
}

/// Clones an open file or directory, with the mounts below it, as a detached mount. Clones of shared
/// mounts are their peers.
pub(crate) fn clone_tree(found: &OwnedFd) -> io::Result<OwnedFd> {
    open_tree(found.as_raw_fd(), c"", libc::AT_EMPTY_PATH | libc::AT_RECURSIVE)
}

/// Makes a detached mount show the owners of its files as the ids of a user namespace.
pub(crate) fn map_ids(mount: &OwnedFd, user_namespace: &File) -> io::Result<()> {
    let user_namespace = user_namespace.as_raw_fd() as u64;
    let attributes = MountAttributes { set: MOUNT_ATTR_IDMAP, user_namespace, ..MountAttributes::default() };
    set_attributes(mount, libc::AT_RECURSIVE, &attributes)
}

/// Opens a file or directory only to refer to it.
pub(crate) fn open_path(path: &Path) -> io::Result<OwnedFd> {
    File::options().read(true).custom_flags(libc::O_PATH).open(path).map(OwnedFd::from)
}

/// Stops the mounts at and below a mount point from propagating their changes. They still receive those of
/// their peers.
pub(crate) fn make_slave(mount_point: &Path) -> nix::Result<()> {
    set_propagation(mount_point, MsFlags::MS_SLAVE)
}

/// Stops the mounts at and below a mount point from propagating and receiving changes.
pub(crate) fn make_private(mount_point: &Path) -> nix::Result<()> {
    set_propagation(mount_point, MsFlags::MS_PRIVATE)
}

fn set_propagation(mount_point: &Path, kind: MsFlags) -> nix::Result<()> {
    nix::mount::mount(None::<&str>, mount_point, None::<&str>, kind | MsFlags::MS_REC, None::<&str>)
}

fn open_tree(dir: RawFd, path: &CStr, flags: i32) -> io::Result<OwnedFd> {
    let flags = OPEN_TREE_CLONE | (libc::O_CLOEXEC | flags) as u32;
    // SAFETY: the string outlives the call.
    unsafe { owned_fd(libc::syscall(libc::SYS_open_tree, dir, path.as_ptr(), flags)) }
}

fn set_attributes(mount: &OwnedFd, flags: i32, attributes: &MountAttributes) -> io::Result<()> {
    // SAFETY: the descriptor is open, both pointers outlive the call, and the size is the struct's.
    let set = unsafe {
        libc::syscall(
            libc::SYS_mount_setattr,
            mount.as_raw_fd(),
            c"".as_ptr(),
            libc::AT_EMPTY_PATH | flags,
            attributes,
            size_of::<MountAttributes>(),
        )
    };
    if set == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// The kernel's `struct mount_attr`.
#[repr(C)]
#[derive(Default)]
struct MountAttributes {
    set: u64,
    clear: u64,
    propagation: u64,
    user_namespace: u64,
}

/// # Safety
/// `fd` must be the result of a system call that has just created a descriptor.
unsafe fn owned_fd(fd: libc::c_long) -> io::Result<OwnedFd> {
    if fd < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: as above.
    Ok(unsafe { OwnedFd::from_raw_fd(fd as i32) })
}
