//! Gathers requests for Raft, because a batch costs every master messages and wake-ups, whatever its size.
//!
//! A batch gathers while its callers' threads have other work, and until its reader asks for it. So a request
//! after a quiet time does not wait.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, oneshot};

/// Requests of type `Q`, each with the caller that waits for an answer of type `A`.
pub(super) type RequestBatch<Q, A> = Vec<(Q, oneshot::Sender<A>)>;

/// The requests that the reader has not taken yet. The flow control of their callers bounds them.
pub(crate) struct BatchQueue<Q, A> {
    batch: Mutex<GatheringBatch<Q, A>>,
    due: Notify,
}

struct GatheringBatch<Q, A> {
    number: u64,
    /// `None` once the reader is gone.
    requests: Option<RequestBatch<Q, A>>,
}

/// Dropping it ends the wait of all present and later callers.
pub(super) struct BatchReader<Q, A>(Arc<BatchQueue<Q, A>>);

/// Dropping it makes the batch with this number due, unless the reader has it already.
struct BatchRelease<'a, Q, A> {
    queue: &'a BatchQueue<Q, A>,
    number: u64,
}

impl<Q, A> BatchQueue<Q, A> {
    pub(super) fn new() -> (Arc<Self>, BatchReader<Q, A>) {
        let batch = Mutex::new(GatheringBatch { number: 0, requests: Some(Vec::new()) });
        let queue = Arc::new(Self { batch, due: Notify::new() });
        (queue.clone(), BatchReader(queue))
    }

    /// Waits for the answer. `None` if the reader has stopped, before or after it took the request.
    pub(super) async fn call(&self, request: Q) -> Option<A> {
        let (caller, answer) = oneshot::channel();
        let release = self.add(request, caller)?;
        tokio::task::yield_now().await;
        drop(release);
        answer.await.ok()
    }

    fn add(&self, request: Q, caller: oneshot::Sender<A>) -> Option<BatchRelease<'_, Q, A>> {
        let mut batch = self.lock();
        batch.requests.as_mut()?.push((request, caller));
        Some(BatchRelease { queue: self, number: batch.number })
    }

    fn lock(&self) -> MutexGuard<'_, GatheringBatch<Q, A>> {
        self.batch.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<Q, A> BatchReader<Q, A> {
    /// Waits for a batch that is due. Canceling this loses nothing.
    pub(super) async fn next(&self) -> RequestBatch<Q, A> {
        loop {
            self.0.due.notified().await;
            let mut batch = self.0.lock();
            batch.number += 1;
            if let Some(requests) = batch.requests.as_mut().filter(|requests| !requests.is_empty()) {
                return std::mem::take(requests);
            }
        }
    }
}

impl<Q, A> Drop for BatchReader<Q, A> {
    fn drop(&mut self) {
        self.0.lock().requests = None;
    }
}

impl<Q, A> Drop for BatchRelease<'_, Q, A> {
    fn drop(&mut self) {
        if self.queue.lock().number == self.number {
            self.queue.due.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn concurrent_calls_share_a_batch() {
        let (queue, reader) = BatchQueue::new();
        let answer_once = async move {
            for (number, caller) in reader.next().await {
                caller.send(number * 10).expect("it waits");
            }
        };
        assert_eq!(tokio::join!(queue.call(1), answer_once, queue.call(2)), (Some(10), (), Some(20)));
    }

    #[tokio::test]
    async fn nobody_waits_for_a_reader_that_is_gone() {
        let (queue, reader) = BatchQueue::<(), ()>::new();
        assert_eq!(tokio::join!(queue.call(()), async { drop(reader) }).0, None);
        assert_eq!(queue.call(()).await, None);
    }
}
