//! Request and response bodies that pass through the ingress, with their timeouts, accounting and
//! cleanup.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::StatusCode;
use http_body_util::Full;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use tokio::time::{Duration, Instant, Sleep, sleep_until};
use xebec_dataplane::ingress::{BODY_TOO_LARGE, ErrorReason};

use super::body_copy::BodyCopy;
use super::compression::BodyEncoder;
use super::upload_progress::{UploadProgress, UploadState};
use crate::access::limits::ConcurrencySlot;
use crate::access_log::AccessRecord;
use crate::downstream::response_progress::ResponseProgress;
use crate::guard::RunningRequest;
use crate::upstream::endpoint_connections::ConnectionLease;

/// Why forwarding a body failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BodyError {
    /// The connection to the client or the endpoint failed.
    #[error(transparent)]
    Http(#[from] hyper::Error),
    /// The sender stopped in the middle of the body.
    #[error("no data received for {0:?}")]
    TimedOut(Duration),
    /// Compressing a response failed.
    #[error(transparent)]
    Encoding(#[from] std::io::Error),
    /// A request body has passed the limit of its rule.
    #[error("the body is too large")]
    TooLarge,
}

impl BodyError {
    fn reason_for_client(&self) -> ErrorReason {
        match self {
            Self::Http(_) | Self::Encoding(_) => {
                (StatusCode::BAD_REQUEST, "the request body is incomplete or malformed")
            }
            Self::TimedOut(_) => (StatusCode::REQUEST_TIMEOUT, "timed out reading the request body"),
            Self::TooLarge => BODY_TOO_LARGE,
        }
    }
}

/// How long a client may pause in the middle of a body.
pub(super) const UPLOAD_IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// An incoming body with a timeout for pauses.
struct TimedBody {
    body: Incoming,
    timeout: Duration,
    /// When the whole body must have arrived.
    deadline: Option<Instant>,
    /// Created at the first pause.
    timer: Option<Pin<Box<Sleep>>>,
}

impl TimedBody {
    fn new(body: Incoming, timeout: Duration) -> Self {
        Self { body, timeout, deadline: None, timer: None }
    }

    fn next_expiry(&self) -> Instant {
        let after_pause = Instant::now() + self.timeout;
        self.deadline.map_or(after_pause, |deadline| deadline.min(after_pause))
    }

    fn poll_frame(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) {
            if let Some(mut timer) = self.timer.take() {
                timer.as_mut().reset(self.next_expiry());
                self.timer = Some(timer);
            }
            return Poll::Ready(frame.map(|frame| frame.map_err(BodyError::from)));
        }
        let (timeout, expiry) = (self.timeout, self.next_expiry());
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep_until(expiry)));
        timer.as_mut().poll(context).map(|()| Some(Err(BodyError::TimedOut(timeout))))
    }

    /// Whether the body is complete after this result of [`Self::poll_frame`].
    fn is_complete_after(&self, frame: &Option<Result<Frame<Bytes>, BodyError>>) -> bool {
        frame.as_ref().is_none_or(|frame| {
            frame.as_ref().is_ok_and(|frame| frame.is_trailers() || self.body.is_end_stream())
        })
    }
}

/// A request body on its way to an endpoint.
pub(crate) struct RequestBody {
    /// `None` if the whole body is in `stored`.
    timed_body: Option<TimedBody>,
    stored: Bytes,
    copy: Option<Arc<BodyCopy>>,
    upload: Arc<UploadProgress>,
    /// How much more the rule allows.
    bytes_left: u64,
}

impl RequestBody {
    pub(crate) fn empty() -> Self {
        Self::from_bytes(Bytes::new())
    }

    pub(crate) fn from_bytes(stored: Bytes) -> Self {
        Self {
            timed_body: None,
            stored,
            copy: None,
            upload: Arc::new(UploadProgress::new(UploadState::Sent)),
            bytes_left: 0,
        }
    }

    pub(crate) fn start_copy(&mut self) -> Arc<BodyCopy> {
        Arc::clone(self.copy.insert(Arc::new(BodyCopy::new(Arc::clone(&self.upload)))))
    }

    pub(super) fn from_incoming(body: Incoming, idle_timeout: Duration, max_bytes: Option<u64>) -> Self {
        if body.is_end_stream() {
            return Self::empty();
        }
        Self {
            timed_body: Some(TimedBody::new(body, idle_timeout)),
            stored: Bytes::new(),
            copy: None,
            upload: Arc::new(UploadProgress::new(UploadState::WaitsForEndpoint)),
            bytes_left: max_bytes.unwrap_or(u64::MAX),
        }
    }

    /// The progress, which is updated while the body is sent.
    pub(crate) fn upload(&self) -> Arc<UploadProgress> {
        Arc::clone(&self.upload)
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let Self { timed_body, stored, copy, upload, bytes_left } = self.get_mut();
        let Some(timed_body) = timed_body else {
            return Poll::Ready((!stored.is_empty()).then(|| Ok(Frame::data(std::mem::take(stored)))));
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
        self.timed_body.as_ref().map_or(self.stored.is_empty(), |timed_body| timed_body.body.is_end_stream())
    }

    fn size_hint(&self) -> SizeHint {
        self.timed_body.as_ref().map_or_else(
            || SizeHint::with_exact(self.stored.len() as u64),
            |timed_body| timed_body.body.size_hint(),
        )
    }
}

/// A response body on its way to the client.
pub(crate) struct ResponseBody {
    kind: ResponseKind,
    record: AccessRecord,
    /// Marks the request as running until the response is sent.
    running: Option<RunningRequest>,
    /// Tracks whether an HTTP/2 client accepts the response.
    progress: Option<Arc<ResponseProgress>>,
    /// Counts against the limit of its client.
    pub(crate) client_slot: Option<ConcurrencySlot>,
}

enum ResponseKind {
    /// A response that the ingress generates.
    Generated(Full<Bytes>),
    /// A response from an endpoint.
    Forwarded(Box<ForwardedBody>),
}

/// A response body from an endpoint. At its end the connection returns to the pool. If it is
/// dropped earlier, the connection closes.
struct ForwardedBody {
    timed_body: TimedBody,
    lease: Option<ConnectionLease>,
    encoder: Option<Box<BodyEncoder>>,
}

impl ResponseBody {
    pub(crate) fn forwarded(
        body: Incoming,
        lease: ConnectionLease,
        record: AccessRecord,
        timeout: Duration,
        encoder: Option<Box<BodyEncoder>>,
    ) -> Self {
        let mut forwarded = ForwardedBody {
            timed_body: TimedBody { deadline: lease.deadline, ..TimedBody::new(body, timeout) },
            lease: Some(lease),
            encoder,
        };
        if forwarded.timed_body.body.is_end_stream() {
            forwarded.release_connection();
        }
        Self {
            kind: ResponseKind::Forwarded(Box::new(forwarded)),
            record,
            client_slot: None,
            running: None,
            progress: None,
        }
    }

    pub(crate) fn generated(text: String, record: AccessRecord) -> Self {
        Self {
            kind: ResponseKind::Generated(Full::from(text)),
            record,
            client_slot: None,
            running: None,
            progress: None,
        }
    }

    /// Ties the running request to this body.
    pub(crate) fn with_running_request(mut self, running: RunningRequest) -> Self {
        self.running = Some(running);
        self.progress = ResponseProgress::current();
        if let Some(progress) = &self.progress {
            progress.record_head();
        }
        self
    }
}

impl Drop for ResponseBody {
    fn drop(&mut self) {
        if self.progress.as_ref().is_some_and(|progress| progress.is_timed_out()) {
            self.record.set_reason("the client stopped reading the response");
        }
    }
}

impl ForwardedBody {
    fn release_connection(&mut self) {
        if let Some(lease) = self.lease.take() {
            lease.release();
        }
    }

    fn poll_frame(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        if self.lease.is_none() {
            return Poll::Ready(None);
        }
        let frame = ready!(self.timed_body.poll_frame(context));
        let is_complete = self.timed_body.is_complete_after(&frame);
        if is_complete {
            self.release_connection();
        }
        let Some(mut encoder) = self.encoder.take() else { return Poll::Ready(frame) };
        let data = frame.transpose()?.and_then(|frame| frame.into_data().ok()).unwrap_or_default();
        let encoded = encoder.encode(&data, is_complete)?;
        self.encoder = (!is_complete).then_some(encoder);
        Poll::Ready(Some(Ok(Frame::data(encoded))))
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let Self { kind, record, progress, .. } = self.get_mut();
        let frame: Poll<Option<Result<_, BodyError>>> = match kind {
            ResponseKind::Generated(body) => {
                Pin::new(body).poll_frame(context).map_err(|never| match never {})
            }
            ResponseKind::Forwarded(forwarded) => forwarded.poll_frame(context),
        };
        if let Poll::Ready(Some(result)) = &frame {
            match result {
                Ok(frame) => record.add_bytes(frame.data_ref().map_or(0, Bytes::len)),
                Err(BodyError::TimedOut(_)) => record.set_reason("the response body timed out"),
                Err(_) => record.set_reason("the endpoint aborted the response"),
            }
        }
        if let Some(progress) = progress {
            progress.record_poll(&frame);
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        match &self.kind {
            ResponseKind::Generated(body) => body.is_end_stream(),
            ResponseKind::Forwarded(forwarded) => {
                forwarded.encoder.is_none() && forwarded.timed_body.body.is_end_stream()
            }
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.kind {
            ResponseKind::Generated(body) => body.size_hint(),
            ResponseKind::Forwarded(forwarded) if forwarded.encoder.is_some() => SizeHint::default(),
            ResponseKind::Forwarded(forwarded) => forwarded.timed_body.body.size_hint(),
        }
    }
}
