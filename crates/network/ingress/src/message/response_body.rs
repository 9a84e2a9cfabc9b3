//! A response body on its way to the client. It owns all that must last until the response ends.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::{Body, Frame, Incoming, SizeHint};

use super::compression::BodyEncoder;
use super::timed_body::{BodyError, TimedBody};
use crate::access::limits::ConcurrencySlot;
use crate::access_log::AccessRecord;
use crate::downstream::response_progress::ResponseProgress;
use crate::guard::RunningRequest;
use crate::upstream::connection_lease::ConnectionLease;

pub(crate) struct ResponseBody {
    kind: ResponseKind,
    record: Box<AccessRecord>,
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
        record: Box<AccessRecord>,
        timeout: Duration,
        encoder: Option<Box<BodyEncoder>>,
    ) -> Self {
        let mut forwarded = ForwardedBody {
            timed_body: TimedBody::new(body, timeout, lease.deadline, lease.upload.clone()),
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

    pub(crate) fn generated(text: String, record: Box<AccessRecord>) -> Self {
        Self {
            kind: ResponseKind::Generated(Full::from(text)),
            record,
            client_slot: None,
            running: None,
            progress: None,
        }
    }

    /// Ties the running request to this body.
    pub(crate) fn set_running_request(&mut self, running: RunningRequest) {
        self.running = Some(running);
        self.progress = ResponseProgress::current();
        if let Some(progress) = &self.progress {
            progress.record_head();
        }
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
