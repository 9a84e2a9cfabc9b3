//! Hands proposals to Raft in batches, which share a sync on every master.
//!
//! A batch also gathers while the one before it commits. On a slow disk or network, several are under way.

use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use openraft::raft::{WriteOption, WriteResult};
use tokio::time::timeout;

use crate::node::batch_queue::{BatchQueue, BatchReader, RequestBatch};
use crate::node::raft_handle::{PROPOSE_TIMEOUT, RaftInstance};
use crate::types::{Command, TypeConfig};

/// The longest time for which a batch holds back the next one.
const MAX_GATHERING_TIME: Duration = Duration::from_millis(4);

type ProposalResult = WriteResult<TypeConfig>;

/// A call waits until its command is applied or refused.
pub(crate) type ProposalQueue = BatchQueue<Command, ProposalResult>;

/// Never returns.
pub(super) async fn run(batches: BatchReader<Command, ProposalResult>, raft: RaftInstance) {
    let mut under_way = FuturesUnordered::new();
    loop {
        let proposals = tokio::select! {
            biased;
            Some(_) = under_way.next() => continue,
            proposals = batches.next() => proposals,
        };
        // By then, its proposers have given up.
        under_way.push(timeout(2 * PROPOSE_TIMEOUT, commit(&raft, proposals)));
        let _ = timeout(MAX_GATHERING_TIME, under_way.by_ref().count()).await;
    }
}

async fn commit(raft: &RaftInstance, proposals: RequestBatch<Command, ProposalResult>) -> Option<()> {
    let (commands, proposers): (Vec<_>, Vec<_>) = proposals.into_iter().unzip();
    let mut results = raft.client_write_many(commands, WriteOption::default()).await.ok()?;
    for proposer in proposers {
        // The proposer may have stopped waiting.
        let _ = proposer.send(results.next().await?.ok()?);
    }
    Some(())
}
