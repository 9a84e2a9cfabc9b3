//! A body that fails when its sender pauses for too long. Frames in the other direction end a pause too, because
//! a stream of gRPC may flow only one way for hours.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::StatusCode;
use hyper::body::{Body as _, Frame, Incoming};
use tokio::time::{Duration, Instant, Sleep, sleep_until};
use xebec_ingress_routes::{BODY_TOO_LARGE, ErrorReason};

use super::upload_progress::UploadProgress;

/// Why forwarding a body failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BodyError {
    /// The connection to the client or the endpoint failed.
    #[error(transparent)]
    Http(#[from] hyper::Error),
    /// The sender stopped in the middle of the body.
    #[error("no data received for {0:?}")]
    TimedOut(Duration),
    /// Compressing a response or reading a collected body failed.
    #[error(transparent)]
    Io(#[from] std::io::Error),
    /// A request body has passed the limit of its rule.
    #[error("the body is too large")]
    TooLarge,
}

impl BodyError {
    pub(super) fn reason_for_client(&self) -> ErrorReason {
        match self {
            Self::Http(_) | Self::Io(_) => {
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
    /// Shared with the body in the other direction.
    upload: UploadProgress,
}

impl TimedBody {
    pub(super) fn new(
        body: Incoming,
        timeout: Duration,
        deadline: Option<Instant>,
        upload: UploadProgress,
    ) -> Self {
        Self { body, timeout, deadline, timer: None, upload }
    }

    fn expiry_after(&self, last_frame: Instant) -> Instant {
        let after_pause = last_frame + self.timeout;
        self.deadline.map_or(after_pause, |deadline| deadline.min(after_pause))
    }

    pub(super) fn poll_frame(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) {
            self.upload.record_frame();
            if let Some(mut timer) = self.timer.take() {
                timer.as_mut().reset(self.expiry_after(Instant::now()));
                self.timer = Some(timer);
            }
            return Poll::Ready(frame.map(|frame| frame.map_err(BodyError::from)));
        }
        let expiry = self.expiry_after(Instant::now());
        let postponed = self.upload.get().last_frame.map(|time| self.expiry_after(time));
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep_until(expiry)));
        if let Some(postponed) = postponed
            && postponed > timer.deadline()
        {
            timer.as_mut().reset(postponed);
        }
        ready!(timer.as_mut().poll(context));
        Poll::Ready(Some(Err(BodyError::TimedOut(self.timeout))))
    }

    /// Whether the body is complete after this result of [`Self::poll_frame`].
    pub(super) fn is_complete_after(&self, frame: &Option<Result<Frame<Bytes>, BodyError>>) -> bool {
        frame.as_ref().is_none_or(|frame| {
            frame.as_ref().is_ok_and(|frame| frame.is_trailers() || self.body.is_end_stream())
        })
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::future::poll_fn;

    use hyper_util::rt::TokioIo;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_quiet_body_lasts_while_the_other_direction_flows() {
        let (stream, mut endpoint) = duplex(1024);
        let (mut sender, connection) =
            hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.expect("HTTP");
        tokio::spawn(connection);
        let response = sender.send_request(http::Request::new(String::new()));
        endpoint.read_u8().await.expect("a request");
        endpoint.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n").await.expect("sent");
        let body = response.await.expect("a head").into_body();

        let upload = UploadProgress::start();
        let mut quiet = TimedBody::new(body, Duration::from_secs(60), None, upload.clone());
        let started = Instant::now();
        tokio::spawn(async move {
            for _ in 0..3 {
                sleep(Duration::from_secs(50)).await;
                upload.record_frame();
            }
        });
        let end = poll_fn(|context| quiet.poll_frame(context)).await;
        assert_matches!(end, Some(Err(BodyError::TimedOut(_))));
        assert_eq!(started.elapsed().as_secs(), 3 * 50 + 60);
    }
}
