//! Batches linearizable reads: all readers that wait for a read index share the next one.

use std::sync::Arc;

use crate::node::batch_queue::{BatchQueue, BatchReader};
use crate::node::raft_handle::{ProposeError, QuorumProof, RaftHandle};

/// The handle that readers share.
pub(crate) struct ReadBarrier(Arc<BatchQueue<(), Result<(), ProposeError>>>);

impl ReadBarrier {
    /// Returns the handle, and the task behind it, which never ends by itself.
    pub(crate) fn new(handle: RaftHandle) -> (Self, impl Future<Output = ()>) {
        let (queue, batches) = BatchQueue::new();
        (Self(queue), run(handle, batches))
    }

    pub(crate) async fn wait(&self) -> Result<(), ProposeError> {
        self.0
            .call(())
            .await
            .ok_or_else(|| ProposeError::Stopped("this master is shutting down".to_owned()))?
    }
}

async fn run(handle: RaftHandle, batches: BatchReader<(), Result<(), ProposeError>>) {
    // A read that arrives during a request must wait for the next one. The index of the running
    // request may be older than a write that the reader has already seen.
    loop {
        let batch = batches.next().await;
        let outcome = handle.read_index(QuorumProof::Fresh).await.map(drop);
        for ((), waiter) in batch {
            // The reader may have stopped waiting.
            let _ = waiter.send(outcome.clone());
        }
    }
}
