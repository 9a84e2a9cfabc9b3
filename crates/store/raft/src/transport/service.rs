//! The gRPC services on the peer port: Raft's own messages, and requests that followers forward to the
//! leader.

use std::future::ready;

use futures::stream::BoxStream;
use futures::{Stream, StreamExt, stream};
use openraft::errors::Fatal;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, VoteRequest};
use openraft::storage::Snapshot;
use tokio::sync::oneshot;
use tonic::{Request, Response, Status, Streaming};

use crate::node::feature_level::{FeatureLevel, LEVEL_HEADER};
use crate::node::membership::MembershipChange;
use crate::node::raft_handle::{QuorumProof, RaftHandle, to_status};
use crate::node::removal::MembershipObservation;
use crate::proto::v1;
use crate::proto::v1::snapshot_chunk::Part;
use crate::transport::heartbeat::answer_heartbeat;
use crate::transport::network::MAX_MESSAGE_BYTES;
use crate::types::{self, MissingField, SnapshotMeta, StoredMembership, TypeConfig, Vote};

/// The gRPC service `xebec.raft.v1.Raft`.
type RaftService = v1::raft_server::RaftServer<RaftRpc>;
/// The gRPC service `xebec.raft.v1.Peer`.
type PeerService = v1::peer_server::PeerServer<PeerRpc>;

type AppendAnswer = Result<AppendResult<TypeConfig>, Fatal<TypeConfig>>;

/// Serves Raft's own messages.
pub(crate) struct RaftRpc(RaftHandle);

/// Serves requests that followers forward.
pub(crate) struct PeerRpc(RaftHandle);

pub(crate) fn raft_service(handle: RaftHandle) -> RaftService {
    let service = v1::raft_server::RaftServer::new(RaftRpc(handle));
    service.max_decoding_message_size(MAX_MESSAGE_BYTES).max_encoding_message_size(MAX_MESSAGE_BYTES)
}

pub(crate) fn peer_service(handle: RaftHandle) -> PeerService {
    let service = v1::peer_server::PeerServer::new(PeerRpc(handle));
    service.max_decoding_message_size(MAX_MESSAGE_BYTES).max_encoding_message_size(MAX_MESSAGE_BYTES)
}

impl RaftHandle {
    /// Accepts only messages of this cluster that are addressed to this master.
    pub(crate) fn admit(&self, envelope: Option<&v1::Envelope>) -> Result<(), Status> {
        let envelope = envelope.ok_or_else(|| Status::invalid_argument("envelope: missing"))?;
        if *envelope.cluster_id != *self.peers.cluster_id {
            tracing::warn!(
                from = envelope.from,
                peer_cluster_id = %envelope.cluster_id,
                "refused a master of another cluster"
            );
            return Err(Status::failed_precondition("this master belongs to another cluster"));
        }
        if envelope.to != self.peers.own_id {
            tracing::warn!(from = envelope.from, to = envelope.to, "refused a message for another master");
            return Err(Status::failed_precondition("this address now belongs to another master"));
        }
        #[cfg(test)]
        crate::tests::cluster::partition::check_reachable(envelope)?;
        Ok(())
    }

    /// Refuses an append that openraft would accept, and must not.
    fn check_append(&self, request: &AppendEntriesRequest<TypeConfig>) -> Result<(), Status> {
        self.health.check_may_follow(request.vote.leader_id.term)?;
        if !is_consecutive(request) {
            return Err(Status::invalid_argument("entries: not consecutive"));
        }
        let mut ids = request.prev_log_id.into_iter().chain(request.entries.iter().map(|entry| entry.log_id));
        // A deposed leader may have such entries, and openraft refuses it.
        if request.vote.leader_id.term >= self.log.status.durable_position.get().term {
            ids.try_for_each(|id| self.check_history(id))?;
        }
        if request.entries.is_empty() { Ok(()) } else { self.check_log_has_room() }
    }

    /// The vote of the leader that hands over to this candidate, if this master follows that leader.
    ///
    /// openraft ends a leader's lease early only for a transfer from that leader, and the message does not name it.
    /// But a successor asks for the term after its leader's, and each term has one leader.
    async fn transferring_leader(&self, candidate: Vote) -> Result<Option<Vote>, Status> {
        let own = self.raft.with_raft_state(|state| *state.vote_ref()).await;
        let own = own.map_err(|error| Status::unavailable(error.to_string()))?;
        let is_next_term = own.leader_id.term.checked_add(1) == Some(candidate.leader_id.term);
        Ok((own.committed && is_next_term).then_some(own))
    }

    /// Makes the leader back off, so that entries do not pile up in this master's memory.
    fn check_log_has_room(&self) -> Result<(), Status> {
        self.log
            .status
            .congestion()
            .map_or(Ok(()), |why| Err(Status::unavailable(format!("this master takes no entries: {why}"))))
    }
}

#[tonic::async_trait]
impl v1::raft_server::Raft for RaftRpc {
    type AppendEntriesStream = BoxStream<'static, Result<v1::AppendEntriesResponse, Status>>;

    async fn append_entries(
        &self,
        request: Request<Streaming<v1::AppendEntriesRequest>>,
    ) -> Result<Response<Self::AppendEntriesStream>, Status> {
        let handle = self.0.clone();
        let (refusal, refused) = oneshot::channel();
        let requests = admitted_requests(handle.clone(), request.into_inner(), refusal);
        let peers = handle.peers.clone();
        let responses = answer_append_stream(handle, requests.boxed()).inspect(move |result| {
            if matches!(result, Ok(Ok(_) | Err(AppendError::Conflict { .. }))) {
                peers.record_leader_contact();
            }
        });
        let responses = responses.map(append_response);
        // The last answer contains the reason for the end of the stream, so that the leader backs
        // off.
        let last = stream::once(refused).filter_map(|refused| ready(refused.ok().map(Err)));
        Ok(Response::new(responses.chain(last).boxed()))
    }

    async fn vote(&self, request: Request<v1::VoteRequest>) -> Result<Response<v1::VoteResponse>, Status> {
        let wire = request.into_inner();
        self.0.admit(wire.envelope.as_ref())?;
        let from = wire.envelope.as_ref().map_or(0, |envelope| envelope.from);
        self.0.check_may_vote(from)?;
        let vote = types::vote_from_wire(wire.vote.as_ref()).map_err(invalid_argument)?;
        let last_log_id = wire.last_log_id.as_ref().map(types::log_id_from_wire);
        let mut request = VoteRequest::new(vote, last_log_id);
        if wire.leadership_transfer {
            request.leadership_transfer_from = self.0.transferring_leader(vote).await?;
        }
        let raft = &self.0.raft;
        let response = if wire.pre_vote { raft.pre_vote(request).await } else { raft.vote(request).await };
        let response = response.map_err(|error| Status::unavailable(error.to_string()))?;
        let asker = MembershipObservation::from_applied(from, &self.0.published.membership.borrow());
        Ok(Response::new(v1::VoteResponse {
            vote: Some(types::vote_to_wire(&response.vote)),
            granted: response.vote_granted,
            last_log_id: response.last_log_id.as_ref().map(types::log_id_to_wire),
            asker: asker.map(|MembershipObservation { membership_index, is_member }| {
                v1::vote_response::Standing { membership_index, member: is_member }
            }),
        }))
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<v1::SnapshotChunk>>,
    ) -> Result<Response<v1::InstallSnapshotResponse>, Status> {
        let mut chunks = request.into_inner();
        let Some(Part::Header(header)) = next_part(&mut chunks).await? else {
            return Err(Status::invalid_argument("snapshot must start with a header"));
        };
        self.0.admit(header.envelope.as_ref())?;
        self.0.health.check_may_follow(header.vote.map_or(0, |vote| vote.term))?;
        self.0.check_log_has_room()?;
        let receiver = &self.0.peers.snapshot_receiver;
        let mut parts = header.first_part;
        while let Some(part) = next_part(&mut chunks).await? {
            let Part::Data(data) = part else {
                return Err(Status::invalid_argument("snapshot has more than one header"));
            };
            receiver.add(&header.snapshot_id, parts, &data)?;
            parts += 1;
            tokio::task::yield_now().await;
            #[cfg(test)]
            crate::tests::cluster::partition::count_snapshot_part(header.envelope.as_ref())?;
        }
        let state = receiver.finish(&header.snapshot_id, parts)?;
        let vote = types::vote_from_wire(header.vote.as_ref()).map_err(invalid_argument)?;
        let membership =
            types::membership_from_wire(header.membership.unwrap_or_default()).map_err(invalid_argument)?;
        let membership_id = header.membership_log_id.as_ref().map(types::log_id_from_wire);
        let meta = SnapshotMeta {
            last_log_id: header.last_log_id.as_ref().map(types::log_id_from_wire),
            last_membership: StoredMembership::new(membership_id, membership),
        };
        let installed = self.0.raft.install_full_snapshot(vote, Snapshot { meta, snapshot: state }).await;
        let response = installed.map_err(|error| Status::unavailable(error.to_string()))?;
        Ok(Response::new(v1::InstallSnapshotResponse { vote: Some(types::vote_to_wire(&response.vote)) }))
    }

    async fn snapshot_progress(
        &self,
        request: Request<v1::SnapshotProgressRequest>,
    ) -> Result<Response<v1::SnapshotProgressResponse>, Status> {
        let wire = request.into_inner();
        self.0.admit(wire.envelope.as_ref())?;
        Ok(Response::new(v1::SnapshotProgressResponse {
            parts: self.0.peers.snapshot_receiver.parts(&wire.snapshot_id),
        }))
    }

    async fn transfer_leader(
        &self,
        request: Request<v1::TransferLeaderRequest>,
    ) -> Result<Response<v1::TransferLeaderResponse>, Status> {
        let wire = request.into_inner();
        self.0.admit(wire.envelope.as_ref())?;
        self.0.check_may_vote(wire.envelope.as_ref().map_or(0, |envelope| envelope.from))?;
        let from = types::vote_from_wire(wire.from_leader.as_ref()).map_err(invalid_argument)?;
        let last = wire.last_log_id.as_ref().map(types::log_id_from_wire);
        let request = TransferLeaderRequest::new(from, wire.to_node_id, last);
        match self.0.raft.handle_transfer_leader(request).await {
            Ok(Ok(())) => Ok(Response::new(v1::TransferLeaderResponse {})),
            Ok(Err(error)) => Err(Status::aborted(error.to_string())),
            Err(error) => Err(Status::unavailable(error.to_string())),
        }
    }
}

#[tonic::async_trait]
impl v1::peer_server::Peer for PeerRpc {
    async fn propose(
        &self,
        request: Request<v1::ProposeRequest>,
    ) -> Result<Response<v1::ProposeResponse>, Status> {
        let wire = request.into_inner();
        self.0.admit(wire.envelope.as_ref())?;
        self.0.answer_proposal(wire.transaction).await.map(Response::new)
    }

    async fn propose_batch(
        &self,
        request: Request<v1::ProposeBatchRequest>,
    ) -> Result<Response<v1::ProposeBatchResponse>, Status> {
        let wire = request.into_inner();
        self.0.admit(wire.envelope.as_ref())?;
        Ok(Response::new(self.0.answer_batch(wire.transactions).await))
    }

    async fn read_index(
        &self,
        request: Request<v1::ReadIndexRequest>,
    ) -> Result<Response<v1::ReadIndexResponse>, Status> {
        self.0.admit(request.get_ref().envelope.as_ref())?;
        let proof = if request.get_ref().only_contact { QuorumProof::Recent } else { QuorumProof::Fresh };
        let index = self.0.read_index_as_leader(proof).await.map_err(to_status)?;
        Ok(Response::new(v1::ReadIndexResponse { index }))
    }

    async fn change_membership(
        &self,
        request: Request<v1::ChangeMembershipRequest>,
    ) -> Result<Response<v1::ChangeMembershipResponse>, Status> {
        let wire = request.into_inner();
        self.0.admit(wire.envelope.as_ref())?;
        let change = wire.change.and_then(MembershipChange::from_wire);
        let change = change.ok_or_else(|| Status::invalid_argument("change: missing"))?;
        self.0.change_membership_as_leader(change).await.map_err(to_status)?;
        Ok(Response::new(v1::ChangeMembershipResponse {}))
    }

    async fn exchange_health(
        &self,
        request: Request<v1::HealthExchange>,
    ) -> Result<Response<v1::HealthExchange>, Status> {
        let message = request.into_inner();
        self.0.admit(message.envelope.as_ref())?;
        let from = message.envelope.as_ref().map_or(0, |envelope| envelope.from);
        let answer = self.0.answer_health(from, message);
        answer.map(Response::new).ok_or_else(|| Status::invalid_argument("report: missing"))
    }

    async fn read_history(
        &self,
        request: Request<v1::ReadHistoryRequest>,
    ) -> Result<Response<v1::ReadHistoryResponse>, Status> {
        let wire = request.into_inner();
        self.0.admit(wire.envelope.as_ref())?;
        Ok(Response::new(self.0.answer_history(wire.first_revision).await?))
    }

    async fn announce(
        &self,
        request: Request<v1::AnnounceRequest>,
    ) -> Result<Response<v1::AnnounceResponse>, Status> {
        let wire = request.into_inner();
        let envelope = wire.envelope.map(|envelope| v1::Envelope { to: self.0.peers.own_id, ..envelope });
        self.0.admit(envelope.as_ref())?;
        if let Some((envelope, member)) = envelope.zip(wire.member) {
            self.0.accept_announcement(envelope.from, &types::member_from_wire(member)).await?;
        }
        let mut response = Response::new(self.0.announcement_answer());
        response.metadata_mut().insert(LEVEL_HEADER, FeatureLevel::SUPPORTED.0.into());
        Ok(response)
    }
}

/// Answers the leader's append requests. Those before the first one with entries are heartbeats.
fn answer_append_stream(
    handle: RaftHandle,
    requests: BoxStream<'static, AppendEntriesRequest<TypeConfig>>,
) -> impl Stream<Item = AppendAnswer> {
    let answer_next = |open: Option<(RaftHandle, BoxStream<'static, AppendEntriesRequest<TypeConfig>>)>| async move {
        let (handle, mut requests) = open?;
        let request = requests.next().await?;
        if !request.entries.is_empty() {
            let rest = handle.raft.stream_append(stream::iter([request]).chain(requests));
            return Some((rest.boxed(), None));
        }
        let answer = answer_heartbeat(&handle.raft, &handle.log, request).await;
        let is_accepted = matches!(answer, Ok(Ok(_)));
        Some((stream::iter([answer]).boxed(), is_accepted.then_some((handle, requests))))
    };
    stream::unfold(Some((handle, requests)), answer_next).flatten()
}

/// Passes on the requests that are addressed to this master. The first other one ends the stream.
fn admitted_requests(
    handle: RaftHandle,
    requests: Streaming<v1::AppendEntriesRequest>,
    refusal: oneshot::Sender<Status>,
) -> impl Stream<Item = AppendEntriesRequest<TypeConfig>> + Send {
    let mut refusal = Some(refusal);
    requests
        .map(move |wire| {
            let request = wire.and_then(|wire| {
                handle.admit(wire.envelope.as_ref())?;
                let request = append_request(wire).map_err(invalid_argument)?;
                handle.check_append(&request).map(|()| request)
            });
            // The peer may be gone already.
            request.map_err(|status| refusal.take().map(|refusal| refusal.send(status))).ok()
        })
        .take_while(|request| ready(request.is_some()))
        .filter_map(ready)
}

fn append_request(wire: v1::AppendEntriesRequest) -> Result<AppendEntriesRequest<TypeConfig>, MissingField> {
    Ok(AppendEntriesRequest {
        vote: types::vote_from_wire(wire.vote.as_ref())?,
        prev_log_id: wire.prev_log_id.as_ref().map(types::log_id_from_wire),
        leader_commit: wire.leader_commit.as_ref().map(types::log_id_from_wire),
        entries: wire.entries.into_iter().map(types::entry_from_wire).collect::<Result<_, _>>()?,
    })
}

/// Whether each entry follows the one before it, in the same term or a later one.
fn is_consecutive(request: &AppendEntriesRequest<TypeConfig>) -> bool {
    let mut previous = request.prev_log_id;
    for entry in &request.entries {
        let next_index = previous.map_or(Some(0), |id| id.index.checked_add(1));
        if Some(entry.log_id.index) != next_index || Some(entry.log_id) < previous {
            return false;
        }
        previous = Some(entry.log_id);
    }
    true
}

fn append_response(result: AppendAnswer) -> Result<v1::AppendEntriesResponse, Status> {
    use v1::append_entries_response::Outcome;
    let result = result.map_err(|error| Status::unavailable(error.to_string()))?;
    let (outcome, log_id, vote) = match result {
        Ok(log_id) => (Outcome::Success, log_id, None),
        // Without the hint, the leader finds the last common entry by a binary search.
        Err(AppendError::Conflict { log_id, hint: _ }) => (Outcome::Conflict, Some(log_id), None),
        Err(AppendError::HigherVote(vote)) => (Outcome::HigherVote, None, Some(vote)),
    };
    Ok(v1::AppendEntriesResponse {
        outcome: outcome.into(),
        log_id: log_id.as_ref().map(types::log_id_to_wire),
        vote: vote.as_ref().map(types::vote_to_wire),
    })
}

async fn next_part(chunks: &mut Streaming<v1::SnapshotChunk>) -> Result<Option<Part>, Status> {
    Ok(chunks.message().await?.and_then(|chunk| chunk.part))
}

fn invalid_argument(error: MissingField) -> Status {
    Status::invalid_argument(error.to_string())
}
