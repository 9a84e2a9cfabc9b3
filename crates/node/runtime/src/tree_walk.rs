//! Walks a tree of files that containers may change meanwhile. Each file is reached through a descriptor, and no
//! symbolic link is followed, so the walk never leaves the tree.

use std::fs::{self, File, ReadDir};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// Each level holds two descriptors.
const MAX_DEPTH: usize = 256;

/// Visits every file, link and folder with a path that leads to it, also for calls that follow links. A folder
/// comes after its contents, so a changed root proves a complete walk.
///
/// # Errors
/// The first error of a visit, or of reading the tree.
pub fn walk_tree(root: &Path, visit: &dyn Fn(&Path) -> io::Result<()>) -> io::Result<()> {
    let root = open_path(root, 0)?;
    if !root.metadata()?.is_dir() {
        return visit(&descriptor_path(&root));
    }
    let mut open: Vec<(ReadDir, File)> = vec![(fs::read_dir(descriptor_path(&root))?, root)];
    while let Some((entries, folder)) = open.last_mut() {
        let Some(entry) = entries.next() else {
            visit(&descriptor_path(folder))?;
            open.pop();
            continue;
        };
        let child = match open_path(&descriptor_path(folder).join(entry?.file_name()), libc::O_NOFOLLOW) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            child => child?,
        };
        if !child.metadata()?.is_dir() {
            visit(&descriptor_path(&child))?;
        } else if open.len() < MAX_DEPTH {
            open.push((fs::read_dir(descriptor_path(&child))?, child));
        } else {
            return Err(io::Error::other(format!("the volume has more than {MAX_DEPTH} levels of folders")));
        }
    }
    Ok(())
}

fn open_path(path: &Path, flags: i32) -> io::Result<File> {
    File::options().read(true).custom_flags(libc::O_PATH | flags).open(path)
}

/// The path of an open file or folder. It leads there even if the original name was replaced since.
pub(crate) fn descriptor_path(file: &impl AsRawFd) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}
