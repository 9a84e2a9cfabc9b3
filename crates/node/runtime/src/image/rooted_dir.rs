//! File operations that cannot leave a directory. Symbolic links are resolved as if the directory
//! were the root (`openat2` with `RESOLVE_IN_ROOT`).

use std::ffi::{CString, OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Component, Path, PathBuf};

use nix::errno::Errno;
use nix::sys::stat::{Mode, mkdirat};
use rustix::fs::{OFlags, ResolveFlags};

/// The maximum number of dangling links to follow in one path. The kernel has the same limit.
const MAX_LINKS: usize = 40;
const MAX_LOOKUP_ATTEMPTS: usize = 128;

/// A directory that acts as the root for all paths.
#[derive(Debug)]
pub(crate) struct RootedDir {
    fd: OwnedFd,
}

impl RootedDir {
    pub(crate) fn open(path: &Path) -> io::Result<RootedDir> {
        Ok(RootedDir { fd: File::open(path)?.into() })
    }

    /// Opens a file below the directory for reading.
    pub(crate) fn open_file(&self, path: &Path) -> io::Result<File> {
        self.openat2(path, OFlags::RDONLY | OFlags::NONBLOCK).map(File::from)
    }

    /// Opens an existing file or directory below this one, only to refer to it.
    pub(crate) fn find(&self, path: &Path) -> io::Result<OwnedFd> {
        self.openat2(path, OFlags::PATH)
    }

    /// Opens a directory below this one. Creates it if it is missing.
    pub(crate) fn dir(&self, path: &Path) -> io::Result<OwnedFd> {
        let mut current = clean(path);
        // The names that are left to open below `current`, the deepest first.
        let mut missing: Vec<OsString> = Vec::new();
        let mut links = 0;
        loop {
            match self.openat2(&current, OFlags::PATH | OFlags::DIRECTORY) {
                Ok(dir) => {
                    let Some(name) = missing.pop() else { return Ok(dir) };
                    let target = create_dir_or_read_link(&dir, &name)?;
                    links += usize::from(target.is_some());
                    if links > MAX_LINKS {
                        return Err(Errno::ELOOP.into());
                    }
                    current = clean(&current.join(target.unwrap_or(name)));
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    missing.push(current.file_name().ok_or(error)?.to_owned());
                    current.pop();
                }
                Err(error) => return Err(error),
            }
        }
    }

    fn openat2(&self, path: &Path, flags: OFlags) -> io::Result<OwnedFd> {
        let path = if path.as_os_str().is_empty() { Path::new(".") } else { path };
        // The kernel asks for a retry if any rename or mount coincides with the lookup of a `..`.
        (0..MAX_LOOKUP_ATTEMPTS)
            .map(|_| openat2(&self.fd, path, flags, ResolveFlags::IN_ROOT))
            .find(|opened| !matches!(opened, Err(error) if error.kind() == io::ErrorKind::WouldBlock))
            .unwrap_or(Err(Errno::EAGAIN.into()))
    }
}

/// Creates a directory if it is missing. If the name is a link, returns its target instead.
fn create_dir_or_read_link(parent: &OwnedFd, name: &OsStr) -> io::Result<Option<OsString>> {
    match nix::fcntl::readlinkat(parent, name) {
        Ok(target) => return Ok(Some(target)),
        Err(Errno::ENOENT) => mkdirat(parent, name, Mode::from_bits_truncate(0o755))?,
        Err(Errno::EINVAL) => {}
        Err(error) => return Err(error.into()),
    }
    Ok(None)
}

/// Opens a path relative to a directory. `resolve` restricts which links are followed.
pub(crate) fn openat2(
    dir: &OwnedFd,
    path: &Path,
    flags: OFlags,
    resolve: ResolveFlags,
) -> io::Result<OwnedFd> {
    let path = c_string(path.as_os_str())?;
    Ok(rustix::fs::openat2(dir, path, flags | OFlags::CLOEXEC, rustix::fs::Mode::empty(), resolve)?)
}

/// The path without leading `/` and without `.` and `..`: `a/../b` becomes `b`.
pub(super) fn clean(path: &Path) -> PathBuf {
    let mut clean = PathBuf::new();
    for part in path.components() {
        match part {
            Component::Normal(part) => clean.push(part),
            Component::ParentDir => {
                clean.pop();
            }
            _ => {}
        }
    }
    clean
}

pub(crate) fn c_string(text: &OsStr) -> io::Result<CString> {
    CString::new(text.as_bytes()).map_err(|_| io::Error::other("the path contains a NUL byte"))
}
