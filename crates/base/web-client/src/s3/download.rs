//! Reads objects. A download that breaks off goes on where it was, and only with the same version of the object.
//!
//! Servers answer a range in three ways: with 206, with 200 and `Content-Range`, or with the whole object. So the
//! headers say which bytes a body has, and the request does not.

use std::io::Write;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use bytes::Bytes;
use reqwest::header::{CONTENT_RANGE, ETAG, RANGE};
use reqwest::{Response, StatusCode};

use super::S3Bucket;
use super::refusal::{NOT_S3, StorageRefusal};
use super::request::{S3Request, header_text};
use super::retry::{AttemptFailure, RequestAttempts};

const REPLACED: &str = "the object was replaced during its download: try again";

impl S3Bucket {
    /// Copies an object, or only its first `enough_bytes`, to `file`.
    pub async fn download(&self, key: &str, file: &mut (impl Write + Send), enough_bytes: u64) -> Result<()> {
        self.copy(key, 0..enough_bytes, file).await
    }

    /// The part of an object within `range`, or `None` if the bucket lacks the object.
    pub async fn read(&self, key: &str, range: Range<u64>) -> Result<Option<Bytes>> {
        let mut content = Vec::new();
        match self.copy(key, range, &mut content).await {
            Err(error) if error.downcast_ref().is_some_and(StorageRefusal::is_missing_in_bucket) => Ok(None),
            outcome => outcome.map(|()| Some(content.into())),
        }
    }

    async fn copy(&self, key: &str, range: Range<u64>, sink: &mut (dyn Write + Send)) -> Result<()> {
        let mut progress = DownloadProgress { missing: range, etag: None, object_bytes: None };
        let mut attempts = RequestAttempts::begin(&self.retries);
        loop {
            let position = progress.missing.start;
            let attempt = self.copy_once(key, &mut progress, sink, attempts.silence_limit());
            let Err(failure) = Box::pin(attempt).await else { return Ok(()) };
            if progress.missing.start > position {
                attempts = RequestAttempts::begin(&self.retries);
            }
            attempts.wait_after(failure, self.has_answered()).await?;
        }
    }

    async fn copy_once(
        &self,
        key: &str,
        progress: &mut DownloadProgress,
        sink: &mut (dyn Write + Send),
        silence_limit: Duration,
    ) -> Result<(), AttemptFailure> {
        let mut request = S3Request::new(self.address.get_object(Some(&self.credentials), key));
        if let Some(range) = progress.range_header() {
            request.headers.insert(RANGE, range.parse().expect("a range is ASCII"));
        }
        let mut response = match self.send_once(&request, silence_limit).await {
            Err(AttemptFailure::Final(error))
                if error.downcast_ref().is_some_and(StorageRefusal::is_beyond_the_end) =>
            {
                // An earlier answer may have promised more.
                let has_shrunk = progress.object_bytes.is_some();
                return if has_shrunk { Err(AttemptFailure::Final(anyhow!(REPLACED))) } else { Ok(()) };
            }
            sent => sent?,
        };
        let body = progress.accept(&response).map_err(AttemptFailure::Final)?;
        let mut offset = body.start;
        while !progress.missing.is_empty() {
            let Some(chunk) = self.next_chunk(&mut response, silence_limit).await? else {
                let is_short = progress.object_bytes.is_some() || body.end.is_some_and(|end| offset < end);
                return if is_short { Err(self.broken_answer()) } else { Ok(()) };
            };
            sink.write_all(progress.take_missing(offset, &chunk))
                .context("cannot write a temporary file: point TMPDIR to a disk with room")
                .map_err(AttemptFailure::Final)?;
            offset = offset.saturating_add(chunk.len() as u64);
        }
        Ok(())
    }
}

/// What a download still lacks, and what the answers so far have said about the object.
struct DownloadProgress {
    missing: Range<u64>,
    etag: Option<String>,
    object_bytes: Option<u64>,
}

impl DownloadProgress {
    fn range_header(&self) -> Option<String> {
        match self.missing {
            Range { start: 0, end: u64::MAX } => None,
            Range { start, end: u64::MAX } => Some(format!("bytes={start}-")),
            // HTTP has no empty range.
            Range { start, end } => Some(format!("bytes={start}-{}", end.saturating_sub(1).max(start))),
        }
    }

    /// Checks that an answer continues the download.
    fn accept(&mut self, response: &Response) -> Result<BodySpan> {
        let headers = response.headers();
        let length = response.content_length();
        let body = match header_text(headers, CONTENT_RANGE) {
            Some(range) => BodySpan::from_content_range(range, length).context(NOT_S3)?,
            None if response.status() == StatusCode::PARTIAL_CONTENT => {
                BodySpan { start: self.missing.start, end: None, object_bytes: None }
            }
            None => BodySpan { start: 0, end: length, object_bytes: length },
        };
        ensure!(body.start <= self.missing.start, NOT_S3);
        if let Some(etag) = header_text(headers, ETAG) {
            ensure!(self.etag.get_or_insert_with(|| etag.to_owned()) == etag, REPLACED);
        }
        if let Some(size) = body.object_bytes {
            ensure!(*self.object_bytes.get_or_insert(size) == size, REPLACED);
            self.missing.end = self.missing.end.min(size);
        }
        Ok(body)
    }

    /// The missing bytes of a chunk that begins at `offset` of the object.
    fn take_missing<'a>(&mut self, offset: u64, chunk: &'a [u8]) -> &'a [u8] {
        let index = |position: u64| position.saturating_sub(offset).min(chunk.len() as u64) as usize;
        let taken = chunk.get(index(self.missing.start)..index(self.missing.end)).unwrap_or_default();
        self.missing.start += taken.len() as u64;
        taken
    }
}

/// Which bytes of the object a body has.
struct BodySpan {
    start: u64,
    end: Option<u64>,
    object_bytes: Option<u64>,
}

impl BodySpan {
    /// Reads `bytes FIRST-LAST/SIZE`, where the size may be a star.
    fn from_content_range(header: &str, body_bytes: Option<u64>) -> Option<Self> {
        let (range, size) = header.strip_prefix("bytes ")?.split_once('/')?;
        let (first, last) = range.split_once('-')?;
        let object_bytes = size.parse().ok();
        // A body of the object's size is all of it, whatever range the header repeats.
        if object_bytes.is_some() && body_bytes == object_bytes {
            return Some(Self { start: 0, end: object_bytes, object_bytes });
        }
        Some(Self { start: first.parse().ok()?, end: last.parse::<u64>().ok()?.checked_add(1), object_bytes })
    }
}
