//! SHA-256 digests, and readers and writers that compute them. Uses `ring`, whose assembly code is
//! fast in debug builds, too.

use std::fmt;
use std::io::{self, Read, Write};
use std::str::FromStr;

use oci_spec::image::Descriptor;
use ring::digest::{Context, SHA256};

/// `sha256:` and 64 lower-case hex digits. [`Digest::hex`] is safe to use as a file name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digest(String);

impl Digest {
    /// Computes the digest of some bytes.
    pub fn from_bytes(bytes: &[u8]) -> Digest {
        let mut hasher = Context::new(&SHA256);
        hasher.update(bytes);
        Digest::from_hasher(hasher)
    }

    /// The digest of the blob that a descriptor refers to. Fails for other algorithms than SHA-256.
    pub(super) fn from_descriptor(descriptor: &Descriptor) -> io::Result<Digest> {
        descriptor.digest().as_ref().parse().map_err(io::Error::other)
    }

    /// The 64 hex digits.
    pub fn hex(&self) -> &str {
        &self.0
    }

    fn from_hasher(hasher: Context) -> Digest {
        Digest(hex::encode(hasher.finish()))
    }
}

impl From<&Digest> for oci_spec::image::Digest {
    fn from(digest: &Digest) -> Self {
        digest.to_string().parse().expect("a SHA-256 digest is a valid OCI digest")
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "sha256:{}", self.0)
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Digest {
    type Err = String;

    fn from_str(text: &str) -> Result<Digest, String> {
        let hex = text.strip_prefix("sha256:").ok_or_else(|| format!("digest {text:?} is not sha256"))?;
        let valid = hex.len() == 64 && hex.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        if valid { Ok(Digest(hex.to_owned())) } else { Err(format!("digest {text:?} is malformed")) }
    }
}

impl serde::Serialize for Digest {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> serde::Deserialize<'de> for Digest {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Digest, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

/// A reader or writer that hashes and counts its bytes.
pub(super) struct HashingStream<T> {
    inner: T,
    hasher: Context,
    count: u64,
}

impl<T> HashingStream<T> {
    pub(super) fn new(inner: T) -> HashingStream<T> {
        HashingStream { inner, hasher: Context::new(&SHA256), count: 0 }
    }

    /// Returns the inner value, the digest and the number of bytes.
    pub(super) fn finish(self) -> (T, Digest, u64) {
        (self.inner, Digest::from_hasher(self.hasher), self.count)
    }
}

impl<T: Read> Read for HashingStream<T> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        self.hasher.update(&buffer[..read]);
        self.count += read as u64;
        Ok(read)
    }
}

impl<T: Write> Write for HashingStream<T> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.inner.write(bytes)?;
        self.hasher.update(&bytes[..written]);
        self.count += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}
