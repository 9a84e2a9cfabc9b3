//! Measures the disk usage of a directory, and keeps the node from filling its disk.

use std::collections::BTreeSet;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use xebec_file_tree::{TreeEntry, TreeWalk, WalkOrder, WalkStep};

/// The kernel's unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;
/// How many files with several names a scan remembers. Further ones count once for each name.
const MAX_LINKED_FILES: usize = 1_000_000;

/// The end of a disk that logs, images and volumes leave free, for databases, a master and the starts of containers.
/// On a small disk it is one part in [`HEADROOM_DIVISOR`].
const HEADROOM_BYTES: u64 = 256 << 20;
const HEADROOM_INODES: u64 = 8192;
const HEADROOM_DIVISOR: u64 = 20;

/// The headroom of the disk that has `path`, and what is free on it.
fn measure_headroom(path: &Path) -> io::Result<(DiskUsage, DiskUsage)> {
    let disk = rustix::fs::statvfs(path)?;
    // A file system without a limit reports a total of zero, and so needs no headroom.
    let headroom = DiskUsage {
        bytes: HEADROOM_BYTES.min(disk.f_blocks.saturating_mul(disk.f_frsize) / HEADROOM_DIVISOR),
        inodes: HEADROOM_INODES.min(disk.f_files / HEADROOM_DIVISOR),
    };
    Ok((headroom, DiskUsage { bytes: disk.f_bavail.saturating_mul(disk.f_frsize), inodes: disk.f_favail }))
}

/// How much must be freed on the disk that has `path` until it has its headroom again.
pub fn lacking_headroom(path: &Path) -> io::Result<DiskUsage> {
    measure_headroom(path).map(|(headroom, free)| headroom.saturating_sub(free))
}

/// Fails like a full disk if `bytes` more would reach into the headroom of the disk that has `path`.
pub fn check_disk_headroom(path: &Path, bytes: u64) -> io::Result<()> {
    let (headroom, free) = measure_headroom(path)?;
    let cause = if free.bytes.saturating_sub(bytes) < headroom.bytes {
        format!("{} MiB", headroom.bytes.div_ceil(1 << 20))
    } else if free.inodes < headroom.inodes {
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

impl DiskUsage {
    /// Without inodes.
    #[must_use]
    pub fn from_bytes(bytes: u64) -> Self {
        Self { bytes, inodes: 0 }
    }

    /// Whether it is at least `other`, in bytes and in inodes.
    #[must_use]
    pub fn covers(self, other: Self) -> bool {
        self.bytes >= other.bytes && self.inodes >= other.inodes
    }

    /// Neither number falls below zero.
    #[must_use]
    pub fn saturating_sub(self, other: Self) -> Self {
        Self {
            bytes: self.bytes.saturating_sub(other.bytes),
            inodes: self.inodes.saturating_sub(other.inodes),
        }
    }
}

impl std::iter::Sum for DiskUsage {
    fn sum<I: Iterator<Item = Self>>(parts: I) -> Self {
        let mut total = Self::default();
        parts.for_each(|part| total += part);
        total
    }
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
    // Only a folder has a `.`, so no FIFO or device is opened.
    let Ok(root) = TreeEntry::open_root(&root.join(".")) else { return used };
    let device = root.metadata.dev();
    let mut seen = BTreeSet::new();
    let mut walk = TreeWalk::new(root, WalkOrder::FoldersLast);
    while let Some(step) = walk.next_step().transpose() {
        // What cannot be read does not count.
        let Ok(WalkStep::Entry(entry)) = step else { continue };
        let metadata = &entry.metadata;
        if metadata.is_dir() && metadata.dev() != device || seen.contains(&entry.inode()) {
            continue;
        }
        used += DiskUsage { bytes: metadata.blocks() * BLOCK_BYTES, inodes: 1 };
        if metadata.is_dir() {
            walk.enter(entry);
        } else if metadata.nlink() > 1 && seen.len() < MAX_LINKED_FILES {
            seen.insert(entry.inode());
        }
    }
    used
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::Write as _;

    use xebec_tests::random_tree::create_nested_folders;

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
    fn files_count_at_any_depth() {
        let dir = tempfile::tempdir_in("/dev/shm").expect("a folder");
        create_nested_folders(dir.path(), 5000);
        let used = disk_usage(dir.path());
        xebec_file_tree::remove_tree(dir.path()).expect("removed");
        assert!(used.inodes == 5001 && used.bytes >= 4096, "{used:?}");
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
        file.write_all(&[0; 8192]).expect("written");
        assert_eq!(lacking_headroom(disk.path()).expect("a disk"), DiskUsage::from_bytes(8192));
    }
}
