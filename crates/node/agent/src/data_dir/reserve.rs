//! Disk space that the node holds back, so that the agent and the system pods start on a disk that others have filled.
//!
//! The reserve is given up in pieces, just before a start, because whatever has filled the disk may take each piece
//! too. A piece is a folder of small files, so it frees inodes as well as blocks.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::fcntl::posix_fallocate;
use xebec_files::{create_folder, if_found};
use xebec_runtime::check_disk_headroom;

const PIECES: usize = 16;
/// A piece has room for a sandbox and its container.
const FILES_PER_PIECE: usize = 64;
const FILE_BYTES: u32 = 16 << 10;
const REFILL_INTERVAL: Duration = Duration::from_secs(60);

/// The folder of the reserve.
#[derive(Clone)]
pub(crate) struct DiskReserve(pub(super) PathBuf);

impl DiskReserve {
    /// Gives up pieces until the disk has room for a start.
    pub(crate) fn release_if_full(&self) {
        for piece in self.pieces().filter(|piece| piece.exists()) {
            if !self.is_disk_full() {
                return;
            }
            match if_found(fs::remove_dir_all(piece)) {
                Ok(_) => tracing::warn!("the disk is full: using a part of the node's reserve"),
                Err(error) => {
                    tracing::warn!(%error, "the disk is full, and the node's reserve cannot be used")
                }
            }
        }
    }

    /// Creates the missing pieces whenever the disk has room. Never returns.
    pub(crate) async fn keep_filled(self) {
        loop {
            let reserve = self.clone();
            if let Ok(Err(error)) = tokio::task::spawn_blocking(move || reserve.fill()).await {
                tracing::debug!(%error, "cannot fill the disk reserve yet");
            }
            tokio::time::sleep(REFILL_INTERVAL).await;
        }
    }

    fn fill(&self) -> io::Result<()> {
        create_folder(&self.0)?;
        let last_file = FILES_PER_PIECE.to_string();
        for piece in self.pieces().filter(|piece| !piece.join(&last_file).exists()) {
            check_disk_headroom(&self.0, FILES_PER_PIECE as u64 * u64::from(FILE_BYTES))?;
            allocate_piece(&piece)?;
        }
        Ok(())
    }

    /// Tries a write, since the reported free space does not say how much root can still use.
    fn is_disk_full(&self) -> bool {
        if check_disk_headroom(&self.0, 0).is_ok() {
            return false;
        }
        let trial = tempfile::tempdir_in(&self.0).and_then(|folder| allocate_piece(folder.path()));
        trial.is_err_and(|error| matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded))
    }

    fn pieces(&self) -> impl Iterator<Item = PathBuf> {
        (0..PIECES).map(|number| self.0.join(number.to_string()))
    }
}

fn allocate_piece(folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    for number in 1..=FILES_PER_PIECE {
        posix_fallocate(File::create(folder.join(number.to_string()))?, 0, FILE_BYTES.into())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use xebec_tests::skips::root_or_skip;
    use xebec_tests::small_disk::SmallDisk;

    use super::*;

    #[test]
    fn each_start_on_a_full_disk_gets_one_piece() {
        if !root_or_skip("a small file system") {
            return;
        }
        let disk = SmallDisk::mount(24);
        let reserve = DiskReserve(disk.path().join("reserve"));
        let count = || reserve.pieces().filter(|piece| piece.exists()).count();
        reserve.fill().expect("there is room");
        reserve.release_if_full();
        for start in 1..=3 {
            disk.fill(0);
            reserve.release_if_full();
            reserve.fill().expect_err("the piece stays free");
            fs::write(disk.path().join(start.to_string()), vec![1; 500_000]).expect("there is room");
            assert_eq!(count(), PIECES - start);
        }
        disk.free();
        reserve.fill().expect("there is room again");
        assert_eq!(count(), PIECES);
    }
}
