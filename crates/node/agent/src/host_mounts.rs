//! Shares and unmounts what pods have on the host. No removal of files may descend into a mount: its data is
//! not the pod's. Mounts are found in the mount table, since a bind mount can have the device of its parent.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::{fs, io};

use nix::errno::Errno;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use xebec_file_tree::remove_tree;
use xebec_files::if_found;

const MOUNT_TABLE: &str = "/proc/thread-self/mounts";
const MOUNT_DETAILS: &str = "/proc/thread-self/mountinfo";

/// Removes a folder, if it exists, but not the data that is mounted in it.
///
/// # Errors
/// If a mount stays, no file is removed.
pub(crate) fn unmount_and_remove(folder: &Path) -> io::Result<()> {
    let Some(resolved) = if_found(fs::canonicalize(folder))? else { return Ok(()) };
    if !folder.is_symlink() {
        unmount_all(|path| path.starts_with(&resolved))?;
        debug_assert!(
            mount_points(&|path| path.starts_with(&resolved))?.is_empty(),
            "the removal would descend into a mount"
        );
    }
    remove_tree(folder)
}

/// Unmounts the selected mount points.
///
/// # Errors
/// One of them may still be mounted.
pub(crate) fn unmount_all(is_selected: impl Fn(&Path) -> bool) -> io::Result<()> {
    for path in mount_points(&is_selected)? {
        unmount(&path)
            .map_err(|errno| io::Error::other(format!("cannot unmount {}: {errno}", path.display())))?;
    }
    Ok(())
}

/// Whether something is mounted at a path without symbolic links.
pub(crate) fn is_mount_point(path: &Path) -> io::Result<bool> {
    Ok(!mount_points(&|mounted| mounted == path)?.is_empty())
}

/// The mount points in a folder.
pub(crate) fn list_below(folder: &Path) -> io::Result<Vec<PathBuf>> {
    mount_points(&|mounted| mounted.starts_with(folder))
}

/// Puts a folder on a shared mount, unless it is on one, as it is under systemd.
pub(crate) fn share(folder: &Path) -> io::Result<()> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    if is_shared(&fs::read(MOUNT_DETAILS)?, folder) {
        return Ok(());
    }
    if !is_mount_point(folder)? {
        mount(Some(folder), folder, None::<&str>, MsFlags::MS_BIND | MsFlags::MS_REC, None::<&str>)?;
    }
    Ok(mount(None::<&str>, folder, None::<&str>, MsFlags::MS_SHARED | MsFlags::MS_REC, None::<&str>)?)
}

/// Whether the deepest and newest mount that contains the folder has a peer group.
fn is_shared(details: &[u8], folder: &Path) -> bool {
    let mounts = details.split(|byte| *byte == b'\n').filter_map(|line| {
        let mut fields = line.split(|byte| *byte == b' ').take_while(|field| *field != b"-");
        let path = unescape(fields.nth(4)?);
        let is_shared = fields.any(|field| field.starts_with(b"shared:"));
        folder.starts_with(&path).then(|| (path.components().count(), is_shared))
    });
    mounts.max_by_key(|(depth, _)| *depth).is_some_and(|(_, is_shared)| is_shared)
}

/// The selected mount points, parents first.
fn mount_points(is_selected: &dyn Fn(&Path) -> bool) -> io::Result<Vec<PathBuf>> {
    let table = fs::read(MOUNT_TABLE)?;
    let lines = table.split(|byte| *byte == b'\n');
    let mut paths: Vec<PathBuf> =
        lines.filter_map(|line| line.split(|byte| *byte == b' ').nth(1)).map(unescape).collect();
    paths.retain(|path| is_selected(path));
    paths.sort();
    Ok(paths)
}

/// The kernel writes white space and backslashes in octal, such as `\040`.
fn unescape(mut field: &[u8]) -> PathBuf {
    let mut bytes = Vec::new();
    loop {
        let (byte, rest) = match field {
            [b'\\', high, middle, low, rest @ ..] => ((high & 3) << 6 | (middle & 7) << 3 | (low & 7), rest),
            [byte, rest @ ..] => (*byte, rest),
            [] => return OsString::from_vec(bytes).into(),
        };
        bytes.push(byte);
        field = rest;
    }
}

fn unmount(path: &Path) -> nix::Result<()> {
    // A shared bind mount would pass the removal of its children on to its source.
    let isolated =
        mount(None::<&str>, path, None::<&str>, MsFlags::MS_PRIVATE | MsFlags::MS_REC, None::<&str>);
    match isolated {
        // It went with its parent.
        Err(Errno::EINVAL | Errno::ENOENT) => Ok(()),
        isolated => isolated.and_then(|()| umount2(path, MntFlags::MNT_DETACH | MntFlags::UMOUNT_NOFOLLOW)),
    }
}

#[cfg(test)]
mod tests {
    use nix::sched::{CloneFlags, unshare};
    use xebec_tests::random_tree::create_nested_folders;
    use xebec_tests::skips::root_or_skip;

    use super::*;

    #[test]
    fn folder_is_shared_if_its_nearest_mount_is() {
        let details = b"1 0 8:1 / / rw shared:1 - ext4 /dev/a rw\n2 1 8:2 / /my\\040disk rw master:1 - ext4 shared:2 rw\n";
        assert!(is_shared(details, Path::new("/var/lib")));
        assert!(!is_shared(details, Path::new("/my disk/node")));
    }

    #[test]
    fn folders_of_any_depth_are_removed() {
        let dir = tempfile::tempdir_in("/dev/shm").expect("a folder");
        create_nested_folders(&dir.path().join("volume"), 20_000);
        unmount_and_remove(dir.path()).expect("removes");
        assert!(!dir.path().exists());
    }

    /// The test's thread gets its own namespace, so that no mount is left behind.
    #[test]
    fn mounted_data_survives_whether_or_not_the_unmount_succeeds() {
        if !root_or_skip("a mount") {
            return;
        }
        unshare(CloneFlags::CLONE_NEWNS).expect("root may create namespaces");
        let private = MsFlags::MS_PRIVATE | MsFlags::MS_REC;
        mount(None::<&str>, "/", None::<&str>, private, None::<&str>).expect("its own mounts");
        let dir = tempfile::tempdir().expect("a folder");
        let pod = dir.path().join("pod");
        let disk = dir.path().join("disk");
        let target = pod.join("volume/nested");
        let data = disk.join("data");
        fs::create_dir_all(&target).and(fs::create_dir_all(&data)).expect("mkdir");
        mount(Some(&disk), &target, None::<&str>, MsFlags::MS_BIND, None::<&str>).expect("mounts");

        let unprivileged = || {
            caps::clear(None, caps::CapSet::Effective).expect("a thread may drop its capabilities");
            unmount_and_remove(&pod)
        };
        let refused = std::thread::scope(|scope| scope.spawn(unprivileged).join()).expect("no panic");
        assert!(refused.expect_err("the mount stays").to_string().starts_with("cannot unmount"));
        assert!(data.exists());

        unmount_and_remove(&pod).expect("removes");
        assert!(data.exists() && !pod.exists());
    }
}
