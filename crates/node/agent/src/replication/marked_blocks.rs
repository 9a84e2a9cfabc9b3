//! The blocks that a comparison has marked as different, read from the image below the device. All calls block.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;

use sha2::{Digest as _, Sha256};
use xebec_files::PRIVATE_MODE;
use xebec_volume_records::replication::{BLOCK_BYTES, SuspectBlock};

const SECTOR_BYTES: i64 = 512;
/// Where the superblock of DRBD 8.4, the last block of the image, has these fields. They are big-endian.
const DATA_SECTORS_AT: usize = 0;
const MAGIC_AT: usize = 60;
const BITMAP_DISTANCE_AT: usize = 76;
/// The last byte tells whether the device was detached in order.
const MAGIC: [u8; 3] = [0x83, 0x74, 0x02];

type Block = [u8; BLOCK_BYTES as usize];

pub(super) struct MarkedImage(File);

impl MarkedImage {
    pub(super) fn open(image: &Path) -> io::Result<Self> {
        File::open(image).map(Self)
    }

    /// The numbers of the marked blocks. DRBD stores its marks a moment after a comparison has ended.
    pub(super) fn list_marks(&self) -> io::Result<impl Iterator<Item = u64> + use<>> {
        let last_block = (self.0.metadata()?.len() / BLOCK_BYTES).saturating_sub(1);
        let superblock = self.read_block(last_block)?;
        let distance =
            i64::from(i32::from_be_bytes(read_field(&superblock, BITMAP_DISTANCE_AT))) * SECTOR_BYTES;
        if read_field(&superblock, MAGIC_AT) != MAGIC {
            return Err(io::Error::other("the image does not end with the metadata of DRBD 8.4"));
        }
        let start = (last_block * BLOCK_BYTES).saturating_add_signed(distance);
        let data_sectors = u64::from_be_bytes(read_field(&superblock, DATA_SECTORS_AT));
        let blocks = data_sectors.div_ceil(BLOCK_BYTES / SECTOR_BYTES.unsigned_abs()).min(last_block);
        let mut bitmap = vec![0_u8; blocks.div_ceil(8) as usize];
        self.0.read_exact_at(&mut bitmap, start)?;
        Ok((0..blocks).filter(move |number| bitmap[(number / 8) as usize] & (1 << (number % 8)) != 0))
    }

    pub(super) fn describe(&self, numbers: impl IntoIterator<Item = u64>) -> io::Result<Vec<SuspectBlock>> {
        let describe = |number| {
            let digest = u64::from_be_bytes(read_field(&Sha256::digest(self.read_block(number)?), 0));
            Ok(SuspectBlock { number, digest })
        };
        numbers.into_iter().map(describe).collect()
    }

    /// Writes blocks into a sparse file, each at its own place. Those of an earlier comparison stay.
    pub(super) fn save(&self, numbers: impl IntoIterator<Item = u64>, file: &Path) -> io::Result<()> {
        let saved = File::options().write(true).create(true).truncate(false).mode(PRIVATE_MODE).open(file)?;
        for number in numbers {
            saved.write_all_at(&self.read_block(number)?, number * BLOCK_BYTES)?;
        }
        saved.sync_all()
    }

    fn read_block(&self, number: u64) -> io::Result<Block> {
        let mut block = [0; _];
        self.0.read_exact_at(&mut block, number.saturating_mul(BLOCK_BYTES)).map(|()| block)
    }
}

fn read_field<const N: usize>(bytes: &[u8], offset: usize) -> [u8; N] {
    *bytes[offset..].first_chunk().expect("the field lies within the block")
}
