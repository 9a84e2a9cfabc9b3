//! Ends a stream of appends that its receiver does not answer.
//!
//! openraft purges no entry that is on its way to a member. A member whose disk hangs still answers pings, so
//! without a deadline it would make the leader's log grow without end.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::{Stream, StreamExt as _, stream};
use tokio::time::timeout;
use tonic::Status;

/// Counts the requests of one stream that have no answer yet. Clones share the count.
#[derive(Clone)]
pub(super) struct UnansweredAppends {
    count: Arc<AtomicUsize>,
    timeout: Duration,
}

impl UnansweredAppends {
    pub(super) fn new(timeout: Duration) -> Self {
        Self { count: Arc::default(), timeout }
    }

    pub(super) fn add(&self) {
        self.count.fetch_add(1, Ordering::Relaxed);
    }

    /// Fails if `answer` takes too long while a request waits.
    pub(super) async fn wait<T>(&self, answer: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
        let mut answer = std::pin::pin!(answer);
        loop {
            let is_due = self.count.load(Ordering::Relaxed) > 0;
            match timeout(self.timeout, &mut answer).await {
                Ok(answer) => return answer,
                Err(_) if is_due => return Err(Status::unavailable("the member does not answer appends")),
                Err(_) => {}
            }
        }
    }

    /// Passes on the answers, each with the deadline. The first error ends the stream, because a former leader
    /// reads on until the end.
    pub(super) fn watch<T>(
        self,
        answers: impl Stream<Item = Result<T, Status>> + Unpin,
    ) -> impl Stream<Item = Result<T, Status>> {
        stream::unfold(Some((self, answers)), |open| async move {
            let (unanswered, mut answers) = open?;
            let answer = unanswered.wait(async { answers.next().await.transpose() }).await.transpose()?;
            // A refusal answers no request.
            let _ = unanswered
                .count
                .try_update(Ordering::Relaxed, Ordering::Relaxed, |count| count.checked_sub(1));
            let open = answer.is_ok().then_some((unanswered, answers));
            Some((answer, open))
        })
    }
}
