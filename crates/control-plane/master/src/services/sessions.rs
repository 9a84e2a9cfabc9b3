//! `xebec.raft.v1.Sessions`: exchanges node heartbeats between masters, and forwards tunnels to nodes.

use std::time::Duration;

use futures::StreamExt;
use futures::stream::BoxStream;
use tonic::{Request, Response, Status, Streaming};
use xebec_raft::proto::v1;

use crate::agents::node_sessions::bridge_tunnel;
use crate::ports::ready_gate::ReadyGate;

/// Implements the `Sessions` service, on the peer port.
pub(crate) struct SessionsService(pub ReadyGate);

#[tonic::async_trait]
impl v1::sessions_server::Sessions for SessionsService {
    type DialNodeStream = BoxStream<'static, Result<v1::DialFrame, Status>>;

    async fn report_sessions(
        &self,
        request: Request<v1::ReportSessionsRequest>,
    ) -> Result<Response<v1::ReportSessionsResponse>, Status> {
        let shared = self.0.shared()?;
        let request = request.into_inner();
        shared.node.admit(request.envelope.as_ref())?;
        let ages = request.nodes.into_iter().map(|seen| (seen.node_name, Duration::from_millis(seen.age_ms)));
        shared.liveness.record_report(request.envelope.unwrap_or_default().from, ages.collect());
        Ok(Response::new(v1::ReportSessionsResponse {}))
    }

    async fn dial_node(
        &self,
        request: Request<Streaming<v1::DialFrame>>,
    ) -> Result<Response<Self::DialNodeStream>, Status> {
        let shared = self.0.shared()?;
        let mut frames = request.into_inner();
        let first = frames.message().await?.unwrap_or_default();
        shared.node.admit(first.envelope.as_ref())?;
        let stream = shared.sessions.dial(&first.node_name, shared.liveness.allowance()).await;
        let stream = stream.ok_or_else(|| Status::not_found("the node has no session here"))?;
        let stream = stream.map_err(Status::unavailable)?;
        let outgoing = bridge_tunnel(stream, frames.map(|frame| frame.map(|frame| frame.data)).boxed());
        let frame = |data| Ok(v1::DialFrame { envelope: None, node_name: String::new(), data });
        Ok(Response::new(outgoing.map(frame).boxed()))
    }
}
