//! A request body on its way to an endpoint. Most requests have none, and allocate nothing for it.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};

use super::body_copy::BodyCopy;
use super::collected_body::CollectedBody;
use super::timed_body::{BodyError, TimedBody};
use super::upload_progress::{UploadProgress, UploadState};

pub(crate) enum RequestBody {
    Stored(Bytes),
    Streamed(Box<StreamedBody>),
    Collected(Box<CollectedBody>),
}

/// A body that the client is still sending.
pub(crate) struct StreamedBody {
    timed_body: TimedBody,
    copy: Option<Arc<BodyCopy>>,
    upload: UploadProgress,
    /// How much more the rule allows.
    bytes_left: u64,
}

impl RequestBody {
    pub(crate) fn empty() -> Self {
        Self::Stored(Bytes::new())
    }

    pub(super) fn from_incoming(body: Incoming, idle_timeout: Duration, max_bytes: Option<u64>) -> Self {
        if body.is_end_stream() {
            return Self::empty();
        }
        let upload = UploadProgress::start();
        Self::Streamed(Box::new(StreamedBody {
            timed_body: TimedBody::new(body, idle_timeout, None, upload.clone()),
            copy: None,
            upload,
            bytes_left: max_bytes.unwrap_or(u64::MAX),
        }))
    }

    pub(crate) fn start_copy(&mut self) -> Arc<BodyCopy> {
        let copy = Arc::new(BodyCopy::new(self.upload()));
        match self {
            Self::Stored(bytes) => copy.append(bytes),
            Self::Streamed(body) => body.copy = Some(Arc::clone(&copy)),
            // It is too long for a copy.
            Self::Collected(_) => drop(copy.finish()),
        }
        copy
    }

    /// The progress, which is updated while the body is sent.
    pub(crate) fn upload(&self) -> UploadProgress {
        match self {
            Self::Stored(_) => UploadProgress::SENT,
            Self::Streamed(body) => body.upload.clone(),
            Self::Collected(body) => body.upload.clone(),
        }
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let StreamedBody { timed_body, copy, upload, bytes_left } = match self.get_mut() {
            Self::Streamed(body) => &mut **body,
            Self::Collected(body) => return body.poll_frame(context),
            Self::Stored(bytes) => {
                return Poll::Ready((!bytes.is_empty()).then(|| Ok(Frame::data(std::mem::take(bytes)))));
            }
        };
        let Poll::Ready(frame) = timed_body.poll_frame(context) else {
            upload.set(UploadState::WaitsForClient);
            return Poll::Pending;
        };
        let frame = frame.map(|frame| {
            let frame = frame?;
            let bytes = frame.data_ref().map_or(0, Bytes::len) as u64;
            *bytes_left = bytes_left.checked_sub(bytes).ok_or(BodyError::TooLarge)?;
            if let Some((copy, data)) = copy.as_ref().zip(frame.data_ref()) {
                copy.append(data);
            }
            Ok::<_, BodyError>(frame)
        });
        upload.set(match &frame {
            Some(Err(error)) => UploadState::Failed(error.reason_for_client()),
            _ if timed_body.is_complete_after(&frame) => UploadState::Sent,
            _ => UploadState::WaitsForEndpoint,
        });
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Stored(bytes) => bytes.is_empty(),
            Self::Streamed(body) => body.timed_body.body.is_end_stream(),
            Self::Collected(body) => body.bytes_left == 0,
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Stored(bytes) => SizeHint::with_exact(bytes.len() as u64),
            Self::Streamed(body) => body.timed_body.body.size_hint(),
            Self::Collected(body) => SizeHint::with_exact(body.bytes_left),
        }
    }
}
