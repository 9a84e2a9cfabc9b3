//! Batches proposals, because a batch costs every master a sync, messages and wake-ups, whatever its size.
//!
//! A batch gathers while its proposers' threads have other work, and while the batch before it commits. So a proposal
//! after a quiet time does not wait. On a slow disk or network, several batches are under way.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use openraft::raft::WriteResult;
use tokio::sync::{Notify, oneshot};
use tokio::time::timeout;

use crate::node::raft_handle::{PROPOSE_TIMEOUT, RaftInstance};
use crate::types::{Command, TypeConfig};

/// The longest time for which a batch holds back the next one.
const MAX_GATHERING_TIME: Duration = Duration::from_millis(4);

type QueuedProposal = (Command, oneshot::Sender<WriteResult<TypeConfig>>);

/// The proposals that Raft has not got yet. The flow control of their proposers bounds them.
#[derive(Default)]
pub(crate) struct ProposalQueue {
    batch: Mutex<GatheringBatch>,
    due: Notify,
}

#[derive(Default)]
struct GatheringBatch {
    number: u64,
    proposals: Vec<QueuedProposal>,
}

/// Dropping it makes the batch with this number due, unless Raft has it already.
struct BatchRelease<'a>(&'a ProposalQueue, u64);

impl ProposalQueue {
    /// Waits until the command is applied or refused. `None` if Raft has stopped, and the outcome is unknown.
    pub(crate) async fn propose(&self, command: Command) -> Option<WriteResult<TypeConfig>> {
        let (proposer, answer) = oneshot::channel();
        let release = self.add((command, proposer));
        tokio::task::yield_now().await;
        drop(release);
        answer.await.ok()
    }

    fn add(&self, proposal: QueuedProposal) -> BatchRelease<'_> {
        let mut batch = self.lock();
        batch.proposals.push(proposal);
        BatchRelease(self, batch.number)
    }

    /// Hands the batches to Raft. Never returns.
    pub(crate) async fn run(self: Arc<Self>, raft: RaftInstance) {
        let mut under_way = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                Some(_) = under_way.next() => continue,
                () = self.due.notified() => {}
            }
            let Some(proposals) = self.take_batch() else { continue };
            // By then, its proposers have given up.
            under_way.push(timeout(2 * PROPOSE_TIMEOUT, commit(&raft, proposals)));
            let _ = timeout(MAX_GATHERING_TIME, under_way.by_ref().count()).await;
        }
    }

    fn take_batch(&self) -> Option<Vec<QueuedProposal>> {
        let mut batch = self.lock();
        batch.number += 1;
        Some(std::mem::take(&mut batch.proposals)).filter(|proposals| !proposals.is_empty())
    }

    fn lock(&self) -> MutexGuard<'_, GatheringBatch> {
        self.batch.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for BatchRelease<'_> {
    fn drop(&mut self) {
        if self.0.lock().number == self.1 {
            self.0.due.notify_one();
        }
    }
}

async fn commit(raft: &RaftInstance, proposals: Vec<QueuedProposal>) -> Option<()> {
    let (commands, proposers): (Vec<_>, Vec<_>) = proposals.into_iter().unzip();
    let mut results = raft.client_write_many(commands).await.ok()?;
    for proposer in proposers {
        // The proposer may have stopped waiting.
        let _ = proposer.send(results.next().await?.ok()?);
    }
    Some(())
}
