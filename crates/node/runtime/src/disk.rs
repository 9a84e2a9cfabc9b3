//! Measures the disk usage of a directory, and keeps the node from filling its disk.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// The kernel's unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;
/// How many files with several names a scan remembers. Further ones count once for each name.
const MAX_LINKED_FILES: usize = 1_000_000;

/// The end of a disk that logs, images and volumes leave free, for databases, a master and the starts of containers.
/// On a small disk it is one part in [`HEADROOM_DIVISOR`].
const HEADROOM_BYTES: u64 = 256 << 20;
const HEADROOM_INODES: u64 = 8192;
const HEADROOM_DIVISOR: u64 = 20;

/// Fails like a full disk if `bytes` more would reach into the headroom of the disk that has `path`.
pub fn check_disk_headroom(path: &Path, bytes: u64) -> io::Result<()> {
    let disk = rustix::fs::statvfs(path)?;
    let headroom_bytes = HEADROOM_BYTES.min(disk.f_blocks.saturating_mul(disk.f_frsize) / HEADROOM_DIVISOR);
    // A file system without a limit reports a total of zero, and so needs no headroom.
    let cause = if disk.f_bavail.saturating_mul(disk.f_frsize).saturating_sub(bytes) < headroom_bytes {
        format!("{} MiB", headroom_bytes.div_ceil(1 << 20))
    } else if disk.f_favail < HEADROOM_INODES.min(disk.f_files / HEADROOM_DIVISOR) {
        "inodes".to_owned()
    } else {
        return Ok(());
    };
    let message = format!("No space left on device: the node keeps the last {cause} of its disk free");
    Err(io::Error::new(io::ErrorKind::StorageFull, message))
}

/// Reads data that is written below `target`, for as long as that disk keeps its headroom.
pub(crate) struct HeadroomReader<'a, R> {
    pub(crate) source: R,
    pub(crate) target: &'a Path,
}

impl<R: Read> Read for HeadroomReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.source.read(buffer)?;
        check_disk_headroom(self.target, read as u64)?;
        Ok(read)
    }
}

/// The disk usage of a directory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DiskUsage {
    /// Allocated blocks in bytes.
    pub bytes: u64,
    /// The number of files and directories.
    pub inodes: u64,
}

impl std::ops::AddAssign for DiskUsage {
    fn add_assign(&mut self, other: DiskUsage) {
        self.bytes += other.bytes;
        self.inodes += other.inodes;
    }
}

/// Measures everything below a directory. Files with several hard links count once, and other file
/// systems that are mounted there not at all. Blocks on disk I/O.
pub fn disk_usage(root: &Path) -> DiskUsage {
    let mut used = DiskUsage::default();
    let mut seen = BTreeSet::new();
    let mut folders = vec![root.to_owned()];
    let device = fs::metadata(root).map(|root| root.dev()).ok();
    while let Some(folder) = folders.pop() {
        // Files that disappear during the scan do not count.
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let Ok(metadata) = entry.metadata() else { continue };
            if metadata.is_dir() {
                if Some(metadata.dev()) != device {
                    continue;
                }
                folders.push(entry.path());
            }
            let inode = (metadata.dev(), metadata.ino());
            if !seen.contains(&inode) {
                if !metadata.is_dir() && metadata.nlink() > 1 && seen.len() < MAX_LINKED_FILES {
                    seen.insert(inode);
                }
                used += DiskUsage { bytes: metadata.blocks() * BLOCK_BYTES, inodes: 1 };
            }
        }
    }
    used
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hard_links_count_once() {
        let dir = tempfile::tempdir().expect("tempdir succeeds");
        fs::create_dir(dir.path().join("below")).expect("create_dir succeeds");
        let before = disk_usage(dir.path());
        assert_eq!(before.inodes, 1);
        fs::write(dir.path().join("below/file"), vec![1; 100_000]).expect("written");
        fs::hard_link(dir.path().join("below/file"), dir.path().join("again")).expect("linked");
        let after = disk_usage(dir.path());
        let added = after.bytes - before.bytes;
        assert!((100_000..120_000).contains(&added), "{added}");
        assert_eq!(after.inodes, 2, "one file by two names, and a folder");
        assert_eq!(disk_usage(&dir.path().join("gone")), DiskUsage::default());
    }

    #[test]
    fn an_endless_copy_leaves_the_headroom() {
        if !xebec_tests::skips::root_or_skip("a small file system") {
            return;
        }
        let disk = xebec_tests::small_disk::SmallDisk::mount(20);
        let mut file = fs::File::create(disk.path().join("zeros")).expect("created");
        let copied = io::copy(&mut HeadroomReader { source: io::repeat(0), target: disk.path() }, &mut file);
        assert_eq!(copied.expect_err("it ends").kind(), io::ErrorKind::StorageFull);
        assert_eq!(disk_usage(disk.path()).bytes, 19 << 20);
    }
}
