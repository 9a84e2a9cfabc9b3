//! Counts the active requests of a connection, to detect idle ones. A watch is active for as long as it
//! lasts. Pings do not count.

use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use hyper::body::{Frame, SizeHint};
use tokio::time::Instant;

/// The request activity of one connection.
#[derive(Debug, Default)]
pub(super) struct RequestActivity(Mutex<RequestCounts>);

#[derive(Debug, Default)]
struct RequestCounts {
    active: usize,
    /// When the last request ended.
    ended: Option<Instant>,
}

/// An active request. It ends on drop.
#[derive(Debug)]
pub(super) struct ActiveRequest(Arc<RequestActivity>);

impl RequestActivity {
    pub(super) fn begin(self: &Arc<Self>) -> ActiveRequest {
        self.counts().active += 1;
        ActiveRequest(self.clone())
    }

    /// The number of active requests.
    pub(super) fn active_requests(&self) -> usize {
        self.counts().active
    }

    /// Waits until the connection is idle for long enough: for `first` if it never had a request,
    /// otherwise for `between` since the last one.
    pub(super) async fn wait_idle(&self, first: Duration, between: Duration) {
        let started_at = Instant::now();
        loop {
            let until = match &*self.counts() {
                RequestCounts { active: 0, ended: None } => started_at + first,
                RequestCounts { active: 0, ended: Some(ended) } => started_at.max(*ended) + between,
                // Check again later instead of being notified, so that a request costs only a
                // counter.
                RequestCounts { .. } => Instant::now() + between,
            };
            if until <= Instant::now() {
                return;
            }
            tokio::time::sleep_until(until).await;
        }
    }

    fn counts(&self) -> MutexGuard<'_, RequestCounts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ActiveRequest {
    /// Wraps the response body, so that the request stays active until the body is sent or dropped.
    pub(super) fn until_sent(self, body: Body) -> Body {
        Body::new(TrackedBody { body, _request: self })
    }
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        let mut counts = self.0.counts();
        counts.active -= 1;
        counts.ended = Some(Instant::now());
    }
}

/// A response body that keeps its request active.
struct TrackedBody {
    body: Body,
    _request: ActiveRequest,
}

impl HttpBody for TrackedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Duration = Duration::from_secs(30);
    const BETWEEN: Duration = Duration::from_secs(90);

    /// The seconds until the connection counts as idle.
    async fn idle_after(activity: Arc<RequestActivity>) -> u64 {
        let started_at = Instant::now();
        activity.wait_idle(FIRST, BETWEEN).await;
        started_at.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn idle_timeout_is_shorter_before_the_first_request() {
        assert_eq!(idle_after(Arc::default()).await, 30);
        let activity = Arc::new(RequestActivity::default());
        let waiting = tokio::spawn(idle_after(activity.clone()));
        tokio::time::sleep(Duration::from_secs(10)).await;
        let request = activity.begin();
        tokio::time::sleep(Duration::from_secs(1000)).await;
        assert!(!waiting.is_finished(), "an active request prevents the timeout");
        drop(activity.begin());
        drop(request.until_sent(Body::from("text")));
        assert_eq!(waiting.await.expect("task does not panic"), 1100);
        assert_eq!(idle_after(activity).await, 90, "the timeout starts with the wait");
    }
}
