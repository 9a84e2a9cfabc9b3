//! Opens a sled database, and seals its records.
//!
//! A record is `[magic, version, crc32 of the body, body]`. Values are split into chunks of at most
//! [`CHUNK_BYTES`]: sled moves a page that is larger than a quarter of a segment into a file that it
//! never syncs, and it splits leaves by count (16), not by size. In an encrypted folder, the payload of
//! each chunk is encrypted and bound to its key.

use std::any::Any;
use std::borrow::Cow;
use std::fs::{File, TryLockError};
use std::path::Path;
use std::time::{Duration, Instant};

use sled::IVec;

use crate::disk::derived_files;
use crate::disk::record_cipher::RecordCipher;

/// The largest value, in bytes; encryption adds 40. 16 of them are smaller than a quarter of a segment.
pub(crate) const CHUNK_BYTES: usize = 24 << 10;
/// The payload of a chunk, in bytes.
pub(crate) const CHUNK_PAYLOAD_BYTES: usize = CHUNK_BYTES - 16;
/// The size of sled's segments. sled holds several buffers of this size: 4 MiB segments cost a
/// master 10 MiB more memory.
const SEGMENT_BYTES: usize = 2 << 20;
/// The size of sled's page cache, in bytes. Not a hard limit: sled keeps roughly the live data.
const CACHE_BYTES: u64 = 8 << 20;
/// A round frees up to 512 pages, and takes less than a microsecond if there are none.
const COLLECTION_ROUNDS: usize = 4096;
/// How long to wait for a locked database, and the interval between two attempts.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(10);
/// sled reports a lock only in the message. The error's kind is `Other`.
const LOCKED_MESSAGE: &str = "could not acquire lock";
const MAGIC: u8 = b'X';
const VERSION: u8 = 1;
/// The magic, the version and the checksum.
pub(crate) const SEAL_BYTES: usize = 6;

/// Why a database must not be used.
#[derive(Debug, thiserror::Error)]
pub enum DatabaseError {
    /// sled failed to open or read the database.
    #[error("{what}: {source}")]
    Sled {
        /// The database and the operation.
        what: String,
        /// sled's own error.
        source: sled::Error,
    },
    /// The operating system failed to read or write a file.
    #[error("{what}: {source}")]
    Io {
        /// The file and the operation.
        what: String,
        /// The underlying error.
        source: std::io::Error,
    },
    /// A record does not match its checksum.
    #[error("{what}: a record fails its checksum")]
    Checksum {
        /// The record.
        what: String,
    },
    /// A newer version of Xebec wrote the record.
    #[error("{what}: written in format {found}, newer than this binary's {VERSION}: upgrade this master")]
    Newer {
        /// The record.
        what: String,
        /// The format found.
        found: u8,
    },
    /// sled panicked.
    #[error("{what}: sled panicked while reading the database: {why}")]
    Panicked {
        /// The database.
        what: String,
        /// The panic message.
        why: String,
    },
    /// Expected data is missing.
    #[error("{what}")]
    Missing {
        /// What is missing.
        what: String,
    },
}

impl DatabaseError {
    /// Whether another version of Xebec can read the data.
    pub(crate) fn is_version_mismatch(&self) -> bool {
        matches!(self, Self::Newer { .. } | Self::Sled { source: sled::Error::Unsupported(_), .. })
    }
}

impl From<DatabaseError> for std::io::Error {
    fn from(cause: DatabaseError) -> Self {
        Self::new(std::io::ErrorKind::InvalidData, cause)
    }
}

/// Runs `open` and turns a panic of sled into an error. sled panics on some kinds of damage.
pub(crate) fn catch_sled_panic<T>(
    path: &Path,
    open: impl FnOnce() -> Result<T, DatabaseError>,
) -> Result<T, DatabaseError> {
    // Nothing that `open` created survives the panic.
    let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(open));
    outcome.unwrap_or_else(|panic| {
        Err(DatabaseError::Panicked {
            what: path.display().to_string(),
            why: panic_message(&*panic).to_owned(),
        })
    })
}

pub(crate) fn panic_message(panic: &dyn Any) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no panic message")
}

/// Takes the lock of a folder. Waits a moment, as [`open`] does.
pub(crate) fn lock_folder(path: &Path) -> std::io::Result<File> {
    let folder = File::open(path)?;
    let deadline = Instant::now() + LOCK_TIMEOUT;
    loop {
        match folder.try_lock() {
            Err(TryLockError::WouldBlock) if Instant::now() < deadline => {
                std::thread::sleep(LOCK_RETRY_INTERVAL)
            }
            outcome => return outcome.map(|()| folder).map_err(lock_error),
        }
    }
}

fn lock_error(error: TryLockError) -> std::io::Error {
    match error {
        TryLockError::WouldBlock => std::io::Error::other(LOCKED_MESSAGE),
        TryLockError::Error(error) => error,
    }
}

/// Whether sled has made this file or folder.
pub(crate) fn is_sled_file(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    matches!(name.split('.').next(), Some("db" | "conf" | "blobs" | "snap"))
}

/// Opens a database, or creates it. Waits for a lock: sled releases it in background threads,
/// shortly after the database was dropped.
pub(crate) fn open(path: &Path) -> Result<sled::Db, DatabaseError> {
    let deadline = Instant::now() + LOCK_TIMEOUT;
    loop {
        match try_open(path) {
            Err(sled::Error::Io(error)) if is_locked(&error) && Instant::now() < deadline => {
                std::thread::sleep(LOCK_RETRY_INTERVAL);
            }
            outcome => {
                let what = || format!("open {}", path.display());
                return outcome.map_err(|source| DatabaseError::Sled { what: what(), source });
            }
        }
    }
}

/// Frees the pages that sled has replaced. By itself it frees a few of them whenever it is used.
pub(crate) fn free_retired_pages() {
    for _ in 0..COLLECTION_ROUNDS {
        crossbeam_epoch::pin().flush();
    }
}

fn try_open(path: &Path) -> sled::Result<sled::Db> {
    derived_files::remove_broken(path).map_err(lock_error)?;
    sled::Config::default()
        .path(path)
        .segment_size(SEGMENT_BYTES)
        .cache_capacity(CACHE_BYTES)
        // This crate flushes explicitly before it acknowledges anything.
        .flush_every_ms(None)
        .open()
}

pub(super) fn is_locked(error: &std::io::Error) -> bool {
    error.to_string().starts_with(LOCKED_MESSAGE)
}

/// Syncs the database's files and folders. Data of an earlier process may exist only in the page
/// cache, and sled never syncs folders.
pub(crate) fn sync(tree: &sled::Tree, path: &Path) -> Result<(), DatabaseError> {
    let error =
        |source: sled::Error| DatabaseError::Sled { what: format!("sync {}", path.display()), source };
    tree.flush().map_err(error)?;
    let folders = [Some(path), path.parent(), path.parent().and_then(Path::parent)];
    for path in folders.into_iter().flatten().filter(|path| !path.as_os_str().is_empty()) {
        xebec_files::sync_folder(path).map_err(|source| error(source.into()))?;
    }
    File::open(path.join("db")).and_then(|file| file.sync_all()).map_err(|source| error(source.into()))
}

/// Prefixes a record's body with magic, version and checksum.
pub(crate) fn seal(body: &[u8]) -> IVec {
    let mut record = Vec::with_capacity(SEAL_BYTES + body.len());
    seal_into(&mut record, body);
    record.into()
}

/// Like [`seal`], at the end of a buffer.
pub(crate) fn seal_into(buffer: &mut Vec<u8>, body: &[u8]) {
    buffer.extend([MAGIC, VERSION]);
    buffer.extend(crc32fast::hash(body).to_le_bytes());
    buffer.extend(body);
}

/// Verifies a record, and returns its body.
pub(crate) fn unseal<'a>(record: &'a [u8], what: &dyn Fn() -> String) -> Result<&'a [u8], DatabaseError> {
    let checksum = || DatabaseError::Checksum { what: what() };
    let (head, body) = record.split_at_checked(SEAL_BYTES).ok_or_else(checksum)?;
    if head[0] != MAGIC {
        return Err(checksum());
    }
    if head[1] > VERSION {
        return Err(DatabaseError::Newer { what: what(), found: head[1] });
    }
    let crc: [u8; 4] = head[2..].try_into().expect("slice has four bytes");
    if u32::from_le_bytes(crc) != crc32fast::hash(body) {
        return Err(checksum());
    }
    Ok(body)
}

/// Seals one of the `count` chunks of a value. Every chunk begins with that number.
pub(crate) fn seal_chunk(cipher: &RecordCipher, key: &[u8], count: u32, part: &[u8]) -> IVec {
    seal(&[count.to_be_bytes().as_slice(), &cipher.encrypt(key, part)].concat())
}

pub(crate) fn chunk_key(key: &[u8], number: u32) -> Vec<u8> {
    [key, &number.to_be_bytes()].concat()
}

/// Returns the number of chunks of the value, and this chunk's payload.
pub(crate) fn unseal_chunk<'a>(
    cipher: &RecordCipher,
    key: &[u8],
    record: &'a [u8],
    what: &dyn Fn() -> String,
) -> Result<(u32, Cow<'a, [u8]>), DatabaseError> {
    let body = unseal(record, what)?;
    let (count, part) = body.split_at_checked(4).ok_or_else(|| DatabaseError::Checksum { what: what() })?;
    let part = cipher.decrypt(key, part).ok_or_else(|| DatabaseError::Checksum { what: what() })?;
    Ok((u32::from_be_bytes(count.try_into().expect("slice has four bytes")), part))
}

/// Reassembles the values of a range from their chunks. Each comes with the key of its last chunk.
/// `what` describes a value by its key.
pub(crate) fn join_chunks(
    cipher: &RecordCipher,
    mut chunks: sled::Iter,
    what: impl Fn(&[u8]) -> String,
) -> impl Iterator<Item = Result<(IVec, Vec<u8>), DatabaseError>> {
    let mut next = move || -> Result<Option<(IVec, Vec<u8>)>, DatabaseError> {
        let mut value = Vec::new();
        let mut chunks_read = 0;
        for pair in chunks.by_ref() {
            let (key, record) =
                pair.map_err(|source| DatabaseError::Sled { what: "read the state".into(), source })?;
            let (count, part) = unseal_chunk(cipher, &key, &record, &|| what(&key))?;
            value.extend_from_slice(&part);
            chunks_read += 1;
            if chunks_read == count {
                return Ok(Some((key, value)));
            }
        }
        Ok(None)
    };
    std::iter::from_fn(move || next().transpose())
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn what() -> String {
        "a test's record".to_owned()
    }

    #[test]
    fn chunks_round_trip() {
        let cipher = RecordCipher::default();
        for length in [0, 1, CHUNK_PAYLOAD_BYTES] {
            let value: Vec<u8> = (0..length).map(|i| (i % 251) as u8).collect();
            let chunk = seal_chunk(&cipher, b"key", 3, &value);
            assert!(chunk.len() <= CHUNK_BYTES);
            let (count, part) = unseal_chunk(&cipher, b"key", &chunk, &what).expect("valid");
            assert_eq!((count, part.into_owned()), (3, value));
        }
    }

    #[test]
    fn every_flipped_bit_is_detected() {
        let sealed = seal(b"three masts");
        for bit in 16..sealed.len() * 8 {
            let mut damaged = sealed.to_vec();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert_matches!(unseal(&damaged, &what), Err(DatabaseError::Checksum { .. }), "bit {bit}");
        }
    }

    #[test]
    fn newer_format_is_reported() {
        let mut newer = seal(b"three masts").to_vec();
        newer[1] = 9;
        assert_matches!(unseal(&newer, &what), Err(DatabaseError::Newer { found: 9, .. }));
    }
}
