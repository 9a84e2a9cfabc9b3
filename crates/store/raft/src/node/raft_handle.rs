//! Proposals and linearizable reads, on the leader or forwarded to it. [`RaftNode`](crate::RaftNode), the read
//! barrier and the gRPC services share one handle.
//!
//! An error tells whether a retry is safe: [`ProposeError::NoLeader`] means that nothing was written.
//! After [`ProposeError::Unknown`] the proposal may still commit, so it must not be repeated blindly.

use std::error::Error;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use openraft::raft::WriteResponse;
use openraft::{Instant as _, Raft, ReadPolicy, ServerState};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tonic::{Code, Status};
use xebec_state::TransactionReply;

use crate::health::monitor::HealthMonitor;
use crate::history::store::HistoryStore;
use crate::log::store::LogObserver;
use crate::node::forwarding::ForwardingQueue;
use crate::node::leadership::{Leadership, has_lost_quorum};
use crate::node::proposal_queue::ProposalQueue;
use crate::proto::v1;
use crate::proto::v1::peer_client::PeerClient;
use crate::settings::RaftSettings;
use crate::state::machine::{PublishedState, StateMachine};
use crate::state::store::StateObserver;
use crate::transport::channels::{Channel, TrafficClass};
use crate::transport::network::{MAX_MESSAGE_BYTES, PeerNetwork};
use crate::types::{Command, Member, TypeConfig};

/// How long a proposal or a read waits for a leader with a quorum.
pub(crate) const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay between two attempts, unless the leader changes earlier.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// The timeout of one read attempt. A frozen leader answers nothing.
const READ_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);
/// How old the answers to heartbeats may be for [`QuorumProof::Recent`]: two of the usual intervals.
const RECENT_QUORUM: Duration = Duration::from_millis(200);
/// The largest encoded transaction, in bytes. It is well below the largest message, because a
/// leader must be able to send every entry of its log.
pub const MAX_TRANSACTION_BYTES: usize = 16 << 20;

pub(crate) type RaftInstance = Raft<TypeConfig, StateMachine>;

/// The error of a proposal or a read.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ProposeError {
    /// Nothing was written.
    #[error("no leader can be reached: {0}")]
    NoLeader(String),
    /// The proposal may or may not commit. To find out, wait for a barrier and read.
    #[error("the outcome is unknown: {0}")]
    Unknown(String),
    /// This master is not the leader, and the proposal must not be forwarded.
    #[error("this master is no longer the leader")]
    NotLeading,
    /// The request is invalid.
    #[error("{0}")]
    Refused(String),
    /// The store has no room for the transaction. Nothing was written.
    #[error("{0}")]
    Full(String),
    /// This master has left the cluster or has stopped. Nothing was written.
    #[error("{0}")]
    Stopped(String),
}

/// How a leader shows that a majority follows it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum QuorumProof {
    /// With a new round of heartbeats. Only that makes a read linearizable.
    Fresh,
    /// With its regular heartbeats, if they were just answered.
    Recent,
}

/// A term and its leader, read together.
#[derive(PartialEq, Eq)]
pub(crate) struct TermLeader {
    pub(crate) term: u64,
    pub(crate) id: u64,
    pub(crate) member: Member,
}

/// Why this master could not commit a proposal itself.
pub(crate) enum LocalProposeError {
    ForwardTo(TermLeader),
    NoLeader,
    Failed(ProposeError),
}

impl From<LocalProposeError> for ProposeError {
    fn from(error: LocalProposeError) -> Self {
        match error {
            LocalProposeError::Failed(error) => error,
            LocalProposeError::ForwardTo(..) | LocalProposeError::NoLeader => {
                Self::NoLeader("the leader has changed".to_owned())
            }
        }
    }
}

/// Access to the local Raft member. Clones share it.
#[derive(Clone)]
pub(crate) struct RaftHandle {
    pub(crate) raft: RaftInstance,
    pub(crate) settings: RaftSettings,
    pub(super) proposals: Arc<ProposalQueue>,
    pub(super) forwarding: Arc<ForwardingQueue>,
    pub(crate) peers: PeerNetwork,
    /// The name and addresses that this master runs with.
    pub(crate) own_member: Arc<Member>,
    pub(crate) log: LogObserver,
    pub(crate) state_writer: StateObserver,
    pub(crate) history: Arc<HistoryStore>,
    pub(crate) published: Arc<PublishedState>,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) health: Arc<HealthMonitor>,
    /// Why this master stopped Raft by itself.
    pub(crate) stop_reason: Arc<OnceLock<String>>,
    /// Held during a membership change, because Raft refuses two at a time.
    pub(crate) membership_lock: Arc<tokio::sync::Mutex<()>>,
}

xebec_transport::impl_send_and_sync!(RaftHandle {
    raft,
    settings,
    proposals,
    forwarding,
    peers,
    own_member,
    log,
    state_writer,
    history,
    published,
    leadership,
    health,
    stop_reason,
    membership_lock
});

impl RaftHandle {
    /// Proposes locally or to the leader. Retries as long as nothing was written.
    pub(crate) async fn propose(&self, bytes: Bytes) -> Result<TransactionReply, ProposeError> {
        let deadline = Instant::now() + PROPOSE_TIMEOUT;
        loop {
            let outcome = match self.propose_as_leader(bytes.clone()).await {
                Err(LocalProposeError::ForwardTo(leader)) => {
                    self.propose_to_leader(leader, bytes.clone()).await
                }
                local => local.map(|(reply, _)| reply).map_err(ProposeError::from),
            };
            match outcome {
                Err(ProposeError::NoLeader(_)) if self.may_retry_until(deadline) => {
                    self.wait_for_leader_change().await
                }
                Err(ProposeError::NoLeader(_)) if self.has_no_majority() => return Err(no_majority_error()),
                outcome => return outcome,
            }
        }
    }

    /// Proposes on this master. Fails if it is not the leader.
    pub(crate) async fn propose_with_fence(&self, bytes: Bytes) -> Result<TransactionReply, ProposeError> {
        self.propose_as_leader(bytes).await.map(|(reply, _)| reply).map_err(|error| match error {
            LocalProposeError::ForwardTo(..) | LocalProposeError::NoLeader => ProposeError::NotLeading,
            LocalProposeError::Failed(error) => error,
        })
    }

    /// Proposes on this master. Returns the reply and the index at which the entry was applied.
    pub(crate) async fn propose_as_leader(
        &self,
        bytes: Bytes,
    ) -> Result<(TransactionReply, u64), LocalProposeError> {
        let failed = |error| Err(LocalProposeError::Failed(error));
        if bytes.len() > MAX_TRANSACTION_BYTES {
            let why =
                format!("transaction of {} bytes exceeds the limit of {MAX_TRANSACTION_BYTES}", bytes.len());
            return failed(ProposeError::Refused(why));
        }
        if let Some(error) = self.stopped_error() {
            return failed(error);
        }
        if has_lost_quorum(&self.raft.metrics().borrow_watched()) {
            return failed(no_majority_error());
        }
        if let Some(why) = self.log.status.congestion()
            && self.leadership.borrow().leading.is_some()
        {
            return failed(ProposeError::NoLeader(format!(
                "{} takes no writes: {why}",
                self.own_member.name
            )));
        }
        if let Some(leader) = self.remote_leader() {
            return Err(LocalProposeError::ForwardTo(leader));
        }
        let outcome = timeout(PROPOSE_TIMEOUT, self.proposals.call(Command(bytes))).await;
        match outcome {
            Err(_) => failed(ProposeError::Unknown(format!("not committed within {PROPOSE_TIMEOUT:?}"))),
            Ok(Some(Ok(WriteResponse { log_id, response: Some(reply) }))) => Ok((reply.0, log_id.index)),
            Ok(Some(Ok(_))) => failed(ProposeError::Unknown("the reply is missing".to_owned())),
            Ok(Some(Err(ClientWriteError::ForwardToLeader(_)))) => {
                Err(self.remote_leader().map_or(LocalProposeError::NoLeader, LocalProposeError::ForwardTo))
            }
            Ok(Some(Err(error))) => failed(ProposeError::Unknown(error.to_string())),
            // The entry may be in the log already, and other masters may still commit it.
            Ok(None) => failed(ProposeError::Unknown("this master stopped during the proposal".to_owned())),
        }
    }

    /// Asks the leader for a read index, then waits until this master has applied it. Returns the index.
    pub(crate) async fn read_index(&self, proof: QuorumProof) -> Result<u64, ProposeError> {
        let deadline = Instant::now() + PROPOSE_TIMEOUT;
        loop {
            let term = self.raft.metrics().borrow_watched().current_term;
            let index = match self.remote_leader() {
                Some(leader) => self.read_index_from_leader(leader.id, &leader.member, proof).await,
                None => self.read_index_as_leader(proof).await,
            };
            match index {
                Ok(index) => {
                    return match self.wait_applied(term, index).await {
                        // A read leaves no outcome in doubt.
                        Err(ProposeError::Unknown(why)) => Err(ProposeError::NoLeader(why)),
                        applied => applied.map(|()| index),
                    };
                }
                // A read has no side effects, so every error can be retried.
                Err(ProposeError::Stopped(why)) => return Err(ProposeError::Stopped(why)),
                Err(_) if self.may_retry_until(deadline) => self.wait_for_leader_change().await,
                Err(_) if self.has_no_majority() => return Err(no_majority_error()),
                Err(error) => return Err(error),
            }
        }
    }

    async fn read_index_from_leader(
        &self,
        id: u64,
        leader: &Member,
        proof: QuorumProof,
    ) -> Result<u64, ProposeError> {
        let request = v1::ReadIndexRequest {
            envelope: self.peers.envelope(id),
            only_contact: proof == QuorumProof::Recent,
        };
        let mut client = self.peer_client(id, leader, TrafficClass::Control)?;
        let response = timeout(READ_ATTEMPT_TIMEOUT, client.read_index(request)).await;
        let response =
            response.map_err(|_| ProposeError::NoLeader(format!("{} did not answer", leader.name)))?;
        let response = response.map_err(|status| ProposeError::NoLeader(status.message().to_owned()))?;
        Ok(response.into_inner().index)
    }

    /// The read index. Only the leader can give it.
    pub(crate) async fn read_index_as_leader(&self, proof: QuorumProof) -> Result<u64, ProposeError> {
        if has_lost_quorum(&self.raft.metrics().borrow_watched()) {
            return Err(no_majority_error());
        }
        if proof == QuorumProof::Recent
            && let Some(index) = self.commit_index_with_recent_quorum()
        {
            return Ok(index);
        }
        match timeout(READ_ATTEMPT_TIMEOUT, self.raft.get_read_log_id(ReadPolicy::ReadIndex)).await {
            Ok(Ok((id, _))) => Ok(id.index()),
            Ok(Err(RaftError::Fatal(error))) => Err(ProposeError::Stopped(error.to_string())),
            Ok(Err(RaftError::APIError(error))) => Err(ProposeError::NoLeader(error.to_string())),
            Err(_) => Err(ProposeError::NoLeader("no quorum answered".to_owned())),
        }
    }

    fn commit_index_with_recent_quorum(&self) -> Option<u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let is_leader = metrics.state == ServerState::Leader && metrics.running_state.is_ok();
        let is_recent = metrics.last_quorum_acked.as_ref()?.elapsed() < RECENT_QUORUM;
        (is_leader && is_recent).then_some(metrics.local_committed?.index)
    }

    /// Whether this master leads and has no other member, not even a learner. Nobody else can have acknowledged a
    /// write then, and its own state has each one before the answer.
    pub(crate) fn leads_alone(&self) -> bool {
        let is_leading = self.leadership.borrow().leading.is_some() && self.stopped_error().is_none();
        is_leading && self.published.membership.borrow().nodes().map(|(id, _)| *id).eq([self.peers.own_id])
    }

    /// The current leader, as far as this master knows.
    fn leader(&self) -> Option<TermLeader> {
        self.leader_if(|_| true)
    }

    /// The leader, unless it is this master.
    pub(crate) fn remote_leader(&self) -> Option<TermLeader> {
        self.leader_if(|id| *id != self.peers.own_id)
    }

    fn leader_if(&self, is_wanted: impl FnOnce(&u64) -> bool) -> Option<TermLeader> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let id = metrics.current_leader.filter(is_wanted)?;
        let member = metrics.membership_config.membership().get_node(&id)?.clone();
        Some(TermLeader { term: metrics.current_term, id, member })
    }

    /// The error to return once Raft has stopped on this master.
    fn stopped_error(&self) -> Option<ProposeError> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let fatal = metrics.running_state.as_ref().err()?;
        Some(ProposeError::Stopped(fatal.to_string()))
    }

    /// Whether a leader may still appear before the deadline. Otherwise the caller gets the error
    /// at once.
    fn may_retry_until(&self, deadline: Instant) -> bool {
        Instant::now() < deadline && !self.has_no_majority()
    }

    fn has_no_majority(&self) -> bool {
        self.leadership.borrow().has_no_majority()
    }

    /// Waits until the leader may have changed.
    async fn wait_for_leader_change(&self) {
        let mut metrics = self.raft.metrics();
        let known = self.leader();
        let changed = async { while self.leader() == known && metrics.changed().await.is_ok() {} };
        // Retry after the timeout as well: the known leader may have been reachable all the time.
        let _ = timeout(RETRY_INTERVAL, changed).await;
    }

    /// Waits for an entry of a leader of at least this term. An index alone would also match on a master whose
    /// applied entries a majority has lost.
    pub(super) async fn wait_applied(&self, term: u64, index: u64) -> Result<(), ProposeError> {
        let mut applied = self.published.applied.subscribe();
        let caught_up = applied
            .wait_for(|last| last.is_some_and(|last| last.index >= index && last.leader_id.term >= term));
        match timeout(PROPOSE_TIMEOUT, caught_up).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(ProposeError::Stopped("this master is shutting down".to_owned())),
            Err(_) => {
                Err(ProposeError::Unknown(format!("this master did not catch up within {PROPOSE_TIMEOUT:?}")))
            }
        }
    }

    pub(crate) fn peer_client(
        &self,
        id: u64,
        member: &Member,
        traffic: TrafficClass,
    ) -> Result<PeerClient<Channel>, ProposeError> {
        let client =
            PeerClient::new(self.peers.channel(id, member, traffic).map_err(ProposeError::NoLeader)?);
        Ok(client.max_decoding_message_size(MAX_MESSAGE_BYTES).max_encoding_message_size(MAX_MESSAGE_BYTES))
    }
}

pub(crate) fn no_majority_error() -> ProposeError {
    ProposeError::NoLeader("no majority of the masters answers".to_owned())
}

/// Converts a peer's gRPC status. Only a failed connection attempt and FAILED_PRECONDITION prove
/// that nothing was written.
pub(crate) fn from_status(status: &Status) -> ProposeError {
    let message = status.message().to_owned();
    match status.code() {
        _ if is_connect_error(status) => ProposeError::NoLeader(message),
        Code::FailedPrecondition => ProposeError::NoLeader(message),
        Code::InvalidArgument => ProposeError::Refused(message),
        _ => ProposeError::Unknown(message),
    }
}

/// Converts an error for a peer. FAILED_PRECONDITION means that nothing was written. Every code
/// except this one and INVALID_ARGUMENT leaves the outcome open.
pub(crate) fn to_status(error: ProposeError) -> Status {
    match error {
        ProposeError::NoLeader(why) => Status::failed_precondition(why),
        ProposeError::NotLeading => Status::failed_precondition("the leader has changed"),
        ProposeError::Refused(why) | ProposeError::Full(why) => Status::invalid_argument(why),
        ProposeError::Unknown(why) => Status::unknown(why),
        ProposeError::Stopped(why) => Status::unavailable(why),
    }
}

fn is_connect_error(status: &Status) -> bool {
    let mut cause = status.source();
    while let Some(error) = cause {
        if error.is::<tonic::ConnectError>() {
            return true;
        }
        cause = error.source();
    }
    false
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use xebec_tests::closed_port::ClosedPort;

    use super::*;

    #[test]
    fn propose_errors_survive_the_wire() {
        let errors = [
            ProposeError::NoLeader("a".to_owned()),
            ProposeError::NotLeading,
            ProposeError::Refused("b".to_owned()),
            ProposeError::Unknown("c".to_owned()),
            ProposeError::Stopped("d".to_owned()),
        ];
        let messages: Vec<String> =
            errors.into_iter().map(|error| from_status(&to_status(error)).to_string()).collect();
        expect_test::expect![[r#"
            [
                "no leader can be reached: a",
                "no leader can be reached: the leader has changed",
                "b",
                "the outcome is unknown: c",
                "the outcome is unknown: d",
            ]
        "#]]
        .assert_debug_eq(&messages);
    }

    #[tokio::test]
    async fn refused_connection_is_retryable() {
        let closed = ClosedPort::bind();
        let address = closed.address();
        let peers = PeerNetwork::new("test", 1, None, RaftSettings::SHIPPED);
        let member = Member { peer_address: address.to_string(), ..Member::default() };
        let mut client =
            PeerClient::new(peers.channel(2, &member, TrafficClass::Control).expect("an address"));
        let status = client.propose(v1::ProposeRequest::default()).await.expect_err("nobody listens");
        assert_matches!(from_status(&status), ProposeError::NoLeader(_), "{status:?}");
    }
}
