//! `xebec.raft.v1.Host`: serves programs on the master's own host. They authenticate with the master's
//! files. They cannot issue certificates themselves, because only the running master can open the
//! store.

use tonic::{Request, Response, Status};
use xebec_rpc::raft::v1;

use crate::admin;
use crate::ports::ready_gate::ReadyGate;

/// Implements the `Host` service, on the peer port.
pub(crate) struct HostService(pub ReadyGate);

#[tonic::async_trait]
impl v1::host_server::Host for HostService {
    async fn issue_admin(
        &self,
        request: Request<v1::IssueAdminRequest>,
    ) -> Result<Response<v1::IssueAdminResponse>, Status> {
        let shared = self.0.shared()?;
        let from = request.remote_addr();
        let request = request.into_inner();
        shared.node.admit(request.envelope.as_ref())?;
        let issued = shared.keys.authority.sign(&request.csr, &admin::certificate_purpose(), shared.now());
        let certificate = issued.map_err(|error| Status::invalid_argument(error.to_string()))?;
        tracing::info!(?from, "issued an admin certificate");
        let client_addresses = shared.master_addresses();
        Ok(Response::new(v1::IssueAdminResponse { certificate, client_addresses }))
    }
}
