//! Gives the files of a volume the SELinux label of a container.

use std::ffi::CStr;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::{XattrFlags, getxattr, setxattr};
use xebec_file_tree::visit_tree;

use crate::image::c_string;

const ATTRIBUTE: &CStr = c"security.selinux";
const MAX_LABEL_BYTES: usize = 4096;
/// A host whose own folders have a container's label no longer works.
const SYSTEM_FOLDERS: &str = "/ /bin /boot /dev /etc /home /lib /lib64 /opt /proc /root /run /sbin /srv /sys /tmp \
                              /usr /var /var/lib /var/log";

/// Labels a file, or a folder with its contents. Skips a tree whose root has the label, and a file system that
/// takes none.
pub(crate) fn relabel_tree(root: &Path, label: &str) -> io::Result<()> {
    let current = read_label(root);
    if current.as_deref() == Some(label) {
        return Ok(());
    }
    if let Some(folder) = find_system_folder(root)? {
        return Err(io::Error::other(format!("it is the host's {folder}: use a folder of its own")));
    }
    // The walk labels the root last. Writing its current label again shows early whether labels can change here.
    if current.is_some_and(|current| write_label(root, &current).is_err_and(|error| is_fixed(&error))) {
        return Ok(());
    }
    visit_tree(root, &|path| {
        write_label(path, label).or_else(|error| if is_fixed(&error) { Ok(()) } else { Err(error) })
    })
}

/// Whether the file system is read-only, has no labels, or has one for all its files.
fn is_fixed(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EROFS | libc::EOPNOTSUPP))
}

fn find_system_folder(path: &Path) -> io::Result<Option<&'static str>> {
    let identify = |path: &Path| fs::metadata(path).map(|found| (found.dev(), found.ino()));
    let own = identify(path)?;
    Ok(SYSTEM_FOLDERS.split_ascii_whitespace().find(|folder| identify(Path::new(folder)).ok() == Some(own)))
}

fn read_label(path: &Path) -> Option<String> {
    let mut label = vec![0_u8; MAX_LABEL_BYTES];
    let length = getxattr(path, ATTRIBUTE, &mut label[..]).ok()?;
    label.truncate(length);
    Some(String::from_utf8(label).ok()?.trim_end_matches('\0').to_owned())
}

fn write_label(path: &Path, label: &str) -> io::Result<()> {
    Ok(setxattr(c_string(path.as_os_str())?, ATTRIBUTE, label.as_bytes(), XattrFlags::empty())?)
}

#[cfg(test)]
mod tests {
    use xebec_tests::skips::root_or_skip;

    use super::*;

    const LABEL: &str = "system_u:object_r:container_file_t:s0:c1,c2";

    #[test]
    fn a_tree_is_labeled_once_and_links_are_not_followed() {
        if !root_or_skip("security attributes") {
            return;
        }
        let dir = tempfile::tempdir().expect("a folder");
        let [volume, inside, outside] = ["volume", "volume/a/file", "outside"].map(|it| dir.path().join(it));
        fs::create_dir_all(volume.join("a")).expect("created");
        [&inside, &outside].into_iter().try_for_each(|path| fs::write(path, "")).expect("written");
        std::os::unix::fs::symlink(&outside, volume.join("link")).expect("linked");
        relabel_tree(&volume, LABEL).expect("labeled");
        let has_label = |path: &Path| read_label(path).as_deref() == Some(LABEL);
        assert_eq!([&volume, &inside, &outside].map(|path| has_label(path)), [true, true, false]);
        fs::rename(&outside, &inside).expect("moved");
        relabel_tree(&volume, LABEL).expect("labeled already");
        assert!(!has_label(&inside));
    }

    #[test]
    fn folders_of_the_system_are_recognized() {
        assert_eq!(find_system_folder(Path::new("/usr/../etc")).expect("exists"), Some("/etc"));
        let dir = tempfile::tempdir().expect("a folder");
        assert_eq!(find_system_folder(dir.path()).expect("exists"), None);
    }
}
