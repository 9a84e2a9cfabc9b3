//! Opens the `subPath` of a volume, and creates missing directories. The kernel resolves each step
//! within the volume, so that no symbolic link can lead outside, even if a container changes it at
//! the same time.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Component, Path, PathBuf};

use nix::errno::Errno;
use nix::sys::stat::{Mode, mkdirat};
use rustix::fs::{OFlags, ResolveFlags};

use crate::descriptor_path::descriptor_path;
use crate::image::openat2;

/// Links within the volume are followed. Links that lead outside, and the magic links of /proc, are
/// rejected.
const RESOLVE: ResolveFlags = ResolveFlags::BENEATH.union(ResolveFlags::NO_MAGICLINKS);
const SET_GROUP_ID: u32 = 0o2000;

/// Why a subpath could not be opened. The message does not contain the resolved path.
#[derive(Debug)]
pub(super) enum SubPathError {
    /// The path is invalid or leads outside the volume.
    Outside,
    /// An I/O error.
    Io(io::Error),
}

impl SubPathError {
    /// Formats the error with the path as the user wrote it.
    pub(super) fn to_message(&self, written: &str) -> String {
        match self {
            SubPathError::Outside => format!("subPath {written:?} must stay inside its volume"),
            SubPathError::Io(error) => format!("subPath {written:?}: {error}"),
        }
    }
}

impl From<io::Error> for SubPathError {
    fn from(error: io::Error) -> SubPathError {
        match error.raw_os_error() {
            Some(libc::EXDEV) => SubPathError::Outside,
            _ => SubPathError::Io(error),
        }
    }
}

/// Opens a subpath with `O_PATH`. New directories get the mode of the volume, and its group if the
/// volume has the setgid bit.
pub(super) fn open(volume: &Path, path: &Path) -> Result<OwnedFd, SubPathError> {
    // `O_PATH`, since opening a named pipe would block.
    let flags = libc::O_PATH | libc::O_DIRECTORY;
    let root: OwnedFd = File::options().read(true).custom_flags(flags).open(volume)?.into();
    let mut prefix = PathBuf::new();
    let mut found = root.try_clone()?;
    for part in path.components() {
        let name = match part {
            Component::Normal(name) => name,
            Component::CurDir => continue,
            _ => return Err(SubPathError::Outside),
        };
        prefix.push(name);
        found = match openat2(&root, &prefix, OFlags::PATH, RESOLVE) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                create_directory(&root, &found, name, &prefix)?
            }
            opened => opened?,
        };
    }
    Ok(found)
}

/// Creates a directory with the permissions of the volume.
fn create_directory(root: &OwnedFd, parent: &OwnedFd, name: &OsStr, prefix: &Path) -> io::Result<OwnedFd> {
    match mkdirat(parent, name, Mode::S_IRWXU) {
        Ok(()) => {}
        // Another container created it at the same time, or it is a dangling link.
        Err(Errno::EEXIST) => return openat2(root, prefix, OFlags::PATH, RESOLVE),
        Err(error) => return Err(error.into()),
    }
    // Opens the directory itself and follows no link in its place.
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW;
    let created = File::from(openat2(parent, Path::new(name), flags, RESOLVE)?);
    let volume_metadata = fs::metadata(descriptor_path(root))?;
    if volume_metadata.mode() & SET_GROUP_ID != 0 {
        fchown(&created, None, Some(volume_metadata.gid()))?;
    }
    created.set_permissions(fs::Permissions::from_mode(volume_metadata.mode() & 0o7777))?;
    Ok(created.into())
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use std::os::fd::AsRawFd;
    use std::os::unix::fs::symlink;
    use xebec_tests::skips::root_or_skip;

    fn resolved_path(found: &OwnedFd) -> PathBuf {
        fs::read_link(format!("/proc/self/fd/{}", found.as_raw_fd())).expect("it is open")
    }

    #[test]
    fn sub_path_stays_inside_its_volume() {
        let dir = tempfile::tempdir().expect("tempdir succeeds");
        let dir = fs::canonicalize(dir.path()).expect("canonicalize succeeds");
        let volume = dir.join("v");
        let host = dir.join("host");
        for folder in [&volume, &host, &volume.join("..now"), &volume.join("real")] {
            fs::create_dir(folder).expect("create_dir succeeds");
        }
        fs::write(volume.join("..now/color"), "red").expect("written");
        for (target, link) in [
            ("..now", "..data"),
            ("..data/color", "color"),
            ("real", "inside"),
            ("nothing", "dangling"),
            ("../host", "out"),
        ] {
            symlink(target, volume.join(link)).expect("symlink succeeds");
        }
        symlink(&host, volume.join("trap")).expect("symlink succeeds");
        symlink("/proc/self/root", volume.join("magic")).expect("symlink succeeds");
        let opened = |path: &str| open(&volume, Path::new(path)).map(|found| resolved_path(&found));
        let part = |path: &str| opened(path).expect("exists");
        assert_eq!(part("color"), volume.join("..now/color"), "the file behind its links");
        assert_eq!(part("./new/folder"), volume.join("new/folder"));
        assert_eq!(part("inside/new"), volume.join("real/new"), "made behind a link that stays inside");
        for path in ["../x", "/etc", "trap", "trap/new", "out/new", "magic/new", "new/../../x"] {
            assert_matches!(opened(path), Err(SubPathError::Outside), "{path}");
        }
        assert_matches!(opened("dangling/new"), Err(SubPathError::Io(_)));
        assert_matches!(opened("color/new"), Err(SubPathError::Io(_)), "a file is not a directory");
        assert_eq!(fs::read_dir(&host).expect("read_dir succeeds").count(), 0, "nothing was made outside");
    }

    #[test]
    fn new_directories_inherit_mode_and_group() {
        if !root_or_skip("a folder of another group") {
            return;
        }
        let dir = tempfile::tempdir().expect("tempdir succeeds");
        let owned = |mode: u32| {
            std::os::unix::fs::chown(dir.path(), None, Some(4242)).expect("root can change the group");
            fs::set_permissions(dir.path(), fs::Permissions::from_mode(mode)).expect("set");
        };
        let created = |path: &str| {
            open(dir.path(), Path::new(path)).expect("open succeeds");
            let found = fs::metadata(dir.path().join(path)).expect("exists");
            (found.gid(), found.mode() & 0o7777)
        };
        owned(0o2775);
        assert_eq!(created("a/b"), (4242, 0o2775), "the group and the setgid bit are inherited");
        assert_eq!(created("a"), (4242, 0o2775));
        owned(0o777);
        assert_eq!(created("c"), (0, 0o777));
    }
}
