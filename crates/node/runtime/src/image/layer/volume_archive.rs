//! Unpacks the tar archive of a volume. No digest tells whether it is whole, so it must end with its end mark, and there.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

use tokio_util::sync::CancellationToken;

use super::decompress::decompress;
use super::extract::{ArchiveUse, LayerExtractor};
use super::{BUFFER_BYTES, LayerError};

/// What a file or folder takes of the disk, beside its content.
const ENTRY_BYTES: u64 = 4096;

/// The disk that an archive is unpacked to.
pub trait ArchiveRoom {
    /// Whether the next entry, which takes about `bytes`, is to be written. Otherwise it is only read.
    ///
    /// # Errors
    /// To end the unpacking.
    fn admit(&self, bytes: u64) -> io::Result<bool>;

    /// Is called before each few hundred kilobytes are read.
    ///
    /// # Errors
    /// To end the unpacking.
    fn check(&self) -> io::Result<()>;
}

/// Unpacks an archive, compressed or not, into the empty directory `dir`.
///
/// # Errors
/// If the archive is damaged, ends early or goes on after its end, after a cancellation, and the first error of `room`.
pub fn unpack_volume(
    source: impl Read,
    dir: &Path,
    tenant: &str,
    cancel: &CancellationToken,
    room: &dyn ArchiveRoom,
) -> io::Result<()> {
    let checked = CheckedReader { source: decompress(source, tenant, cancel)?, room };
    let buffered = BufReader::with_capacity(BUFFER_BYTES, checked);
    let mut extractor = LayerExtractor::new(buffered, dir, u64::MAX, ArchiveUse::Volume)?;
    let mut current = extractor.open_root()?;
    while let Some(entry) = extractor.reader.next_entry()? {
        if room.admit(extractor.reader.unread_bytes.saturating_add(ENTRY_BYTES))? {
            let files = extractor.files;
            extractor.extract_named(&entry, &mut current)?;
            // One path can imply hundreds of folders.
            if extractor.files > files + 1 {
                room.check()?;
            }
        }
    }
    current.restore_mtime()?;
    if !extractor.reader.has_end_mark {
        return Err(LayerError::Truncated.into());
    }
    // This also reaches the checksum of a compressed archive.
    extractor.reader.skip_final_zeros()?;
    Ok(rustix::fs::syncfs(File::open(dir)?)?)
}

struct CheckedReader<'a, R> {
    source: R,
    room: &'a dyn ArchiveRoom,
}

impl<R: Read> Read for CheckedReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.room.check()?;
        self.source.read(buffer)
    }
}

#[cfg(test)]
mod tests;
