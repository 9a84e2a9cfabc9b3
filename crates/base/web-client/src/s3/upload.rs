//! Writes objects, in one request or in parts. An object appears only when it is whole.

use std::io::{self, Write};
use std::time::Duration;

use anyhow::{Context as _, Result};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::{Bytes, BytesMut};
use md5::{Digest as _, Md5};
use reqwest::header::ETAG;
use rusty_s3::S3Action;

use super::refusal::{NOT_S3, StorageRefusal};
use super::request::{S3Request, header_text};
use super::retry::MAX_SILENCE;
use super::xml::element;
use super::{RetryPolicy, S3Bucket};

/// S3 takes 10,000 parts of at least 5 MiB.
const PART_BYTES: usize = 8 << 20;
/// An upload that is slower than this counts as stalled.
const MIN_BYTES_PER_SECOND: u64 = 8 << 10;
/// So many of its last bytes tell a finished upload from another object. A backup ends with its hash.
const TAIL_BYTES: usize = 64;
const CONTENT_MD5: &str = "content-md5";

impl S3Bucket {
    /// Creates or replaces an object with one request.
    pub async fn write(&self, key: &str, content: Bytes) -> Result<()> {
        let request = put_request(self.address.put_object(Some(&self.credentials), key), content);
        self.exchange(request).await.map(drop)
    }

    /// For an object of any size.
    pub async fn begin_upload<'a>(&'a self, key: &'a str) -> Result<MultipartUpload<'a>> {
        let request = S3Request::new(self.address.create_multipart_upload(Some(&self.credentials), key));
        let answer = self.exchange(request).await?;
        Ok(MultipartUpload {
            bucket: self,
            key,
            id: element(&answer.text, "UploadId").context(NOT_S3)?.to_owned(),
            unsent: BytesMut::new(),
            etags: Vec::new(),
            sent_bytes: 0,
            sent_tail: Vec::new(),
        })
    }
}

/// A bucket with Object Lock demands a checksum. All servers know this one.
fn put_request<'a>(mut action: impl S3Action<'a> + Send + Sync + 'a, content: Bytes) -> S3Request<'a> {
    let checksum = BASE64_STANDARD.encode(Md5::digest(&content));
    action.headers_mut().insert(CONTENT_MD5, checksum.clone());
    let mut request = S3Request::new(action);
    request.headers.insert(CONTENT_MD5, checksum.parse().expect("base64 is ASCII"));
    request.work_time = Duration::from_secs(content.len() as u64 / MIN_BYTES_PER_SECOND);
    request.body = content;
    request
}

/// An object that is being written. It appears only when it is finished.
pub struct MultipartUpload<'a> {
    bucket: &'a S3Bucket,
    key: &'a str,
    id: String,
    unsent: BytesMut,
    etags: Vec<String>,
    sent_bytes: u64,
    sent_tail: Vec<u8>,
}

impl MultipartUpload<'_> {
    /// Some servers want all parts but the last to have one size.
    pub async fn send_full_parts(&mut self) -> Result<()> {
        while self.unsent.len() >= PART_BYTES {
            self.send_part(PART_BYTES).await?;
        }
        Ok(())
    }

    /// Sends the rest, and makes the object appear.
    pub async fn finish(&mut self) -> Result<()> {
        self.send_full_parts().await?;
        if !self.unsent.is_empty() {
            self.send_part(self.unsent.len()).await?;
        }
        let request = self.completion_request()?;
        let Err(error) = self.bucket.exchange(request).await else { return Ok(()) };
        // The upload is also gone if an attempt has finished it, and its answer was lost.
        let is_gone = error.downcast_ref().is_some_and(StorageRefusal::is_missing_in_bucket);
        if is_gone && self.has_appeared().await { Ok(()) } else { Err(error) }
    }

    /// Frees the parts, which would be billed for good. The caller has already waited for a failure, so this is brief.
    pub async fn abort(self) -> Result<()> {
        let S3Bucket { address, credentials, .. } = self.bucket;
        let request = S3Request::new(address.abort_multipart_upload(Some(credentials), self.key, &self.id));
        self.bucket.with_retries(RetryPolicy::BRIEF).delete(request).await
    }

    fn completion_request(&self) -> Result<S3Request<'_>> {
        let S3Bucket { address, credentials, .. } = self.bucket;
        let etags = self.etags.iter().map(String::as_str);
        let action = address.complete_multipart_upload(Some(credentials), self.key, &self.id, etags);
        let parts = action.clone().body()?;
        let mut request = S3Request::new(action);
        request.body = parts.into();
        request.work_time = MAX_SILENCE;
        Ok(request)
    }

    async fn has_appeared(&self) -> bool {
        // One more byte shows a longer object.
        let range = self.sent_bytes - self.sent_tail.len() as u64..self.sent_bytes + 1;
        matches!(self.bucket.read(self.key, range).await, Ok(Some(tail)) if tail == self.sent_tail)
    }

    async fn send_part(&mut self, bytes: usize) -> Result<()> {
        let S3Bucket { address, credentials, .. } = self.bucket;
        let number = u16::try_from(self.etags.len() + 1).context("the backup has too many parts")?;
        let part = self.unsent.split_to(bytes).freeze();
        let request =
            put_request(address.upload_part(Some(credentials), self.key, number, &self.id), part.clone());
        let answer = self.bucket.exchange(request).await?;
        self.etags.push(header_text(&answer.headers, ETAG).context(NOT_S3)?.to_owned());
        self.sent_bytes += bytes as u64;
        self.sent_tail.extend_from_slice(&part[bytes.saturating_sub(TAIL_BYTES)..]);
        self.sent_tail.drain(..self.sent_tail.len().saturating_sub(TAIL_BYTES));
        Ok(())
    }
}

impl Write for MultipartUpload<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.unsent.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
