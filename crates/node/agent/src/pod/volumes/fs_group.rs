//! Applies a pod's `fsGroup`: its volumes belong to this group, so that all its members can use them.
//! `hostPath` volumes are not changed.

use std::os::unix::fs::{PermissionsExt, chown};
use std::path::Path;
use std::{fs, io};

use xebec_apimachinery::object::Object;
use xebec_model::pod;

use super::atomic_writer::VolumeFiles;

/// The mode bits that a folder gets. New files in it inherit the group.
pub(super) const FOLDER_BITS: u32 = 0o2770;
/// The mode bits that a file from the API gets.
const FILE_BITS: u32 = 0o440;

/// The `fsGroup` of a pod.
pub(super) fn fs_group(pod: &Object) -> Option<u32> {
    u32::try_from(pod::spec::security_context::FS_GROUP.find(pod)?).ok()
}

/// Makes the group the owner of a folder.
pub(super) fn assign_folder(path: &Path, group: Option<u32>) -> io::Result<()> {
    let Some(group) = group else { return Ok(()) };
    chown(path, None, Some(group))?;
    let mode = fs::metadata(path)?.permissions().mode() & 0o7777;
    fs::set_permissions(path, fs::Permissions::from_mode(mode | FOLDER_BITS))
}

/// Makes the files readable for the group, if there is one.
pub(super) fn readable(files: &VolumeFiles, group: Option<u32>) -> VolumeFiles {
    let mut files = files.clone();
    if group.is_some() {
        files.values_mut().for_each(|file| file.mode |= FILE_BITS);
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::MetadataExt;
    use xebec_tests::skips::root_or_skip;

    #[test]
    fn folder_and_new_files_belong_to_the_group() {
        if !root_or_skip("a folder of another group") {
            return;
        }
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("cache");
        fs::create_dir(&path).expect("created");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("set");
        assign_folder(&path, None).expect("nothing to do");
        assign_folder(&path, Some(4242)).expect("owned");
        let found = fs::metadata(&path).expect("a folder");
        assert_eq!((found.gid(), found.mode() & 0o7777), (4242, 0o2775));
        fs::write(path.join("new"), "").expect("written");
        assert_eq!(fs::metadata(path.join("new")).expect("a file").gid(), 4242);
    }
}
