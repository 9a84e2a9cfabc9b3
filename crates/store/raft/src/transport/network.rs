//! Sends Raft messages to peers. Every message names the cluster and the receiver, so that a master
//! which took over an address refuses messages for its predecessor.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use futures::{Stream, StreamExt};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, type_config::alias::SnapshotOf};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};
use xebec_transport::tls::Connector;

use crate::node::removal::{MembershipObservation, RemovalEvidence};
use crate::proto::v1;
use crate::proto::v1::raft_client::RaftClient;
use crate::settings::RaftSettings;
use crate::state::machine::SnapshotState;
use crate::transport::address_book::AddressBook;
use crate::transport::append_deadline::UnansweredAppends;
use crate::transport::channels::{Channel, PeerChannels, TrafficClass};
use crate::transport::heartbeat_stream::HeartbeatStream;
use crate::transport::snapshot_receiver::SnapshotReceiver;
use crate::transport::snapshot_sender::SnapshotTransfers;
use crate::types::{self, Member, TypeConfig, Vote};

type RpcError = RPCError<TypeConfig>;

/// The largest message between masters, in bytes. An entry may contain a transaction with many
/// objects. Batches of entries have their own limit.
pub(crate) const MAX_MESSAGE_BYTES: usize = 64 << 20;

/// This master's identity towards its peers, and its connections to them.
#[derive(Clone)]
pub(crate) struct PeerNetwork {
    pub(crate) cluster_id: Arc<str>,
    pub(crate) own_id: u64,
    settings: RaftSettings,
    pub(crate) channels: PeerChannels,
    pub(crate) addresses: AddressBook,
    pub(crate) snapshots: SnapshotTransfers,
    pub(crate) snapshot_receiver: SnapshotReceiver,
    /// What peers reported about this master's membership.
    pub(crate) removal_evidence: Arc<watch::Sender<RemovalEvidence>>,
    /// The masters that have had the chance to say that this one was set back.
    heard_from: Arc<Mutex<BTreeSet<u64>>>,
    /// The time of the first vote request since the last contact from a leader.
    seeking_votes_since: Arc<Mutex<Option<Instant>>>,
    /// Ends all streams of appends when this master stops. openraft would wait for their last answers, and keep
    /// the log open meanwhile.
    pub(crate) stop: CancellationToken,
}

impl PeerNetwork {
    pub(crate) fn new(cluster_id: &str, own_id: u64, tls: Option<Connector>, settings: RaftSettings) -> Self {
        let removal_evidence = Arc::new(watch::Sender::new(RemovalEvidence::default()));
        let channels = PeerChannels::new(tls);
        Self {
            cluster_id: cluster_id.into(),
            own_id,
            settings,
            channels,
            addresses: AddressBook::default(),
            snapshots: SnapshotTransfers::default(),
            snapshot_receiver: SnapshotReceiver::default(),
            removal_evidence,
            heard_from: Arc::default(),
            seeking_votes_since: Arc::default(),
            stop: CancellationToken::new(),
        }
    }

    /// When this master's unsuccessful vote requests began. openraft itself keeps naming the
    /// last leader during this time.
    pub(crate) fn seeking_votes_since(&self) -> Option<Instant> {
        *self.seeking_votes_since.lock().expect("lock is not poisoned")
    }

    /// Records contact from a leader, or that this master leads.
    pub(crate) fn record_leader_contact(&self) {
        *self.seeking_votes_since.lock().expect("lock is not poisoned") = None;
    }

    /// Records that a master has reported.
    pub(crate) fn record_report(&self, id: u64) {
        self.heard_from.lock().expect("lock is not poisoned").insert(id);
    }

    pub(crate) fn has_heard_from(&self, id: u64) -> bool {
        self.heard_from.lock().expect("lock is not poisoned").contains(&id)
    }

    fn record_vote_request(&self) {
        let mut since = self.seeking_votes_since.lock().expect("lock is not poisoned");
        since.get_or_insert_with(Instant::now);
    }

    /// A channel to a member's current address.
    pub(crate) fn channel(&self, id: u64, member: &Member, traffic: TrafficClass) -> Result<Channel, String> {
        let address = self.addresses.resolve(id, member);
        self.channels.get(&address, traffic).map_err(|error| format!("{address}: {error}"))
    }

    pub(crate) fn envelope(&self, to: u64) -> Option<v1::Envelope> {
        Some(v1::Envelope { cluster_id: self.cluster_id.to_string(), from: self.own_id, to })
    }
}

impl RaftNetworkFactory<TypeConfig> for PeerNetwork {
    type Network = PeerConnection;

    async fn new_client(&mut self, target: u64, member: &Member) -> PeerConnection {
        PeerConnection { peers: self.clone(), target, member: member.clone(), heartbeats: None }
    }
}

/// The connection to one peer.
pub(crate) struct PeerConnection {
    peers: PeerNetwork,
    target: u64,
    member: Member,
    /// The stream on which the last heartbeat was accepted.
    heartbeats: Option<HeartbeatStream>,
}

impl PeerConnection {
    fn client(&self, traffic: TrafficClass) -> Result<RaftClient<Channel>, RpcError> {
        let channel = self.peers.channel(self.target, &self.member, traffic);
        let channel = channel.map_err(|why| RPCError::Unreachable(Unreachable::from_string(why)))?;
        let client = RaftClient::new(channel);
        Ok(client.max_decoding_message_size(MAX_MESSAGE_BYTES).max_encoding_message_size(MAX_MESSAGE_BYTES))
    }

    fn append_message(&self, request: &AppendEntriesRequest<TypeConfig>) -> v1::AppendEntriesRequest {
        append_message(&self.peers, self.target, request)
    }

    async fn send_heartbeat(
        &mut self,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        let message = self.append_message(request);
        let mut stream = match self.heartbeats.take().and_then(|kept| kept.send(message.clone())) {
            Some(kept) => kept,
            None => HeartbeatStream::open(self.client(TrafficClass::Control)?, message)
                .await
                .map_err(rpc_error)?,
        };
        let result = append_result(&stream.receive().await.map_err(rpc_error)?)?;
        // The member ends the stream with any other answer.
        if result.is_ok() {
            self.heartbeats = Some(stream);
        }
        Ok(result)
    }

    async fn request_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        pre_vote: bool,
        option: &RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let message = v1::VoteRequest {
            envelope: self.peers.envelope(self.target),
            vote: Some(types::vote_to_wire(&request.vote)),
            last_log_id: request.last_log_id.as_ref().map(types::log_id_to_wire),
            pre_vote,
            leadership_transfer: request.leadership_transfer_from.is_some(),
        };
        self.peers.record_vote_request();
        if !self.peers.has_heard_from(self.target) {
            return Err(rpc_error(Status::unavailable("the member has not reported yet")));
        }
        let mut client = self.client(TrafficClass::Control)?;
        let response = call_with_timeout(option, client.vote(message)).await?.into_inner();
        if let Some(asker) = response.asker {
            let observation =
                MembershipObservation { membership_index: asker.membership_index, is_member: asker.member };
            self.peers.removal_evidence.send_modify(|removal_evidence| removal_evidence.add(observation));
        }
        Ok(VoteResponse {
            vote: types::vote_from_wire(response.vote.as_ref()).map_err(invalid_response)?,
            vote_granted: response.granted,
            last_log_id: response.last_log_id.as_ref().map(types::log_id_from_wire),
        })
    }
}

impl RaftNetworkV2<TypeConfig> for PeerConnection {
    type SnapshotData = SnapshotState;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        let message = self.append_message(&request);
        let mut client = self.client(TrafficClass::Data)?;
        let exchange = async {
            let mut responses = client.append_entries(futures::stream::iter([message])).await?.into_inner();
            let response = responses.message().await?;
            response.ok_or_else(|| Status::unavailable("the peer ended the stream"))
        };
        append_result(&call_with_timeout(&option, exchange).await?)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        mut input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, RpcError>>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        let peers = self.peers.clone();
        let target = self.target;
        Box::pin(async move {
            // openraft's back-off is part of the input stream. Connect only after the first
            // request, otherwise an unreachable peer is dialed in a tight loop.
            let Some(first) = input.next().await else {
                return Ok(Box::pin(futures::stream::empty()) as BoxStream<'s, _>);
            };
            let stop = peers.stop.clone();
            // A heartbeat is a single request without entries.
            if first.entries.is_empty() && input.size_hint() == (0, Some(0)) {
                let exchange = timeout(peers.settings.append_timeout, self.send_heartbeat(&first));
                let answer = stop.run_until_cancelled(exchange).await.and_then(Result::ok);
                let result =
                    answer.ok_or_else(|| rpc_error(Status::unavailable("a heartbeat got no answer")))??;
                return Ok(Box::pin(futures::stream::iter([Ok(result)])) as BoxStream<'s, _>);
            }
            let unanswered = UnansweredAppends::new(peers.settings.append_timeout);
            let counter = unanswered.clone();
            let requests = futures::stream::iter([first]).chain(input).inspect(move |_| counter.add());
            let messages = requests.map(move |request| append_message(&peers, target, &request));
            let mut client = self.client(TrafficClass::Data)?;
            let opened = stop.run_until_cancelled(unanswered.wait(client.append_entries(messages))).await;
            let opened = opened.unwrap_or_else(|| Err(Status::unavailable("this master is shutting down")));
            let responses = opened.map_err(rpc_error)?.into_inner();
            let responses = unanswered.watch(responses).take_until(stop.cancelled_owned());
            let results = responses.map(|response| append_result(&response.map_err(rpc_error)?));
            Ok(Box::pin(results) as BoxStream<'s, _>)
        })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        self.request_vote(request, false, &option).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        self.request_vote(request, true, &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, SnapshotState>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let membership = &snapshot.meta.last_membership;
        let header = v1::SnapshotHeader {
            envelope: self.peers.envelope(self.target),
            vote: Some(types::vote_to_wire(&vote)),
            snapshot_id: uuid::Uuid::new_v4().to_string(),
            last_log_id: snapshot.meta.last_log_id.as_ref().map(types::log_id_to_wire),
            membership_log_id: membership.log_id().as_ref().map(types::log_id_to_wire),
            membership: Some(types::membership_to_wire(membership.membership())),
            total_bytes: 0,
            first_part: 0,
        };
        let client = self.client(TrafficClass::Data).map_err(streaming_error)?;
        let to = &self.member.name;
        let index = header.last_log_id.map(|id| id.index);
        let bytes = snapshot.snapshot.object_bytes();
        // Attempts repeat for as long as a member is down, so only a success is worth the default level.
        tracing::debug!(to, index, bytes, "sending a snapshot");
        let started = Instant::now();
        let sending = self.peers.snapshots.send(
            client,
            header,
            snapshot.snapshot,
            self.peers.settings.snapshot_part_timeout,
        );
        let response = tokio::select! {
            closed = cancel => return Err(StreamingError::Closed(closed)),
            response = sending => response,
        };
        let response = response.map_err(|status| {
            tracing::debug!(to, index, why = status.message(), "failed to send a snapshot");
            streaming_error(rpc_error(status))
        })?;
        tracing::info!(to, index, bytes, took = ?started.elapsed(), "sent a snapshot");
        let vote = types::vote_from_wire(response.vote.as_ref())
            .map_err(|error| streaming_error(invalid_response(error)))?;
        Ok(SnapshotResponse { vote })
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        let message = v1::TransferLeaderRequest {
            envelope: self.peers.envelope(self.target),
            from_leader: Some(types::vote_to_wire(request.from_leader())),
            to_node_id: *request.to_node_id(),
            last_log_id: request.last_log_id().map(types::log_id_to_wire),
        };
        let mut client = self.client(TrafficClass::Control)?;
        call_with_timeout(&option, client.transfer_leader(message)).await?;
        Ok(Ok(()))
    }
}

fn append_message(
    peers: &PeerNetwork,
    target: u64,
    request: &AppendEntriesRequest<TypeConfig>,
) -> v1::AppendEntriesRequest {
    v1::AppendEntriesRequest {
        envelope: peers.envelope(target),
        vote: Some(types::vote_to_wire(&request.vote)),
        prev_log_id: request.prev_log_id.as_ref().map(types::log_id_to_wire),
        leader_commit: request.leader_commit.as_ref().map(types::log_id_to_wire),
        entries: request.entries.iter().map(types::entry_to_wire).collect(),
    }
}

fn append_result(response: &v1::AppendEntriesResponse) -> Result<AppendResult<TypeConfig>, RpcError> {
    use v1::append_entries_response::Outcome;
    let log_id = response.log_id.as_ref().map(types::log_id_from_wire);
    match response.outcome() {
        Outcome::Success => Ok(Ok(log_id)),
        Outcome::Conflict => {
            let log_id = log_id.ok_or_else(|| invalid_response(types::MissingField("conflicting log id")))?;
            Ok(Err(AppendError::Conflict { log_id, hint: None }))
        }
        Outcome::HigherVote => {
            let vote = types::vote_from_wire(response.vote.as_ref()).map_err(invalid_response)?;
            Ok(Err(AppendError::HigherVote(vote)))
        }
        Outcome::Unspecified => Err(invalid_response(types::MissingField("outcome"))),
    }
}

async fn call_with_timeout<T>(
    option: &RPCOption,
    call: impl Future<Output = Result<T, Status>>,
) -> Result<T, RpcError> {
    match timeout(option.hard_ttl(), call).await {
        Ok(response) => response.map_err(rpc_error),
        Err(_) => Err(RPCError::Network(NetworkError::from_string("request timed out"))),
    }
}

/// openraft backs off from an unreachable peer, and retries other errors at once.
fn rpc_error(status: Status) -> RpcError {
    match status.code() {
        Code::Unavailable | Code::FailedPrecondition | Code::Unauthenticated | Code::PermissionDenied => {
            RPCError::Unreachable(Unreachable::new(&status))
        }
        _ => RPCError::Network(NetworkError::new(&status)),
    }
}

fn invalid_response(error: types::MissingField) -> RpcError {
    RPCError::Network(NetworkError::new(&error))
}

fn streaming_error(error: RpcError) -> StreamingError<TypeConfig> {
    match error {
        RPCError::Unreachable(error) => StreamingError::Unreachable(error),
        RPCError::Network(error) => StreamingError::Network(error),
        RPCError::Timeout(error) => StreamingError::Timeout(error),
        RPCError::RemoteError(_) => StreamingError::Network(NetworkError::from_string("the peer failed")),
    }
}
