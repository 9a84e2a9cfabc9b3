//! Messages between masters outside consensus: followers report to the leader from which nodes they
//! received heartbeats.

use std::collections::BTreeMap;
use std::time::Duration;

use tonic::Status;
use tonic::transport::Channel;
use xebec_rpc::raft::v1;
use xebec_rpc::raft::v1::sessions_client::SessionsClient;

use crate::node::Node;
use crate::node::raft_handle::{ProposeError, from_status};
use crate::transport::channels::Traffic;
use crate::types::Member;

impl Node {
    /// A channel to a member's peer port.
    ///
    /// # Errors
    /// If the member's address is invalid.
    pub fn peer_channel(&self, member: &Member) -> Result<Channel, ProposeError> {
        self.handle.peer_channel(member, Traffic::Data)
    }

    /// The envelope of a message to a peer: the cluster's id, the sender and the receiver.
    #[must_use]
    pub fn envelope(&self, to: u64) -> Option<v1::Envelope> {
        self.handle.peers.envelope(to)
    }

    /// Accepts only messages of this cluster that are addressed to this master.
    ///
    /// # Errors
    /// FAILED_PRECONDITION for every other message.
    pub fn admit(&self, envelope: Option<&v1::Envelope>) -> Result<(), Status> {
        self.handle.admit(envelope)
    }

    /// Reports to the leader how long ago this master heard from its nodes. Does nothing on the
    /// leader.
    ///
    /// # Errors
    /// If the leader cannot be reached.
    pub async fn report_sessions(&self, ages: &BTreeMap<String, Duration>) -> Result<(), ProposeError> {
        let leader = self.handle.leader();
        let Some((id, member)) = leader.filter(|(id, _)| *id != self.handle.peers.me && !ages.is_empty())
        else {
            return Ok(());
        };
        let seen = ages.iter().map(|(node, age)| v1::report_sessions_request::Seen {
            node_name: node.clone(),
            age_ms: u64::try_from(age.as_millis()).unwrap_or(u64::MAX),
        });
        let request = v1::ReportSessionsRequest { envelope: self.envelope(id), nodes: seen.collect() };
        let mut client = SessionsClient::new(self.peer_channel(&member)?);
        let sent = tokio::time::timeout(Duration::from_secs(1), client.report_sessions(request)).await;
        match sent {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(status)) => Err(from_status(&status)),
            Err(_) => Err(ProposeError::NoLeader("the leader did not answer within a second".to_owned())),
        }
    }
}
