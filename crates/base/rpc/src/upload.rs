//! A file as a client stream. The first message names the node and the size, so that the receiver can
//! refuse it at once, and notices when it ends early.

use std::io;
use std::path::Path;

use futures::{Stream, StreamExt as _, TryStreamExt as _, stream};
use prost::bytes::Bytes;
use sha2::{Digest as _, Sha256};
use tokio::fs::File;
use tokio::io::AsyncWriteExt as _;
use tokio_util::io::ReaderStream;
use tonic::Status;

use crate::v1::{InstallPackageRequest, PushImageRequest};

const PART_BYTES: usize = 256 << 10;

/// A message of such a stream.
pub trait FilePart {
    /// The message with these fields.
    fn new(node: String, size_bytes: u64, data: Bytes) -> Self;
    /// In the first message, the size of the whole file.
    fn size_bytes(&self) -> u64;
    /// The next bytes of the file.
    fn data(&self) -> &[u8];
}

macro_rules! file_parts {
    ($($message:ty),*) => {$(
        impl FilePart for $message {
            #[allow(clippy::needless_update, reason = "one of the messages has more fields")]
            fn new(node: String, size_bytes: u64, data: Bytes) -> Self {
                Self { node, size_bytes, data, ..Self::default() }
            }

            fn size_bytes(&self) -> u64 {
                self.size_bytes
            }

            fn data(&self) -> &[u8] {
                &self.data
            }
        }
    )*};
}

file_parts!(InstallPackageRequest, PushImageRequest);

/// The messages that send a file to `node`. A failed read ends them early.
///
/// # Errors
/// If the file cannot be opened.
pub async fn read_parts<P: FilePart>(path: &Path, node: &str) -> io::Result<impl Stream<Item = P> + use<P>> {
    let file = File::open(path).await?;
    let size_bytes = file.metadata().await?.len();
    let rest = ReaderStream::with_capacity(file, PART_BYTES)
        .map(|data| P::new(String::new(), 0, data.unwrap_or_default()));
    Ok(stream::iter([P::new(node.to_owned(), size_bytes, Bytes::new())]).chain(rest))
}

/// Writes the file, and never more than `first` announces.
///
/// # Errors
/// If the stream or the disk fails, or the size is wrong.
pub async fn write_parts<P: FilePart>(
    first: P,
    mut rest: impl Stream<Item = Result<P, Status>> + Unpin,
    file: &mut File,
) -> Result<(), Status> {
    let size_bytes = first.size_bytes();
    let wrong_size =
        || Status::invalid_argument(format!("the file does not have the announced {size_bytes} bytes"));
    let mut next = Some(first);
    let mut missing = size_bytes;
    while let Some(part) = next {
        missing = missing.checked_sub(part.data().len() as u64).ok_or_else(wrong_size)?;
        file.write_all(part.data()).await?;
        next = rest.try_next().await?;
    }
    file.flush().await?;
    if missing == 0 { Ok(()) } else { Err(wrong_size()) }
}

/// The SHA-256 of a file, in hexadecimal digits.
///
/// # Errors
/// If the file cannot be read.
pub async fn hash_file(path: &Path) -> io::Result<String> {
    let mut parts = ReaderStream::with_capacity(File::open(path).await?, PART_BYTES);
    let mut hash = Sha256::new();
    while let Some(part) = parts.try_next().await? {
        hash.update(&part);
    }
    Ok(hex::encode(hash.finalize()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_file_arrives_only_with_its_announced_size() {
        let folder = tempfile::tempdir().expect("a folder");
        let source = folder.path().join("source");
        let copy = folder.path().join("copy");
        let contents = b"abc".repeat(PART_BYTES);
        std::fs::write(&source, &contents).expect("written");
        for error in [-1, 1, 0] {
            let mut parts = Box::pin(read_parts::<PushImageRequest>(&source, "n1").await.expect("opened"));
            let mut first = parts.next().await.expect("a first part");
            first.size_bytes = first.size_bytes.saturating_add_signed(error);
            std::fs::remove_file(&copy).ok();
            let mut file = File::create(&copy).await.expect("created");
            let written = write_parts(first, parts.map(Ok), &mut file).await;
            assert_eq!(
                written.err().map(|status| status.code()),
                (error != 0).then_some(tonic::Code::InvalidArgument)
            );
        }
        assert!(std::fs::read(copy).expect("read") == contents);
    }
}
