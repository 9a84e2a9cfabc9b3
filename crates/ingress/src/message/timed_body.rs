//! A body that fails when its sender pauses for too long.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use http::StatusCode;
use hyper::body::{Body as _, Frame, Incoming};
use tokio::time::{Duration, Instant, Sleep, sleep_until};
use xebec_ingress_routes::{BODY_TOO_LARGE, ErrorReason};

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
    pub(super) fn reason_for_client(&self) -> ErrorReason {
        match self {
            Self::Http(_) | Self::Encoding(_) => {
                ErrorReason::new(StatusCode::BAD_REQUEST, "the request body is incomplete or malformed")
            }
            Self::TimedOut(_) => {
                ErrorReason::new(StatusCode::REQUEST_TIMEOUT, "timed out reading the request body")
            }
            Self::TooLarge => BODY_TOO_LARGE,
        }
    }
}

/// An incoming body with a timeout for pauses.
pub(super) struct TimedBody {
    pub(super) body: Incoming,
    timeout: Duration,
    /// When the whole body must have arrived.
    deadline: Option<Instant>,
    /// Created at the first pause.
    timer: Option<Pin<Box<Sleep>>>,
}

impl TimedBody {
    pub(super) fn new(body: Incoming, timeout: Duration, deadline: Option<Instant>) -> Self {
        Self { body, timeout, deadline, timer: None }
    }

    fn next_expiry(&self) -> Instant {
        let after_pause = Instant::now() + self.timeout;
        self.deadline.map_or(after_pause, |deadline| deadline.min(after_pause))
    }

    pub(super) fn poll_frame(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) {
            if let Some(mut timer) = self.timer.take() {
                timer.as_mut().reset(self.next_expiry());
                self.timer = Some(timer);
            }
            return Poll::Ready(frame.map(|frame| frame.map_err(BodyError::from)));
        }
        let timeout = self.timeout;
        let expiry = self.next_expiry();
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep_until(expiry)));
        timer.as_mut().poll(context).map(|()| Some(Err(BodyError::TimedOut(timeout))))
    }

    /// Whether the body is complete after this result of [`Self::poll_frame`].
    pub(super) fn is_complete_after(&self, frame: &Option<Result<Frame<Bytes>, BodyError>>) -> bool {
        frame.as_ref().is_none_or(|frame| {
            frame.as_ref().is_ok_and(|frame| frame.is_trailers() || self.body.is_end_stream())
        })
    }
}
