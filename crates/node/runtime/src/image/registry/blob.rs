//! Streams a blob, and resumes it after a broken or stalled connection. The receiver sees each byte
//! once, and verifies the digest.

use bytes::{Buf as _, Bytes};
use reqwest::{Method, StatusCode};
use tokio::sync::mpsc;

use super::Repository;
use super::http_client::next_chunk;
use super::retry::RequestFailure;
use crate::image::{Digest, PullError, PullErrorKind};

struct BlobDownload {
    resource: String,
    size_bytes: u64,
    delivered_bytes: u64,
    chunks: mpsc::Sender<Bytes>,
}

impl Repository<'_> {
    /// Sends at most `size_bytes` of a blob to `chunks`. Ends early if the receiver is dropped.
    pub(in crate::image) async fn stream_blob(
        &self,
        digest: &Digest,
        size_bytes: u64,
        chunks: mpsc::Sender<Bytes>,
    ) -> Result<(), PullError> {
        let mut download =
            BlobDownload { resource: format!("blobs/{digest}"), size_bytes, delivered_bytes: 0, chunks };
        let mut retries = 0;
        loop {
            let offset = download.delivered_bytes;
            let Err(failure) = download.resume(self).await else { return Ok(()) };
            if download.delivered_bytes > offset {
                retries = 0;
            }
            self.http.retry.back_off(&mut retries, failure).await?;
        }
    }
}

impl BlobDownload {
    async fn resume(&mut self, repository: &Repository<'_>) -> Result<(), RequestFailure> {
        let mut response = repository.request(Method::GET, &self.resource, self.delivered_bytes).await?;
        // A server without support for ranges starts over.
        let mut repeated_bytes =
            if response.status() == StatusCode::PARTIAL_CONTENT { 0 } else { self.delivered_bytes };
        while self.delivered_bytes < self.size_bytes {
            let mut chunk = next_chunk(&mut response).await?.ok_or_else(|| self.size_mismatch())?;
            let skipped_bytes = repeated_bytes.min(chunk.len() as u64);
            chunk.advance(skipped_bytes as usize);
            repeated_bytes -= skipped_bytes;
            self.delivered_bytes += chunk.len() as u64;
            if self.delivered_bytes > self.size_bytes {
                return Err(self.size_mismatch());
            }
            if self.chunks.send(chunk).await.is_err() {
                break;
            }
        }
        Ok(())
    }

    fn size_mismatch(&self) -> RequestFailure {
        let message =
            format!("{} does not have the {} bytes that the manifest states", self.resource, self.size_bytes);
        RequestFailure::permanent(PullErrorKind::Corrupt, message)
    }
}
