//! Batches linearizable reads: all readers that wait for a read index share the next one.

use tokio::sync::{mpsc, oneshot};

use crate::node::raft_handle::{ProposeError, RaftHandle};

/// The number of reads that can wait.
const MAX_WAITING_READS: usize = 4096;

type Waiter = oneshot::Sender<Result<(), ProposeError>>;

/// The handle that readers share.
#[derive(Clone)]
pub(crate) struct ReadBarrier(mpsc::Sender<Waiter>);

impl ReadBarrier {
    /// Returns the handle, and the task behind it. The task ends when the last handle is dropped.
    pub(crate) fn new(handle: RaftHandle) -> (Self, impl Future<Output = ()>) {
        let (queue, waiting) = mpsc::channel(MAX_WAITING_READS);
        (Self(queue), run(handle, waiting))
    }

    pub(crate) async fn wait(&self) -> Result<(), ProposeError> {
        let (waiter, answer) = oneshot::channel();
        let stopped = || ProposeError::Stopped("this master is shutting down".to_owned());
        self.0.send(waiter).await.map_err(|_| stopped())?;
        answer.await.map_err(|_| stopped())?
    }
}

async fn run(handle: RaftHandle, mut waiting: mpsc::Receiver<Waiter>) {
    let mut batch = Vec::new();
    // A read that arrives during a request must wait for the next one. The index of the running
    // request may be older than a write that the reader has already seen.
    while waiting.recv_many(&mut batch, MAX_WAITING_READS).await > 0 {
        let outcome = handle.read_index().await.map(drop);
        for waiter in batch.drain(..) {
            // The reader may have stopped waiting.
            let _ = waiter.send(outcome.clone());
        }
    }
}
