//! Reads a tar stream as Go's `archive/tar` does, which defines what a layer means to every other runtime.
//!
//! It knows the dialects V7, ustar, star, GNU and PAX, and the four formats of sparse files. The crate `tar`
//! reads differently: it splits PAX records at line feeds, demands the last padding, skips content after a
//! folder that states a size, and ignores PAX times and sparse files.

mod header_block;
mod pax;
mod sparse;

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufRead, Read, Seek, SeekFrom, Write};
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

use rustix::fs::{Dev, Timespec};

use self::header_block::{BLOCK_BYTES, HeaderBlock, until_nul};
use self::pax::PaxRecords;
use self::sparse::SparseMap;
use super::LayerError;
use super::decompress::skip_zeros;

/// The limit for a long name, the PAX records or the sparse map of one entry. Go has the same.
pub(super) const MAX_HEADER_BYTES: usize = 1 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EntryKind {
    File,
    HardLink,
    Symlink,
    CharacterDevice(Dev),
    BlockDevice(Dev),
    Folder,
    Fifo,
    /// PAX records for all following entries, which Go does not apply.
    GlobalHeader,
}

pub(super) struct TarEntry {
    pub(super) kind: EntryKind,
    pub(super) path: PathBuf,
    pub(super) link_target: PathBuf,
    pub(super) mode: u32,
    pub(super) uid: u32,
    pub(super) gid: u32,
    pub(super) mtime: Timespec,
    pub(super) records: PaxRecords,
}

/// What precedes the header of an entry. Of each kind, the last one counts.
#[derive(Default)]
struct HeaderExtensions {
    records: PaxRecords,
    long_name: Vec<u8>,
    long_link: Vec<u8>,
}

pub(super) struct TarReader<R> {
    source: R,
    /// What is left of the current entry, without its padding.
    pub(super) unread_bytes: u64,
    padding_bytes: u64,
    sparse_map: Option<SparseMap>,
    /// Whether an empty block has ended the entries.
    pub(super) has_end_mark: bool,
}

impl<R: BufRead> TarReader<R> {
    pub(super) fn new(source: R) -> Self {
        TarReader { source, unread_bytes: 0, padding_bytes: 0, sparse_map: None, has_end_mark: false }
    }

    /// Skips the rest of the current entry, and reads the headers of the next.
    pub(super) fn next_entry(&mut self) -> io::Result<Option<TarEntry>> {
        let mut extensions = HeaderExtensions::default();
        while let Some(header) = self.next_header()? {
            match header.type_flag() {
                b'x' => extensions.records = PaxRecords::parse(self.read_extension(&header)?)?,
                b'L' => extensions.long_name = self.read_extension(&header)?,
                b'K' => extensions.long_link = self.read_extension(&header)?,
                _ => return self.start_entry(&header, extensions).map(Some),
            }
        }
        Ok(None)
    }

    /// Writes the content of the current entry to an empty file. Holes occupy no space.
    pub(super) fn write_content(&mut self, file: &mut File) -> io::Result<()> {
        let Some(map) = self.sparse_map.take() else { return self.copy_content(self.unread_bytes, file) };
        for fragment in &map.fragments {
            file.seek(SeekFrom::Start(fragment.start))?;
            self.copy_content(fragment.end - fragment.start, file)?;
        }
        if self.unread_bytes > 0 {
            return Err(sparse::INVALID_MAP.into());
        }
        file.set_len(map.file_bytes)
    }

    /// Reads what follows the end mark. Fails if a reader would lose any of it.
    pub(super) fn skip_final_zeros(&mut self) -> io::Result<()> {
        skip_zeros(&mut self.source)
    }

    fn next_header(&mut self) -> io::Result<Option<HeaderBlock>> {
        self.copy_content(self.unread_bytes, &mut io::sink())?;
        // The stream may end without the padding, and without one or both of the empty blocks that mark its end.
        self.read_up_to(self.padding_bytes)?;
        let block = self.read_up_to(BLOCK_BYTES as u64)?;
        if block.iter().all(|byte| *byte == 0) {
            if self.read_up_to(BLOCK_BYTES as u64)?.iter().any(|byte| *byte != 0) {
                return Err(LayerError::InvalidHeader("checksum").into());
            }
            self.has_end_mark = block.len() == BLOCK_BYTES;
            return Ok(None);
        }
        Ok(Some(HeaderBlock::new(block.try_into().map_err(|_| LayerError::Truncated)?)?))
    }

    fn start_entry(&mut self, header: &HeaderBlock, extensions: HeaderExtensions) -> io::Result<TarEntry> {
        let HeaderExtensions { records, long_name, long_link } = extensions;
        let text = |long: &[u8], key: &str| {
            Some(until_nul(long)).filter(|long| !long.is_empty()).or(records.get(key)).map(<[u8]>::to_vec)
        };
        let mut path = text(&long_name, "path").unwrap_or_else(|| header.path());
        let link_target = text(&long_link, "linkpath").unwrap_or_else(|| header.link_target().to_vec());
        let kind = match header.type_flag() {
            b'1' => EntryKind::HardLink,
            b'2' => EntryKind::Symlink,
            b'3' => EntryKind::CharacterDevice(header.device()?),
            b'4' => EntryKind::BlockDevice(header.device()?),
            b'5' => EntryKind::Folder,
            b'6' => EntryKind::Fifo,
            b'g' => EntryKind::GlobalHeader,
            0 if path.ends_with(b"/") => EntryKind::Folder,
            // POSIX asks to read an unknown type as a file.
            _ => EntryKind::File,
        };
        self.start_content(match kind {
            EntryKind::File => records.number("size")?.map_or_else(|| header.size(), Ok)?,
            EntryKind::GlobalHeader => header.size()?,
            _ => 0,
        })?;
        self.sparse_map =
            if kind == EntryKind::File { self.read_sparse_map(header, &records)? } else { None };
        if let Some(name) = self.sparse_map.as_ref().and_then(|_| records.get("GNU.sparse.name")) {
            path = name.to_vec();
        }
        Ok(TarEntry {
            kind,
            path: OsString::from_vec(path).into(),
            link_target: OsString::from_vec(link_target).into(),
            mode: (header.mode()? & 0o7777) as u32,
            // The kernel takes the lowest 32 bits.
            uid: records.number("uid")?.map_or_else(|| header.uid(), Ok)? as u32,
            gid: records.number("gid")?.map_or_else(|| header.gid(), Ok)? as u32,
            mtime: records.time("mtime")?.map_or_else(|| header.mtime(), Ok)?,
            records,
        })
    }

    fn start_content(&mut self, size_bytes: i64) -> Result<(), LayerError> {
        self.unread_bytes = size_bytes.try_into().map_err(|_| LayerError::InvalidHeader("size"))?;
        self.padding_bytes = self.unread_bytes.wrapping_neg() % BLOCK_BYTES as u64;
        Ok(())
    }

    fn read_extension(&mut self, header: &HeaderBlock) -> io::Result<Vec<u8>> {
        self.start_content(header.size()?)?;
        if self.unread_bytes > MAX_HEADER_BYTES as u64 {
            return Err(LayerError::HeaderTooLong.into());
        }
        let mut content = Vec::new();
        self.copy_content(self.unread_bytes, &mut content)?;
        Ok(content)
    }

    fn copy_content(&mut self, mut count: u64, output: &mut impl Write) -> io::Result<()> {
        // Only a sparse map can ask for more than the entry has.
        self.unread_bytes = self.unread_bytes.checked_sub(count).ok_or(sparse::INVALID_MAP)?;
        while count > 0 {
            let available = self.source.fill_buf()?;
            if available.is_empty() {
                return Err(LayerError::Truncated.into());
            }
            let length = count.min(available.len() as u64) as usize;
            output.write_all(&available[..length])?;
            self.source.consume(length);
            count -= length as u64;
        }
        Ok(())
    }

    fn read_up_to(&mut self, count: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(BLOCK_BYTES);
        self.source.by_ref().take(count).read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}
