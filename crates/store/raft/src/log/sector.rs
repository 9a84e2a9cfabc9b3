//! Splits a batch into sectors: `[crc32, batch number, bytes left in the batch, data]`.
//!
//! A disk writes a sector whole or not at all, and the sectors of one write in any order. So a power loss
//! leaves intact sectors beside blank or older ones, and a sector that fails its checksum is damage. One
//! checksum for the whole batch could not tell these apart in the last batch.

/// The unit that a disk writes atomically, in bytes.
pub(crate) const SECTOR_BYTES: usize = 512;
const CHECKSUM_BYTES: usize = 4;
const HEADER_BYTES: usize = CHECKSUM_BYTES + size_of::<u64>() + size_of::<u32>();
/// The bytes of a batch that one sector holds.
pub(super) const DATA_BYTES: usize = SECTOR_BYTES - HEADER_BYTES;

/// The content of a sector.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Sector<'a> {
    Blank,
    /// `bytes_left` counts from this sector's data to the end of the batch.
    Written {
        batch: u64,
        bytes_left: usize,
        data: &'a [u8],
    },
    Corrupt,
}

impl<'a> Sector<'a> {
    pub(super) fn parse(sector: &'a [u8; SECTOR_BYTES]) -> Self {
        let written = || {
            let (checksum, rest) = sector.split_first_chunk()?;
            let (batch, data) = rest.split_first_chunk()?;
            let (bytes_left, data) = data.split_first_chunk()?;
            let batch = u64::from_le_bytes(*batch);
            let bytes_left = u32::from_le_bytes(*bytes_left) as usize;
            let data = &data[..bytes_left.min(DATA_BYTES)];
            (u32::from_le_bytes(*checksum) == crc32fast::hash(rest)).then_some(Self::Written {
                batch,
                bytes_left,
                data,
            })
        };
        if *sector == [0; SECTOR_BYTES] { Self::Blank } else { written().unwrap_or(Self::Corrupt) }
    }
}

/// The sectors of a batch.
pub(super) fn seal(batch: u64, content: &[u8]) -> Vec<u8> {
    let mut sectors = vec![0; content.len().div_ceil(DATA_BYTES) * SECTOR_BYTES];
    let mut bytes_left = u32::try_from(content.len()).expect("a batch is bounded like a message");
    for (sector, data) in sectors.chunks_mut(SECTOR_BYTES).zip(content.chunks(DATA_BYTES)) {
        let (checksum, rest) = sector.split_at_mut(CHECKSUM_BYTES);
        rest[..8].copy_from_slice(&batch.to_le_bytes());
        rest[8..12].copy_from_slice(&bytes_left.to_le_bytes());
        rest[12..][..data.len()].copy_from_slice(data);
        checksum.copy_from_slice(&crc32fast::hash(rest).to_le_bytes());
        bytes_left -= data.len() as u32;
    }
    sectors
}

/// The data of consecutive sectors. `None` unless all are intact and belong to this batch.
pub(super) fn unseal(expected_batch: u64, sectors: &[u8]) -> Option<Vec<u8>> {
    let mut content = Vec::with_capacity(sectors.len());
    for sector in sectors.as_chunks().0 {
        match Sector::parse(sector) {
            Sector::Written { batch, data, .. } if batch == expected_batch => content.extend_from_slice(data),
            _ => return None,
        }
    }
    Some(content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_of_every_length_round_trip() {
        for length in 1..=2 * DATA_BYTES + 1 {
            let content: Vec<u8> = (0..length).map(|number| number as u8).collect();
            let sectors = seal(7, &content);
            assert_eq!(unseal(8, &sectors), None);
            assert_eq!(unseal(7, &sectors), Some(content));
        }
    }

    #[test]
    fn every_flipped_bit_is_corruption() {
        let intact: [u8; SECTOR_BYTES] = seal(7, b"three masts").try_into().expect("one sector");
        assert_eq!(hex::encode(&intact[4..27]), "07000000000000000b0000007468726565206d61737473");
        for bit in 0..SECTOR_BYTES * 8 {
            let mut damaged = intact;
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(Sector::parse(&damaged), Sector::Corrupt, "bit {bit}");
        }
    }
}
