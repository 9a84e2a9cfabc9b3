//! A tar archive on disk with random access to its files.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::os::unix::fs::FileExt;
use std::path::Path;

use tokio_util::sync::CancellationToken;

use super::layer::{ADMINISTRATOR, decompress, is_compressed};
use super::rooted_dir::clean;
use crate::disk::HeadroomReader;

/// The maximum size of a JSON document (index, manifest, config).
const MAX_DOCUMENT_BYTES: u64 = 8 << 20;

pub(super) struct ImageArchive {
    file: File,
    files: BTreeMap<String, FileExtent>,
}

/// Where the content of a file is in the archive.
#[derive(Clone, Copy, Debug)]
struct FileExtent {
    offset: u64,
    size: u64,
}

impl ImageArchive {
    /// Opens an archive and reads its headers. A compressed archive is first decompressed into a
    /// temporary file in `scratch`.
    pub(super) fn open(path: &Path, scratch: &Path, cancel: &CancellationToken) -> io::Result<ImageArchive> {
        let mut file = File::open(path)?;
        if file.metadata()?.is_dir() {
            return Err(io::Error::other("expected an archive, found a directory"));
        }
        let mut magic = [0; 4];
        let read = file.read_at(&mut magic, 0)?;
        if is_compressed(&magic[..read]) {
            let mut plain = unnamed_file(scratch)?;
            io::copy(
                &mut HeadroomReader { source: decompress(file, ADMINISTRATOR, cancel)?, target: scratch },
                &mut plain,
            )?;
            plain.rewind()?;
            file = plain;
        }
        let mut files = BTreeMap::new();
        let mut links = Vec::new();
        for entry in tar::Archive::new(&file).entries_with_seek()? {
            let entry = entry?;
            if entry.header().entry_type().is_file() {
                let name = normal_name(&entry.path()?);
                files.insert(name, FileExtent { offset: entry.raw_file_position(), size: entry.size() });
            } else if entry.header().entry_type().is_symlink()
                && let Some(target) = entry.link_name()?
            {
                let path = entry.path()?;
                links.push((normal_name(&path), normal_name(&path.with_file_name(target.as_os_str()))));
            }
        }
        // `docker save` writes a repeated layer as a link.
        for (name, target) in links {
            if let Some(&file) = files.get(&target) {
                files.insert(name, file);
            }
        }
        Ok(ImageArchive { file, files })
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.files.contains_key(name)
    }

    /// The size of a file in bytes. 0 if it does not exist.
    pub(super) fn size(&self, name: &str) -> u64 {
        self.files.get(name).map_or(0, |extent| extent.size)
    }

    /// Opens a file of the archive.
    pub(super) fn reader(&self, name: &str) -> io::Result<ArchiveFile<'_>> {
        let found = self.files.get(name);
        let &FileExtent { offset, size } =
            found.ok_or_else(|| io::Error::other(format!("the archive has no file {name:?}")))?;
        Ok(ArchiveFile { file: &self.file, offset, left: size })
    }

    /// Reads a JSON document.
    pub(super) fn document(&self, name: &str) -> io::Result<Vec<u8>> {
        let mut reader = self.reader(name)?;
        if reader.left > MAX_DOCUMENT_BYTES {
            return Err(io::Error::other(format!("{name:?} is larger than {MAX_DOCUMENT_BYTES} bytes")));
        }
        let mut bytes = Vec::new();
        reader.read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

fn normal_name(path: &Path) -> String {
    clean(path).to_string_lossy().into_owned()
}

/// Creates an unnamed temporary file. It is deleted with its last descriptor.
pub(super) fn unnamed_file(dir: &Path) -> io::Result<File> {
    use std::os::unix::fs::OpenOptionsExt;
    File::options().read(true).write(true).custom_flags(libc::O_TMPFILE).mode(0o600).open(dir)
}

/// A file in an archive.
pub(super) struct ArchiveFile<'a> {
    file: &'a File,
    offset: u64,
    left: u64,
}

impl Read for ArchiveFile<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = buffer.len().min(usize::try_from(self.left).unwrap_or(usize::MAX));
        if length == 0 {
            return Ok(0);
        }
        let read = self.file.read_at(&mut buffer[..length], self.offset)?;
        if read == 0 {
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the archive is truncated"));
        }
        self.offset += read as u64;
        self.left -= read as u64;
        Ok(read)
    }
}
