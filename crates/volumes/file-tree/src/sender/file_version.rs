//! Tells by its metadata alone that a file has not changed since it was read.
//!
//! Two things hide a change from the change time. It is coarse, so a file that has just changed may change again
//! without a new time. And a write through `mmap` sets it only when it makes a clean page dirty.

use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::time::{SystemTime, UNIX_EPOCH};

use xxhash_rust::xxh3::xxh3_64;

use crate::entry::TreeEntry;

/// Some file systems keep whole seconds, and the kernel's clock for files lags.
const SETTLING_SECONDS: u64 = 2;
const TMPFS_MAGIC: rustix::fs::FsWord = 0x0102_1994;

/// Equal for two looks at an entry only if it has not changed between them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FileVersion(u64);

/// The moment at which a pass over a tree has begun.
#[derive(Clone, Copy)]
pub struct PassStart {
    pub(super) unix_seconds: u64,
}

impl PassStart {
    /// Cleans all pages of the root's file system, so that every later write sets a time after this one.
    pub fn after_sync(root: &TreeEntry) -> io::Result<Self> {
        let unix_seconds = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        rustix::fs::syncfs(&root.handle)?;
        // Pages in memory are never cleaned, so there every file counts as new.
        if rustix::fs::fstatfs(&root.handle)?.f_type == TMPFS_MAGIC {
            return Ok(Self { unix_seconds: 0 });
        }
        Ok(Self { unix_seconds })
    }

    /// `None` for a file that is so new that only its content can tell.
    pub fn version(self, file: &Metadata) -> Option<FileVersion> {
        let changed_at = u64::try_from(file.ctime()).unwrap_or_default();
        if changed_at + SETTLING_SECONDS > self.unix_seconds {
            return None;
        }
        let facts = [file.dev(), file.ino(), file.size(), changed_at, file.ctime_nsec().unsigned_abs()];
        Some(FileVersion(xxh3_64(facts.map(u64::to_le_bytes).as_flattened())))
    }
}
