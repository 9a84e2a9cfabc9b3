//! Measures the disk usage of a directory.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// The kernel's unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;
/// The maximum number of files to count, which limits the duration of a scan.
const MAX_FILES: usize = 1_000_000;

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
            if seen.len() < MAX_FILES && seen.insert((metadata.dev(), metadata.ino())) {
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
}
