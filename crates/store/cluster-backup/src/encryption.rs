//! The backup file: an archive, encrypted with a passphrase.
//!
//! ```text
//! "XEBECBAK" · format u32 · salt · segment … · last segment · SHA-256 of all that
//! ```
//!
//! Every format keeps the first two fields and the hash. The hash needs no passphrase, so damage, a newer
//! format and a wrong passphrase are told apart. Against forgery, the segments are authenticated.

mod segment_cipher;

use std::io::{self, Read, Seek, SeekFrom, Write};

use ring::digest::{Context, SHA256, SHA256_OUTPUT_LEN};
use ring::rand::{SecureRandom as _, SystemRandom};

use self::segment_cipher::{SALT_BYTES, SegmentCipher, TAG_BYTES};
use crate::archive::{ArchiveReader, VerifiedArchive};
use crate::error::BackupError;
use crate::passphrase::list_forms;

const MAGIC: [u8; 8] = *b"XEBECBAK";
/// The newest file format that this binary reads and writes.
const FORMAT: u32 = 1;
const HEADER_BYTES: usize = MAGIC.len() + size_of::<u32>() + SALT_BYTES;
/// The plaintext of every segment but the last, which is shorter and may be empty.
const SEGMENT_BYTES: usize = 64 << 10;

/// Whether a file begins like a backup.
pub fn is_backup(mut file: impl Read) -> bool {
    read_array(&mut file).is_ok_and(|magic| magic == MAGIC)
}

/// Writes a backup file from the chunks of an encoded [`BackupContent`](crate::BackupContent), in constant memory.
pub struct BackupWriter<W> {
    file: W,
    cipher: SegmentCipher,
    digest: Context,
    segment: Vec<u8>,
    written_bytes: usize,
}

/// What [`BackupWriter`] has written.
pub struct WrittenBackup {
    /// The file's size.
    pub bytes: u64,
    /// Its hash, as `sha256sum` prints it.
    pub sha256: String,
}

impl<W: Write> BackupWriter<W> {
    /// Derives a key, which is slow by design, and writes the header.
    ///
    /// # Errors
    /// If the file cannot be written, or the system lacks memory or randomness.
    pub fn new(mut file: W, passphrase: &[u8]) -> io::Result<Self> {
        let mut salt = [0; SALT_BYTES];
        SystemRandom::new().fill(&mut salt).map_err(|_| io::Error::other("failed to generate a salt"))?;
        let header = [MAGIC.as_slice(), &FORMAT.to_be_bytes(), &salt].concat();
        file.write_all(&header)?;
        let mut digest = Context::new(&SHA256);
        digest.update(&header);
        let cipher = SegmentCipher::new(passphrase, &salt)?;
        Ok(Self { file, cipher, digest, segment: Vec::new(), written_bytes: header.len() })
    }

    /// The file.
    pub fn get_mut(&mut self) -> &mut W {
        &mut self.file
    }

    /// Adds the next chunk.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn add(&mut self, mut chunk: &[u8]) -> io::Result<()> {
        while let Some((part, rest)) = chunk.split_at_checked(SEGMENT_BYTES - self.segment.len()) {
            self.segment.extend_from_slice(part);
            self.write_segment(false)?;
            chunk = rest;
        }
        self.segment.extend_from_slice(chunk);
        Ok(())
    }

    /// Ends the file.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn finish(mut self) -> io::Result<WrittenBackup> {
        self.write_segment(true)?;
        let trailer = self.digest.clone().finish();
        self.file.write_all(trailer.as_ref())?;
        self.digest.update(trailer.as_ref());
        let bytes = (self.written_bytes + SHA256_OUTPUT_LEN) as u64;
        Ok(WrittenBackup { bytes, sha256: hex::encode(self.digest.finish()) })
    }

    fn write_segment(&mut self, is_last: bool) -> io::Result<()> {
        self.cipher.seal(&mut self.segment, is_last);
        self.digest.update(&self.segment);
        self.file.write_all(&self.segment)?;
        self.written_bytes += self.segment.len();
        self.segment.clear();
        Ok(())
    }
}

/// A backup file that is intact and has a known format.
pub struct BackupFile<R> {
    file: R,
    encrypted_bytes: u64,
    salt: [u8; SALT_BYTES],
}

impl<R: Read + Seek> BackupFile<R> {
    /// Checks all that needs no passphrase. Reads the whole file.
    ///
    /// # Errors
    /// If the file is unreadable, no backup, damaged or newer.
    pub fn verify(mut file: R) -> Result<Self, BackupError> {
        if !is_backup(&mut file) {
            return Err(BackupError::NotABackup);
        }
        let hashed_bytes = file.seek(SeekFrom::End(0))?.saturating_sub(SHA256_OUTPUT_LEN as u64);
        if hashed_bytes <= HEADER_BYTES as u64 || !has_valid_hash(&mut file, hashed_bytes)? {
            return Err(BackupError::Damaged("it does not match its SHA-256".into()));
        }
        file.seek(SeekFrom::Start(MAGIC.len() as u64))?;
        if u32::from_be_bytes(read_array(&mut file)?) > FORMAT {
            return Err(BackupError::Newer);
        }
        let salt = read_array(&mut file)?;
        Ok(Self { file, encrypted_bytes: hashed_bytes - HEADER_BYTES as u64, salt })
    }

    /// Decrypts the archive, and verifies it. The passphrase is as it was typed, or the whole content of its file.
    ///
    /// # Errors
    /// If the passphrase is wrong, or the content is forged or newer.
    pub fn decrypt(&mut self, passphrase: &[u8]) -> Result<VerifiedArchive, BackupError> {
        ArchiveReader::new(self.decrypt_chunks(passphrase)?)?.verify()
    }

    /// Decrypts the archive lazily, from its start. Each chunk is authenticated.
    ///
    /// # Errors
    /// If the file is unreadable, or the passphrase is wrong.
    pub fn decrypt_chunks(
        &mut self,
        passphrase: &[u8],
    ) -> Result<impl Iterator<Item = Result<Vec<u8>, BackupError>>, BackupError> {
        let mut cipher = self.find_cipher(passphrase)?;
        let mut segments = self.read_segments()?.peekable();
        Ok(std::iter::from_fn(move || {
            let segment = segments.next()?;
            Some(segment.and_then(|segment| cipher.open(segment, segments.peek().is_none())))
        }))
    }

    /// Tries each form of the passphrase on the first segment.
    fn find_cipher(&mut self, passphrase: &[u8]) -> Result<SegmentCipher, BackupError> {
        let first = self.read_segments()?.next().transpose()?.unwrap_or_default();
        let is_last = first.len() as u64 == self.encrypted_bytes;
        for form in list_forms(passphrase) {
            let cipher = SegmentCipher::new(&form, &self.salt)?;
            if cipher.clone().open(first.clone(), is_last).is_ok() {
                return Ok(cipher);
            }
        }
        Err(BackupError::WrongPassphrase)
    }

    fn read_segments(&mut self) -> io::Result<impl Iterator<Item = Result<Vec<u8>, BackupError>>> {
        self.file.seek(SeekFrom::Start(HEADER_BYTES as u64))?;
        Ok(read_chunks(self.file.by_ref().take(self.encrypted_bytes), SEGMENT_BYTES + TAG_BYTES))
    }
}

fn has_valid_hash(file: &mut (impl Read + Seek), hashed_bytes: u64) -> Result<bool, BackupError> {
    file.rewind()?;
    let mut digest = Context::new(&SHA256);
    for chunk in read_chunks(file.take(hashed_bytes), SEGMENT_BYTES) {
        digest.update(&chunk?);
    }
    Ok(digest.finish().as_ref() == read_array::<SHA256_OUTPUT_LEN>(file)?)
}

/// Reads to the end. Only the last chunk is shorter than `chunk_bytes`.
pub(crate) fn read_chunks(
    mut file: impl Read,
    chunk_bytes: usize,
) -> impl Iterator<Item = Result<Vec<u8>, BackupError>> {
    std::iter::from_fn(move || {
        let mut chunk = Vec::with_capacity(chunk_bytes);
        match file.by_ref().take(chunk_bytes as u64).read_to_end(&mut chunk) {
            Ok(0) => None,
            Ok(_) => Some(Ok(chunk)),
            Err(error) => Some(Err(error.into())),
        }
    })
}

fn read_array<const N: usize>(file: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    file.read_exact(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests;
