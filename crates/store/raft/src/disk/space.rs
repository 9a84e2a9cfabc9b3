//! Measures and reserves space on a disk. Reserved space belongs to its file, whoever fills the disk later.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::statvfs::{fstatvfs, statvfs};

use crate::disk::data_dir_error::os_error_code;
use crate::disk::generation::DATABASES;

/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;

/// The space that is left for a data folder. The log and the state may have disks of their own. The fuller one counts.
pub(crate) fn free_bytes_for_databases(dir: &Path) -> u64 {
    let folders = DATABASES.map(|name| dir.join(name));
    folders.iter().filter_map(|folder| free_bytes(folder).ok()).min().unwrap_or(u64::MAX)
}

/// Reserves the first `bytes` of a file, and makes it that long if it is shorter.
pub(crate) fn allocate(file: &File, bytes: u64) -> io::Result<()> {
    match fallocate(file, FallocateFlags::empty(), 0, bytes.cast_signed()) {
        // Such a file system reserves nothing.
        Err(Errno::EOPNOTSUPP) => file.set_len(bytes.max(file.metadata()?.len())),
        outcome => Ok(outcome?),
    }
}

/// Reserves the holes of a file and `bytes` behind its end, or else what is left on the disk. Its length stays.
pub(crate) fn allocate_ahead(file: &File, bytes: u64) -> io::Result<()> {
    let reserve = |end: u64| fallocate(file, FallocateFlags::FALLOC_FL_KEEP_SIZE, 0, end.cast_signed());
    let end = file.metadata()?.len() + bytes;
    let outcome = reserve(end);
    if outcome == Err(Errno::ENOSPC) {
        let disk = fstatvfs(file)?;
        reserve(
            end.min(file.metadata()?.blocks() * BLOCK_BYTES + disk.blocks_available() * disk.fragment_size()),
        )?;
    }
    Ok(outcome?)
}

/// The bytes that any user can still write to the disk of a path.
pub(crate) fn free_bytes(path: &Path) -> io::Result<u64> {
    let disk = statvfs(path)?;
    Ok(disk.blocks_available() * disk.fragment_size())
}

/// The space that the files in a folder take, as `du` counts it. Skips what it cannot read.
pub(crate) fn used_bytes(path: &Path) -> u64 {
    let bytes = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => used_bytes(&entry.path()),
        metadata => metadata.map_or(0, |metadata| metadata.blocks() * BLOCK_BYTES),
    };
    fs::read_dir(path).into_iter().flatten().flatten().map(bytes).sum()
}

/// Whether an error means that the disk or the user's quota is full.
pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(os_error_code(error).map(Errno::from_raw), Some(Errno::ENOSPC | Errno::EDQUOT))
}
