//! Connects a master to a node's agent, through the node's session with this master or with another
//! one. Masters are not on the pod network, so this is their only path to nodes.

use std::sync::{Arc, Weak};

use futures::StreamExt;
use hyper_util::rt::TokioIo;
use tokio::io::DuplexStream;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Response;
use tonic::transport::{Channel, Endpoint, Uri};
use xebec_apiserver::NodeDialer;
use xebec_apiserver::resource_usage::NodeUsage;
use xebec_apiserver::traffic::NodeTraffic;
use xebec_node_rpc::v1::stats_client::StatsClient;
use xebec_node_rpc::v1::{UsageRequest, UsageResponse};
use xebec_raft::proto::v1 as raft;
use xebec_raft::proto::v1::sessions_client::SessionsClient;
use xebec_rpc::v1::TrafficRequest;
use xebec_transport::{MAX_HTTP2_FRAME_BYTES, tunnel};

use crate::agents::node_sessions::bridge_tunnel;
use crate::master::MasterContext;

/// How much of a stream an agent may send ahead. This master holds that much for a client that does not read.
const STREAM_WINDOW_BYTES: u32 = 256 << 10;
/// More than a node's whole day of traffic takes in JSON.
const MAX_TRAFFIC_BYTES: usize = 24 << 20;

/// Connects the API server to nodes. Holds the master weakly, so that it can stop.
pub(crate) struct TunnelDialer(pub(crate) Weak<MasterContext>);

#[tonic::async_trait]
impl NodeDialer for TunnelDialer {
    async fn dial(&self, node: &str) -> Result<Channel, String> {
        let shared = self.0.upgrade().ok_or_else(|| "this master is stopping".to_owned())?;
        let stream = open_tunnel(&shared, node).await?;
        let mut stream = Some(TokioIo::new(stream));
        let connector = tower::service_fn(move |_: Uri| {
            let stream = stream.take().ok_or_else(|| std::io::Error::other("a tunnel cannot reconnect"));
            std::future::ready(stream)
        });
        let endpoint = Endpoint::from_static("http://node")
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .max_frame_size(MAX_HTTP2_FRAME_BYTES);
        endpoint.connect_with_connector(connector).await.map_err(|error| format!("node {node}: {error}"))
    }
}

#[tonic::async_trait]
impl NodeUsage for TunnelDialer {
    async fn usage(&self, node: &str, node_only: bool) -> Result<UsageResponse, String> {
        let answer = StatsClient::new(self.dial(node).await?).usage(UsageRequest { node_only }).await;
        answer.map(Response::into_inner).map_err(|status| format!("node {node}: {}", status.message()))
    }
}

#[tonic::async_trait]
impl NodeTraffic for TunnelDialer {
    async fn traffic(&self, node: &str, request: TrafficRequest) -> Result<String, String> {
        let mut client =
            StatsClient::new(self.dial(node).await?).max_decoding_message_size(MAX_TRAFFIC_BYTES);
        match client.traffic(request).await {
            Ok(response) => Ok(response.into_inner().json),
            Err(status) => Err(format!("node {node}: {}", status.message())),
        }
    }
}

async fn open_tunnel(shared: &Arc<MasterContext>, node: &str) -> Result<DuplexStream, String> {
    let local_error = match shared.sessions.dial(node, shared.liveness.allowance()).await {
        Some(Ok(stream)) => return Ok(stream),
        Some(Err(why)) => Some(why),
        None => None,
    };
    for member in shared.node.members() {
        if member.member.name == shared.config.name {
            continue;
        }
        if let Ok(stream) = dial_through_peer(shared, member.raft_id, &member.member, node).await {
            return Ok(stream);
        }
    }
    // The error of the session here is more specific than a missing session elsewhere.
    Err(local_error
        .unwrap_or_else(|| format!("node {node} has no session with any master: check that its agent runs")))
}

async fn dial_through_peer(
    shared: &Arc<MasterContext>,
    id: u64,
    member: &xebec_raft::Member,
    node: &str,
) -> Result<DuplexStream, String> {
    let channel = shared.node.peer_channel(id, member).map_err(|error| error.to_string())?;
    let (sender, receiver) = tokio::sync::mpsc::channel(2);
    let first = raft::DialFrame {
        envelope: shared.node.envelope(id),
        node_name: node.to_owned(),
        data: bytes::Bytes::new(),
    };
    sender.send(first).await.map_err(|error| error.to_string())?;
    let response = SessionsClient::new(channel).dial_node(ReceiverStream::new(receiver)).await;
    let incoming = response.map_err(|status| status.message().to_owned())?.into_inner();
    let (bridge_end, caller_end) = tokio::io::duplex(tunnel::BUFFER_BYTES);
    let mut outgoing = bridge_tunnel(bridge_end, incoming.map(|frame| frame.map(|frame| frame.data)).boxed());
    tokio::spawn(async move {
        while let Some(data) = outgoing.next().await {
            let frame = raft::DialFrame { envelope: None, node_name: String::new(), data };
            if sender.send(frame).await.is_err() {
                return;
            }
        }
    });
    Ok(caller_end)
}
