//! [`CountedBody`]: an answer whose frames carry permits.
//!
//! The HTTP server queues frames for a slow client, and may drop the body long before they are sent. So a permit
//! ends with the bytes of its frames.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use hyper::body::{Frame, SizeHint};
use xebec_shares::{ShareExceeded, SharePermit, SharedLimit};

use super::{FREE_BYTES, OpenRequests};

/// How long a stream waits for its tenant to read. Ending it tells the client that it is no longer current.
const MAX_PAUSE: Duration = Duration::from_secs(30);
/// What a queued frame takes beside its bytes.
const FRAME_OVERHEAD_BYTES: usize = 256;

type NextFrame = Option<Result<Frame<Bytes>, axum::Error>>;

pub(super) struct CountedBody {
    /// What was already taken from `body`.
    first: Option<NextFrame>,
    body: Body,
    /// The permits of the whole answer.
    permits: Option<Arc<[SharePermit]>>,
    meter: Option<StreamMeter>,
}

/// Counts the frames of a stream, and pauses it while its tenant is beyond its share.
pub(super) struct StreamMeter {
    unread_bytes: SharedLimit,
    uncontended_bytes: usize,
    tenant: String,
    /// Short frames are counted together, with the last of them.
    uncounted_bytes: usize,
    pause: Option<BoxFuture<'static, Result<(), ShareExceeded>>>,
}

struct CountedBytes {
    bytes: Bytes,
    _of_answer: Option<Arc<[SharePermit]>>,
    _of_frame: Option<SharePermit>,
}

impl AsRef<[u8]> for CountedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl StreamMeter {
    pub(super) fn new(totals: &OpenRequests, tenant: String) -> Self {
        Self {
            unread_bytes: totals.unread_bytes.clone(),
            uncontended_bytes: totals.uncontended_bytes,
            tenant,
            uncounted_bytes: 0,
            pause: None,
        }
    }

    /// A stream waits before it makes a frame, so that waiting takes no memory.
    fn poll_room(&mut self, context: &mut Context<'_>) -> Poll<Result<(), ShareExceeded>> {
        if self.pause.is_none() && self.unread_bytes.held() < self.uncontended_bytes {
            return Poll::Ready(Ok(()));
        }
        let pause = self.pause.get_or_insert_with(|| {
            let limit = self.unread_bytes.clone();
            let tenant = self.tenant.clone();
            async move { limit.take_within(&tenant, 1, MAX_PAUSE).await.map(drop) }.boxed()
        });
        let outcome = ready!(pause.poll_unpin(context));
        self.pause = None;
        Poll::Ready(outcome)
    }

    fn count(&mut self, frame_bytes: usize) -> Option<SharePermit> {
        self.uncounted_bytes += frame_bytes + FRAME_OVERHEAD_BYTES;
        (self.uncounted_bytes > FREE_BYTES)
            .then(|| self.unread_bytes.adopt(&self.tenant, std::mem::take(&mut self.uncounted_bytes)))
    }
}

impl CountedBody {
    pub(super) fn new(
        first: Option<NextFrame>,
        body: Body,
        permits: Vec<SharePermit>,
        meter: Option<StreamMeter>,
    ) -> Self {
        Self { first, body, permits: (!permits.is_empty()).then(|| permits.into()), meter }
    }

    fn attach_permits(&mut self, bytes: Bytes) -> Bytes {
        let of_frame = self.meter.as_mut().and_then(|meter| meter.count(bytes.len()));
        if of_frame.is_none() && self.permits.is_none() {
            return bytes;
        }
        Bytes::from_owner(CountedBytes { bytes, _of_answer: self.permits.clone(), _of_frame: of_frame })
    }
}

impl HttpBody for CountedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<NextFrame> {
        if let Some(meter) = &mut self.meter {
            ready!(meter.poll_room(context)).map_err(axum::Error::new)?;
        }
        let next = match self.first.take() {
            Some(first) => Poll::Ready(first),
            None => Pin::new(&mut self.body).poll_frame(context),
        };
        next.map_ok(|frame| frame.map_data(|bytes| self.attach_permits(bytes)))
    }

    fn is_end_stream(&self) -> bool {
        self.first.is_none() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        if self.first.is_some() { SizeHint::new() } else { self.body.size_hint() }
    }
}
