//! `xebec.raft.v1.Host`: serves those who have a master's files, which are programs on its host and other masters. They
//! cannot use the cluster's keys themselves, because only a running master can open the store.

use std::sync::Arc;

use jiff::SignedDuration;
use tonic::{Request, Response, Status};
use xebec_raft::proto::v1;
use xebec_transport::error::to_status;

use crate::admin;
use crate::master::MasterContext;
use crate::ports::ready_gate::ReadyGate;

/// Implements the `Host` service, on the peer port.
pub(crate) struct HostService(pub ReadyGate);

impl HostService {
    fn admit(&self, envelope: Option<&v1::Envelope>) -> Result<&Arc<MasterContext>, Status> {
        let shared = self.0.shared()?;
        shared.node.admit(envelope).map(|()| shared)
    }
}

#[tonic::async_trait]
impl v1::host_server::Host for HostService {
    async fn issue_admin(
        &self,
        request: Request<v1::IssueAdminRequest>,
    ) -> Result<Response<v1::IssueAdminResponse>, Status> {
        let from = request.remote_addr();
        let request = request.into_inner();
        let shared = self.admit(request.envelope.as_ref())?;
        let keys = shared.keys();
        let issued = keys.authority().sign(&request.csr, &admin::certificate_purpose(), shared.now());
        let certificate = issued.map_err(|error| Status::invalid_argument(error.to_string()))?;
        tracing::info!(?from, "issued an admin certificate");
        let client_addresses = shared.config.kubeconfig_servers(&shared.master_addresses());
        let ca_certificate = keys.client_bundle();
        Ok(Response::new(v1::IssueAdminResponse { certificate, client_addresses, ca_certificate }))
    }

    async fn rotate_keys(
        &self,
        request: Request<v1::RotateKeysRequest>,
    ) -> Result<Response<v1::RotateKeysResponse>, Status> {
        let v1::RotateKeysRequest { envelope, overlap_seconds } = request.into_inner();
        let overlap = SignedDuration::from_secs(overlap_seconds.into());
        self.admit(envelope.as_ref())?.begin_rotation(overlap).await.map_err(|error| to_status(&error))?;
        Ok(Response::new(v1::RotateKeysResponse {}))
    }

    async fn get_rotation(
        &self,
        request: Request<v1::GetRotationRequest>,
    ) -> Result<Response<v1::RotationStatus>, Status> {
        Ok(Response::new(self.admit(request.get_ref().envelope.as_ref())?.rotation_status()))
    }

    async fn retire_old_ca(
        &self,
        request: Request<v1::RetireOldCaRequest>,
    ) -> Result<Response<v1::RetireOldCaResponse>, Status> {
        let v1::RetireOldCaRequest { envelope, force } = request.into_inner();
        self.admit(envelope.as_ref())?.retire_old_ca(force).await.map_err(|error| to_status(&error))?;
        tracing::info!("retired the old CA");
        Ok(Response::new(v1::RetireOldCaResponse {}))
    }

    async fn get_sealing_key(
        &self,
        request: Request<v1::GetSealingKeyRequest>,
    ) -> Result<Response<v1::GetSealingKeyResponse>, Status> {
        let sealing_key = self.admit(request.get_ref().envelope.as_ref())?.sealing_key.clone().into();
        tracing::info!(from = ?request.remote_addr(), "sent the sealing key to a master that has lost it");
        Ok(Response::new(v1::GetSealingKeyResponse { sealing_key }))
    }
}
