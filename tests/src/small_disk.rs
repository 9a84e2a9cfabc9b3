//! A tmpfs of limited size, which a test can fill. It needs root.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

const FILLER: &str = "filler";

/// The mounted disk. Dropping this unmounts it.
pub struct SmallDisk(TempDir);

impl SmallDisk {
    /// Mounts an empty disk.
    ///
    /// # Panics
    /// If it cannot be mounted.
    #[must_use]
    pub fn mount(mebibytes: u32) -> Self {
        let disk = Self(tempfile::tempdir().expect("temporary folder"));
        disk.run_mount(&["-t", "tmpfs", "-o", &format!("size={mebibytes}m"), "xebec-test"]);
        disk
    }

    /// The mount point.
    #[must_use]
    pub fn path(&self) -> &Path {
        self.0.path()
    }

    /// Changes an option, such as `ro`.
    pub fn remount(&self, option: &str) {
        self.run_mount(&["-o", &format!("remount,{option}")]);
    }

    /// Takes all free space except `free_kib`, until [`SmallDisk::free`].
    ///
    /// # Panics
    /// If the disk cannot be measured.
    pub fn fill(&self, free_kib: u64) {
        let disk = nix::sys::statvfs::statvfs(self.path()).expect("a disk");
        let bytes = (disk.blocks_available() * disk.fragment_size()).saturating_sub(free_kib * 1024);
        let filler = OpenOptions::new().create(true).append(true).open(self.path().join(FILLER));
        // A running process may take some of the space first.
        let _ = filler.expect("created").write_all(&vec![1; bytes as usize]);
    }

    /// Gives back what [`SmallDisk::fill`] took.
    ///
    /// # Panics
    /// If the disk was not filled.
    pub fn free(&self) {
        fs::remove_file(self.path().join(FILLER)).expect("the disk was filled");
    }

    fn run_mount(&self, arguments: &[&str]) {
        assert!(
            Command::new("mount").args(arguments).arg(self.path()).status().expect("mount runs").success()
        );
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Unmount lazily, because a failed test may leave files open.
        let _ = Command::new("umount").arg("--lazy").arg(self.path()).status();
    }
}
