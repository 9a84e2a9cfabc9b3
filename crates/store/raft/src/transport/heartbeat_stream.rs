//! Sends the heartbeats for one member over a stream that stays open.
//!
//! Heartbeats are most of what an idle cluster does, and each linearizable read needs a round of them. A call for each
//! would cost headers, trailers and a task on both sides.

use futures::channel::mpsc;
use tonic::{Status, Streaming};

use crate::proto::v1;
use crate::proto::v1::raft_client::RaftClient;
use crate::transport::channels::Channel;

/// A call of `AppendEntries` with at most one unanswered heartbeat.
pub(super) struct HeartbeatStream {
    requests: mpsc::UnboundedSender<v1::AppendEntriesRequest>,
    responses: Streaming<v1::AppendEntriesResponse>,
}

impl HeartbeatStream {
    /// Sends the first heartbeat.
    pub(super) async fn open(
        mut client: RaftClient<Channel>,
        heartbeat: v1::AppendEntriesRequest,
    ) -> Result<Self, Status> {
        let (requests, outgoing) = mpsc::unbounded();
        requests.unbounded_send(heartbeat).expect("the receiver exists");
        let responses = client.append_entries(outgoing).await?.into_inner();
        Ok(Self { requests, responses })
    }

    /// Returns `None` if the stream has ended since the last answer.
    pub(super) fn send(self, heartbeat: v1::AppendEntriesRequest) -> Option<Self> {
        self.requests.unbounded_send(heartbeat).ok()?;
        Some(self)
    }

    pub(super) async fn receive(&mut self) -> Result<v1::AppendEntriesResponse, Status> {
        self.responses.message().await?.ok_or_else(|| Status::unavailable("the peer ended the stream"))
    }
}
