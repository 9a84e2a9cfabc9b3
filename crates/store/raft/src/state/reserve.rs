//! A file beside the state's database that only holds space, for two things that must work on a full disk.
//!
//! sled writes an index whenever it opens. And when its file has used up the room for growth, only a new database
//! frees that room again.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::Path;

use xebec_files::if_found;

use crate::disk::space;

pub(crate) const RESERVE_FILE: &str = "reserve";
/// The part for a new database. A larger state waits for the operator instead.
pub(super) const REWRITE_BYTES: u64 = 16 << 20;
/// The least size of the part for a start, and how many bytes of the database add one to it.
const MIN_START_BYTES: u64 = 4 << 20;
const BYTES_PER_INDEX_BYTE: u64 = 64;

/// Takes both parts, as far as the disk has room.
pub(super) fn take(database: &Path) -> io::Result<()> {
    space::allocate_ahead(&open(database)?, start_bytes(database)? + REWRITE_BYTES)
}

/// Frees the part for a new database.
pub(super) fn free_for_rewrite(database: &Path) -> io::Result<()> {
    let file = open(database)?;
    let kept_bytes = start_bytes(database)?;
    file.set_len(0)?;
    // Not every file system can reserve space.
    let _ = space::allocate_ahead(&file, kept_bytes);
    Ok(())
}

/// Frees both parts.
pub(super) fn free_for_start(database: &Path) -> io::Result<()> {
    if_found(fs::remove_file(database.join(RESERVE_FILE))).map(drop)
}

fn open(database: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).open(database.join(RESERVE_FILE))
}

fn start_bytes(database: &Path) -> io::Result<u64> {
    let records = if_found(fs::metadata(database.join("db")))?;
    Ok(MIN_START_BYTES + records.map_or(0, |file| file.len()) / BYTES_PER_INDEX_BYTE)
}
