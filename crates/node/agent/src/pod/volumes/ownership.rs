//! Gives the files of an external volume to the pod's `fsGroup`. No symbolic link is followed.

use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::Path;

use xebec_apimachinery::object::Object;
use xebec_file_tree::visit_tree;
use xebec_model::pod;

use super::error::VolumeError;
use super::fs_group::{FOLDER_BITS, fs_group};

const FILE_BITS: u32 = 0o660;

/// Applies the pod's `fsGroup` and `fsGroupChangePolicy`.
pub(super) async fn assign_volume(path: &Path, pod: &Object) -> Result<(), VolumeError> {
    let Some(group) = fs_group(pod) else { return Ok(()) };
    let policy = pod::spec::security_context::FS_GROUP_CHANGE_POLICY.get(pod);
    let root = path.to_owned();
    let trusts_root = policy == "OnRootMismatch";
    let assigned = tokio::task::spawn_blocking(move || assign_tree(&root, group, trusts_root)).await;
    assigned
        .map_err(io::Error::other)
        .flatten()
        .map_err(|source| VolumeError::Host { subject: format!("cannot apply fsGroup {group}"), source })
}

/// The root is changed last. So if it has the group already, an earlier call has reached every file.
fn assign_tree(root: &Path, group: u32, trusts_root: bool) -> io::Result<()> {
    if trusts_root && is_assigned(&fs::metadata(root)?, group) {
        return Ok(());
    }
    visit_tree(root, &|path| assign(path, group))
}

fn assign(path: &Path, group: u32) -> io::Result<()> {
    let found = fs::metadata(path)?;
    if found.is_symlink() || is_assigned(&found, group) {
        return Ok(());
    }
    chown(path, None, Some(group))?;
    // Read again: a new group clears the set-ID bits of a program, and they must not come back.
    let mode = fs::metadata(path)?.mode() & 0o7777 | required_bits(&found);
    fs::set_permissions(path, fs::Permissions::from_mode(mode))
}

fn is_assigned(found: &Metadata, group: u32) -> bool {
    found.gid() == group && found.mode() & required_bits(found) == required_bits(found)
}

fn required_bits(found: &Metadata) -> u32 {
    if found.is_dir() { FOLDER_BITS } else { FILE_BITS }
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
        let volume = dir.path().join("volume");
        let outside = dir.path().join("outside");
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
