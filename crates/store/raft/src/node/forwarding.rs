//! Sends a follower's proposals to the leader. Small ones share a call, which costs more than replicating them.

use bytes::Bytes;
use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use tokio::time::timeout;
use tonic::{Response, Status};
use xebec_state::TransactionReply;

use crate::node::batch_queue::{BatchQueue, BatchReader, RequestBatch};
use crate::node::raft_handle::{
    PROPOSE_TIMEOUT, ProposeError, RaftHandle, TermLeader, from_status, to_status,
};
use crate::proto::v1;
use crate::proto::v1::propose_batch_response::Outcome;
use crate::transport::channels::TrafficClass;
use crate::types::Member;

/// A larger transaction travels alone.
const MAX_BATCHED_BYTES: usize = 32 << 10;
const MAX_BATCH_LENGTH: usize = 128;

type ForwardResult = Result<v1::ProposeResponse, ProposeError>;

#[derive(Clone)]
pub(super) struct ForwardedProposal {
    leader_id: u64,
    leader: Member,
    transaction: Bytes,
}

/// A call waits for the leader's answer.
pub(super) type ForwardingQueue = BatchQueue<ForwardedProposal, ForwardResult>;

impl RaftHandle {
    /// Returns once this master has applied the transaction too.
    pub(super) async fn propose_to_leader(
        &self,
        TermLeader { term, id: leader_id, member: leader }: TermLeader,
        transaction: Bytes,
    ) -> Result<TransactionReply, ProposeError> {
        let response = if transaction.len() <= MAX_BATCHED_BYTES {
            let answer = self.forwarding.call(ForwardedProposal { leader_id, leader, transaction }).await;
            answer
                .ok_or_else(|| ProposeError::Unknown("the forwarded proposal got no answer".to_owned()))??
        } else {
            let request = v1::ProposeRequest { envelope: self.peers.envelope(leader_id), transaction };
            let mut client = self.peer_client(leader_id, &leader, TrafficClass::Data)?;
            wait_for_answer(&leader, client.propose(request)).await?
        };
        // The transaction is committed, even if this master lags.
        let local = self.wait_applied(term, response.applied_index).await;
        local.map_err(|error| ProposeError::Unknown(error.to_string()))?;
        TransactionReply::decode(response.reply).map_err(|error| ProposeError::Unknown(error.to_string()))
    }

    /// Never returns.
    pub(super) async fn forward_batches(self, batches: BatchReader<ForwardedProposal, ForwardResult>) {
        let mut under_way = FuturesUnordered::new();
        loop {
            let mut rest = tokio::select! {
                biased;
                Some(()) = under_way.next() => continue,
                proposals = batches.next() => proposals,
            };
            while let Some(ForwardedProposal { leader_id, leader, .. }) =
                rest.first().map(|(first, _)| first.clone())
            {
                let batch = rest.extract_if(.., |(it, _)| it.leader_id == leader_id).take(MAX_BATCH_LENGTH);
                under_way.push(self.forward_batch(leader_id, leader, batch.collect()));
            }
        }
    }

    async fn forward_batch(
        &self,
        id: u64,
        leader: Member,
        batch: RequestBatch<ForwardedProposal, ForwardResult>,
    ) {
        let transactions = batch.iter().map(|(proposal, _)| proposal.transaction.clone()).collect();
        let request = v1::ProposeBatchRequest { envelope: self.peers.envelope(id), transactions };
        let call = async {
            let mut client = self.peer_client(id, &leader, TrafficClass::Data)?;
            wait_for_answer(&leader, client.propose_batch(request)).await
        };
        let results = match call.await {
            Ok(response) => response.outcomes.into_iter().map(from_outcome).collect(),
            Err(error) => vec![Err(error); batch.len()],
        };
        for ((_, proposer), result) in batch.into_iter().zip(results) {
            // The proposer may have stopped waiting.
            let _ = proposer.send(result);
        }
    }

    /// The leader's side of a single proposal.
    pub(crate) async fn answer_proposal(&self, transaction: Bytes) -> Result<v1::ProposeResponse, Status> {
        let (reply, applied_index) =
            self.propose_as_leader(transaction).await.map_err(|error| to_status(error.into()))?;
        // A follower of release 0.4.0 sends batches only to a leader that says so.
        Ok(v1::ProposeResponse { reply: reply.encode(), applied_index, takes_batches: true })
    }

    /// The leader's side of a batch. Each transaction has its own outcome.
    pub(crate) async fn answer_batch(&self, transactions: Vec<Bytes>) -> v1::ProposeBatchResponse {
        let answers = join_all(transactions.into_iter().map(|it| self.answer_proposal(it))).await;
        v1::ProposeBatchResponse { outcomes: answers.into_iter().map(to_outcome).collect() }
    }
}

async fn wait_for_answer<T>(
    leader: &Member,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, ProposeError> {
    match timeout(2 * PROPOSE_TIMEOUT, call).await {
        Ok(answer) => answer.map(Response::into_inner).map_err(|status| from_status(&status)),
        Err(_) => Err(ProposeError::Unknown(format!("{} did not answer", leader.name))),
    }
}

fn to_outcome(answer: Result<v1::ProposeResponse, Status>) -> Outcome {
    match answer {
        Ok(response) => Outcome { applied: Some(response), ..Outcome::default() },
        Err(status) => {
            Outcome { applied: None, code: status.code().into(), message: status.message().to_owned() }
        }
    }
}

fn from_outcome(Outcome { applied, code, message }: Outcome) -> ForwardResult {
    applied.ok_or_else(|| from_status(&Status::new(code.into(), message)))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn an_outcome_tells_whether_a_retry_is_safe() {
        let sent = |error| from_outcome(to_outcome(Err(to_status(error))));
        assert_matches!(sent(ProposeError::NotLeading), Err(ProposeError::NoLeader(_)));
        assert_matches!(sent(ProposeError::Unknown("late".into())), Err(ProposeError::Unknown(_)));
        assert_matches!(from_outcome(Outcome::default()), Err(ProposeError::Unknown(_)));
    }
}
