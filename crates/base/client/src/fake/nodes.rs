//! The fake master's service for agents. It accepts every certificate, and serves nothing else.

use futures::stream::BoxStream;
use tonic::{Request, Response, Status, Streaming};
use xebec_rpc::v1::nodes_server::Nodes;
use xebec_rpc::v1::{self, Target};

use super::service::{FakeResources, RpcResult};

#[tonic::async_trait]
impl Nodes for FakeResources {
    type SessionStream = BoxStream<'static, Result<v1::SessionDown, Status>>;
    type TunnelStream = BoxStream<'static, Result<v1::TunnelFrame, Status>>;

    async fn review_certificate(
        &self,
        _: Request<v1::ReviewCertificateRequest>,
    ) -> RpcResult<v1::ReviewCertificateResponse> {
        self.record_call("review-certificate", &Target::default()).await?;
        Ok(Response::new(v1::ReviewCertificateResponse { accepted: true }))
    }

    async fn join(&self, _: Request<v1::JoinNodeRequest>) -> RpcResult<v1::JoinNodeResponse> {
        Err(Status::unimplemented("the fake signs no certificates"))
    }

    async fn renew(&self, _: Request<v1::RenewNodeRequest>) -> RpcResult<v1::JoinNodeResponse> {
        Err(Status::unimplemented("the fake signs no certificates"))
    }

    async fn session(&self, _: Request<Streaming<v1::SessionUp>>) -> RpcResult<Self::SessionStream> {
        Err(Status::unimplemented("the fake has no sessions"))
    }

    async fn tunnel(&self, _: Request<Streaming<v1::TunnelFrame>>) -> RpcResult<Self::TunnelStream> {
        Err(Status::unimplemented("the fake has no tunnels"))
    }
}
