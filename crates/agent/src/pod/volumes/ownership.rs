//! Gives the files of an external volume to the pod's `fsGroup`. Other pods may change the volume meanwhile, so
//! each file is changed through a descriptor, and no symbolic link is followed.

use std::fs::{self, File, Metadata, ReadDir};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};

use k8s_openapi::api::core::v1::Pod;

use super::fs_group::{FOLDER_BITS, fs_group};

const FILE_BITS: u32 = 0o660;
/// Each level holds two descriptors.
const MAX_DEPTH: usize = 256;

/// Applies the pod's `fsGroup` and `fsGroupChangePolicy`.
pub(super) async fn assign_volume(path: &Path, pod: &Pod) -> Result<(), String> {
    let Some(group) = fs_group(pod) else { return Ok(()) };
    let context = pod.spec.as_ref().and_then(|spec| spec.security_context.as_ref());
    let policy = context.and_then(|context| context.fs_group_change_policy.as_deref());
    let (root, trusts_root) = (path.to_owned(), policy == Some("OnRootMismatch"));
    let assigned = tokio::task::spawn_blocking(move || assign_tree(&root, group, trusts_root)).await;
    assigned
        .map_err(io::Error::other)
        .flatten()
        .map_err(|error| format!("cannot apply fsGroup {group}: {error}"))
}

/// Changes each folder after its contents, so that a root with the group proves a complete run.
fn assign_tree(root: &Path, group: u32, trusts_root: bool) -> io::Result<()> {
    let root = open_path(root, 0)?;
    let found = root.metadata()?;
    if !found.is_dir() || trusts_root && is_assigned(&found, group) {
        return assign(&root, group);
    }
    let mut open: Vec<(ReadDir, File)> = vec![(fs::read_dir(descriptor_path(&root))?, root)];
    while let Some((entries, folder)) = open.last_mut() {
        let Some(entry) = entries.next() else {
            assign(folder, group)?;
            open.pop();
            continue;
        };
        let child = match open_path(&descriptor_path(folder).join(entry?.file_name()), libc::O_NOFOLLOW) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            child => child?,
        };
        match child.metadata()?.file_type() {
            kind if kind.is_symlink() => {}
            kind if !kind.is_dir() => assign(&child, group)?,
            _ if open.len() < MAX_DEPTH => open.push((fs::read_dir(descriptor_path(&child))?, child)),
            _ => {
                return Err(io::Error::other(format!(
                    "the volume has more than {MAX_DEPTH} levels of folders"
                )));
            }
        }
    }
    Ok(())
}

fn assign(file: &File, group: u32) -> io::Result<()> {
    let found = file.metadata()?;
    if is_assigned(&found, group) {
        return Ok(());
    }
    chown(descriptor_path(file), None, Some(group))?;
    // Read again: a new group clears the set-ID bits of a program, and they must not come back.
    let mode = file.metadata()?.mode() & 0o7777 | required_bits(&found);
    fs::set_permissions(descriptor_path(file), fs::Permissions::from_mode(mode))
}

fn is_assigned(found: &Metadata, group: u32) -> bool {
    found.gid() == group && found.mode() & required_bits(found) == required_bits(found)
}

fn required_bits(found: &Metadata) -> u32 {
    if found.is_dir() { FOLDER_BITS } else { FILE_BITS }
}

fn open_path(path: &Path, flags: i32) -> io::Result<File> {
    File::options().read(true).custom_flags(libc::O_PATH | flags).open(path)
}

fn descriptor_path(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

#[cfg(test)]
mod tests {
    use xebec_tests::skips::root_or_skip;

    use super::*;

    #[test]
    fn files_get_the_group_and_links_are_not_followed() {
        if !root_or_skip("files of another group") {
            return;
        }
        let dir = tempfile::tempdir().expect("a folder");
        let (volume, outside) = (dir.path().join("volume"), dir.path().join("outside"));
        fs::create_dir_all(volume.join("sub")).and(fs::create_dir(&outside)).expect("mkdir");
        std::os::unix::fs::symlink(&outside, volume.join("link")).expect("a link");
        let file = volume.join("sub/file");
        fs::write(&file, "")
            .and(fs::set_permissions(&file, fs::Permissions::from_mode(0o400)))
            .expect("a file");
        let group = |path: &Path| fs::metadata(path).expect("it exists").gid();

        assign_tree(&volume, 4242, true).expect("assigned");
        assert_eq!(
            [&volume, &volume.join("sub"), &file, &outside].map(|path| group(path)),
            [4242, 4242, 4242, 0]
        );
        assert_eq!(fs::metadata(&file).expect("a file").mode() & 0o7777, 0o660);

        chown(&file, None, Some(7)).expect("chown");
        assign_tree(&volume, 4242, true).expect("the root matches");
        assert_eq!(group(&file), 7);
        assign_tree(&volume, 4242, false).expect("assigned");
        assert_eq!(group(&file), 4242);
    }
}
