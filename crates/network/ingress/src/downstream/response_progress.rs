//! A timeout for HTTP/2 responses that the client does not accept while its connection is alive.
//!
//! Writes to the socket (see `write_timeout`) tell nothing about a single stream, and hyper does not poll a
//! body while the client's window is closed. So each request runs in a task that watches the
//! progress of its response from outside.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::Poll;
use std::time::Duration;

use hyper::rt::Executor;
use tokio::time::sleep;

/// The check interval: a stalled stream is reset after one to two of them. It is longer than the
/// write timeout of a connection, because a frame has up to 64 KiB and a slow client reads little
/// at a time.
pub(crate) const STREAM_TIMEOUT: Duration = Duration::from_secs(180);

tokio::task_local! {
    static PROGRESS: Arc<ResponseProgress>;
}

/// Runs the requests of a connection. Aborts those whose response the client does not accept, which
/// resets their streams.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct StreamExecutor;

impl<F> Executor<F> for StreamExecutor
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    fn execute(&self, request: F) {
        let progress = Arc::<ResponseProgress>::default();
        let answered = PROGRESS.scope(Arc::clone(&progress), request);
        tokio::spawn(async move {
            tokio::select! {
                biased;
                _ = answered => {}
                () = progress.wait_until_stuck() => {}
            }
        });
    }
}

/// The progress of a response.
#[derive(Debug, Default)]
pub(crate) struct ResponseProgress {
    /// The parts that hyper has taken: the head and frames of the body.
    parts: AtomicUsize,
    /// The next frame has not arrived from the endpoint.
    waits_for_endpoint: AtomicBool,
    timed_out: AtomicBool,
}

impl ResponseProgress {
    /// The progress of the current request. `None` in HTTP/1, where the whole connection waits.
    pub(crate) fn current() -> Option<Arc<Self>> {
        PROGRESS.try_with(Arc::clone).ok()
    }

    /// Records the head.
    pub(crate) fn record_head(&self) {
        self.parts.fetch_add(1, Ordering::AcqRel);
    }

    /// Records the result of polling a frame.
    pub(crate) fn record_poll<T>(&self, part: &Poll<T>) {
        self.waits_for_endpoint.store(part.is_pending(), Ordering::Release);
        if part.is_ready() {
            self.parts.fetch_add(1, Ordering::AcqRel);
        }
    }

    /// Whether the request was aborted for this reason.
    pub(crate) fn is_timed_out(&self) -> bool {
        self.timed_out.load(Ordering::Acquire)
    }

    /// Waits until the client has accepted nothing for too long, although data was available.
    async fn wait_until_stuck(&self) {
        loop {
            let parts = self.parts.load(Ordering::Acquire);
            sleep(STREAM_TIMEOUT).await;
            let moved = self.parts.load(Ordering::Acquire) != parts;
            if parts > 0 && !moved && !self.waits_for_endpoint.load(Ordering::Acquire) {
                return self.timed_out.store(true, Ordering::Release);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{advance, timeout};

    use super::*;

    /// Whether a response without progress times out.
    async fn is_stuck(progress: &ResponseProgress) -> bool {
        timeout(3 * STREAM_TIMEOUT, progress.wait_until_stuck()).await.is_ok()
    }

    #[tokio::test(start_paused = true)]
    async fn only_delays_of_the_client_count() {
        let progress = ResponseProgress::default();
        assert!(!is_stuck(&progress).await, "the endpoint has not answered yet");
        progress.record_head();
        progress.record_poll::<()>(&Poll::Pending);
        assert!(!is_stuck(&progress).await, "the endpoint has not sent the next frame");
        progress.record_poll(&Poll::Ready(()));
        let slow = async {
            for _ in 0..10 {
                advance(STREAM_TIMEOUT / 2).await;
                progress.record_poll(&Poll::Ready(()));
            }
        };
        tokio::select! {
            biased;
            () = progress.wait_until_stuck() => panic!("a slow client must not time out"),
            () = slow => {}
        }
        assert!(!progress.is_timed_out());
        assert!(is_stuck(&progress).await && progress.is_timed_out());
    }
}
