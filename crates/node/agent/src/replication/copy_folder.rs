//! The files of a copy, in the folder of its volume.
//!
//! ```text
//!   disk.img    ext4 from its first byte, as in a local disk, and DRBD's metadata at its end
//!   copy.json   the copy's identity
//!   differing-blocks.img   this copy's side of what a comparison has found, until the repair
//! ```
//!
//! A blank copy gets its identity before its image, and loses it after that. So an image without an identity has a whole
//! file system, and the volume can begin with it.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use tokio::task::spawn_blocking;
use xebec_files::{if_found, sync_folder, write_durably};
use xebec_volume_records::local_disk::IMAGE_FILE;

use crate::replicated_devices::{CopyIdentity, ReplicatedDevice};

/// The TCP ports of copies, which are also the minor numbers of their devices.
pub(super) const NUMBERS: Range<u16> = 17_000..18_000;
const IDENTITY_FILE: &str = "copy.json";
const DIFFERING_FILE: &str = "differing-blocks.img";
/// DRBD's superblock is the last block of the image.
const SUPERBLOCK_BYTES: usize = 4096;

pub(super) struct CopyFolder {
    pub(super) path: PathBuf,
}

impl CopyFolder {
    pub(super) fn image(&self) -> PathBuf {
        self.path.join(IMAGE_FILE)
    }

    pub(super) fn differing_blocks(&self) -> PathBuf {
        self.path.join(DIFFERING_FILE)
    }

    /// `None` if the folder is no copy of this volume. A file that cannot be read is an error.
    pub(super) fn read_identity(&self, volume: &str) -> io::Result<Option<CopyIdentity>> {
        Ok(read_any_identity(&self.path)?.filter(|identity| identity.volume == volume))
    }

    pub(super) async fn write_identity(&self, identity: &CopyIdentity) -> io::Result<()> {
        let file = self.path.join(IDENTITY_FILE);
        let json = serde_json::to_vec(identity)?;
        spawn_blocking(move || write_durably(&file, &json)).await?
    }

    /// An identity with a number that none of these folders and devices has.
    pub(super) fn new_identity(
        volume: &str,
        peer_node: &str,
        others: &[PathBuf],
        devices: &[ReplicatedDevice],
    ) -> io::Result<CopyIdentity> {
        let mut taken = BTreeSet::from_iter(devices.iter().map(|device| device.identity.number));
        for folder in others {
            taken.extend(read_any_identity(folder).ok().flatten().map(|it| it.number));
        }
        let full = || io::Error::other(format!("this node has {} copies already", NUMBERS.len()));
        Ok(CopyIdentity {
            volume: volume.to_owned(),
            number: NUMBERS.clone().find(|number| !taken.contains(number)).ok_or_else(full)?,
            private_key: rand::random(),
            epoch: 0,
            peer_node: peer_node.to_owned(),
            earlier_bytes: None,
        })
    }

    pub(super) async fn remove_files(&self) -> io::Result<()> {
        let folder = self.path.clone();
        spawn_blocking(move || {
            for name in [IMAGE_FILE, IDENTITY_FILE] {
                if if_found(fs::remove_file(folder.join(name)))?.is_some() {
                    sync_folder(&folder)?;
                }
            }
            Ok(())
        })
        .await?
    }

    pub(super) async fn flush(&self) -> io::Result<()> {
        let image = self.image();
        spawn_blocking(move || File::open(image)?.sync_all()).await?
    }

    /// Whether the end of the image has no metadata.
    pub(super) fn is_blank(&self) -> io::Result<bool> {
        let image = File::open(self.image())?;
        let mut last_block = [0; SUPERBLOCK_BYTES];
        image.read_exact_at(
            &mut last_block,
            image.metadata()?.len().saturating_sub(SUPERBLOCK_BYTES as u64),
        )?;
        Ok(last_block.iter().all(|byte| *byte == 0))
    }

    /// Takes back a growth that a crash has interrupted before DRBD wrote to the new end. It looks for its metadata there.
    pub(super) fn undo_unused_growth(&self, earlier_bytes: u64) -> io::Result<()> {
        let image = File::options().write(true).open(self.image())?;
        if self.is_blank()? {
            image.set_len(earlier_bytes)?;
        }
        image.sync_all()
    }
}

fn read_any_identity(folder: &Path) -> io::Result<Option<CopyIdentity>> {
    let file = folder.join(IDENTITY_FILE);
    let Some(json) = if_found(fs::read(&file))? else { return Ok(None) };
    let damaged = |error| io::Error::other(format!("{} is damaged: {error}", file.display()));
    serde_json::from_slice(&json).map(Some).map_err(damaged)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_growth_is_taken_back_only_if_the_new_end_is_blank() {
        let dir = tempfile::tempdir().expect("a folder");
        let folder = CopyFolder { path: dir.path().to_owned() };
        for (last_byte, expected_bytes) in [(0, 8192), (1, 16384)] {
            fs::write(folder.image(), [vec![7; 8192], vec![0; 8191], vec![last_byte]].concat())
                .expect("writes");
            folder.undo_unused_growth(8192).expect("it is readable");
            assert_eq!(fs::metadata(folder.image()).expect("exists").len(), expected_bytes);
        }
    }
}
