//! `xebec.v1.Cluster`: status, membership of masters, join tokens, the locks of nodes, revocations and backups.

pub(crate) mod backup;
mod image_push;
mod members;
mod packages;

use std::sync::Arc;

use tonic::{Request, Response, Status};
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apiserver::RequestContext;
use xebec_apiserver::grpc::{authenticate, authorize_admin};
use xebec_raft::{FeatureLevel, ProposeError};
use xebec_rpc::v1;
use xebec_transport::error::to_status;
use xebec_volume_operations::overview;

pub(crate) use self::backup::last_backup_time;
use super::upgrade;
use crate::config::ClusterConfig;
use crate::master::MasterContext;
use crate::pki::{CertificateAuthority, MasterPort};
use crate::tokens::TokenUse;

/// Implements the `Cluster` service.
pub(crate) struct ClusterService(pub Arc<MasterContext>);

impl MasterContext {
    /// Authenticates a request, and refuses everyone except the cluster's administrators.
    pub(super) fn authorize_admin<T>(
        &self,
        request: &Request<T>,
        action: &str,
    ) -> Result<RequestContext, Status> {
        authorize_admin(&self.api, request, action).map_err(|error| to_status(&error))
    }
}

#[tonic::async_trait]
impl v1::cluster_server::Cluster for ClusterService {
    async fn status(
        &self,
        request: Request<v1::ClusterStatusRequest>,
    ) -> Result<Response<v1::ClusterStatusResponse>, Status> {
        authenticate(&self.0.api, &request).map_err(|error| to_status(&error))?;
        let leadership = self.0.node.leadership().borrow().clone();
        let mut answers = self.0.node.ask_members().await;
        answers.sort_by(|(one, _), (other, _)| one.member.name.cmp(&other.member.name));
        let backups = overview(&self.0.node.state(), self.0.now());
        Ok(Response::new(v1::ClusterStatusResponse {
            cluster_id: self.0.cluster_id.clone(),
            leader: leadership.leader.as_ref().map(|(_, leader)| leader.name.clone()).unwrap_or_default(),
            term: leadership.term,
            answered_by: self.0.config.name.clone(),
            masters: members::statuses(&answers),
            growth_refusal: self.0.node.growth_refusal().unwrap_or_default(),
            backup_problems: backups.problems.len().try_into().unwrap_or(u32::MAX),
            unprotected_claims: backups.unprotected_claims,
            revision: self.0.node.state().revision(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            unfinished_upgrade: upgrade::describe(&self.0.node.state(), &answers, self.0.now()),
        }))
    }

    async fn join_master(
        &self,
        request: Request<v1::JoinMasterRequest>,
    ) -> Result<Response<v1::JoinMasterResponse>, Status> {
        let from = request.remote_addr();
        let request = request.into_inner();
        let name = request.name.clone();
        self.0.join_master(request).await.map(Response::new).map_err(|error| {
            tracing::warn!(?from, name, "refused a joining master: {error}");
            to_status(&error)
        })
    }

    async fn promote_master(
        &self,
        request: Request<v1::PromoteMasterRequest>,
    ) -> Result<Response<v1::PromoteMasterResponse>, Status> {
        self.0.authorize_admin(&request, "promote masters")?;
        let id = request.into_inner().raft_id;
        self.0.node.promote(id).await.map_err(|error| to_status(&api_error(error)))?;
        Ok(Response::new(v1::PromoteMasterResponse {}))
    }

    async fn remove_master(
        &self,
        request: Request<v1::RemoveMasterRequest>,
    ) -> Result<Response<v1::RemoveMasterResponse>, Status> {
        let context = self.0.authorize_admin(&request, "remove masters")?;
        let name = request.into_inner().name;
        self.0.remove_master(&name).await.map_err(|error| to_status(&error))?;
        tracing::info!(user = context.user.name, name, "removed a master");
        Ok(Response::new(v1::RemoveMasterResponse {}))
    }

    async fn transfer_leadership(
        &self,
        request: Request<v1::TransferLeadershipRequest>,
    ) -> Result<Response<v1::TransferLeadershipResponse>, Status> {
        self.0.authorize_admin(&request, "transfer leadership")?;
        let to = request.into_inner().to;
        let id = if to.is_empty() {
            None
        } else {
            let named = members::find_by_name(&self.0.node.members(), &to);
            Some(named.map_err(|why| to_status(&ApiError::new(Reason::NotFound, why)))?)
        };
        self.0.node.transfer(id).await.map_err(|error| to_status(&api_error(error)))?;
        Ok(Response::new(v1::TransferLeadershipResponse { leader: to }))
    }

    async fn create_token(
        &self,
        request: Request<v1::CreateTokenRequest>,
    ) -> Result<Response<v1::CreateTokenResponse>, Status> {
        let context = self.0.authorize_admin(&request, "create join tokens")?;
        let created = self.0.create_token(&context.user.name, &request.into_inner()).await;
        created.map(Response::new).map_err(|error| to_status(&error))
    }

    async fn push_image(
        &self,
        request: Request<tonic::Streaming<v1::PushImageRequest>>,
    ) -> Result<Response<v1::PushImageResponse>, Status> {
        self.0.authorize_admin(&request, "push images")?;
        image_push::relay(self.0.api.outbound(), request.into_inner()).await.map(Response::new)
    }

    async fn list_tokens(
        &self,
        request: Request<v1::ListTokensRequest>,
    ) -> Result<Response<v1::ListTokensResponse>, Status> {
        self.0.authorize_admin(&request, "list join tokens")?;
        let tokens = self.0.list_tokens().await.map_err(|error| to_status(&error))?;
        Ok(Response::new(v1::ListTokensResponse { tokens }))
    }

    async fn delete_token(
        &self,
        request: Request<v1::DeleteTokenRequest>,
    ) -> Result<Response<v1::DeleteTokenResponse>, Status> {
        let context = self.0.authorize_admin(&request, "delete join tokens")?;
        let id = request.into_inner().id;
        self.0.delete_token(&id).await.map_err(|error| to_status(&error))?;
        tracing::info!(user = context.user.name, id, "deleted a join token");
        Ok(Response::new(v1::DeleteTokenResponse {}))
    }

    async fn lock_node(
        &self,
        request: Request<v1::LockNodeRequest>,
    ) -> Result<Response<v1::LockNodeResponse>, Status> {
        let context = self.0.authorize_admin(&request, "lock nodes out")?;
        let locked = self.0.lock_node(&context.user.name, &request.into_inner().name).await;
        locked.map(Response::new).map_err(|error| to_status(&error))
    }

    async fn list_node_locks(
        &self,
        request: Request<v1::ListNodeLocksRequest>,
    ) -> Result<Response<v1::ListNodeLocksResponse>, Status> {
        self.0.authorize_admin(&request, "list the locks of nodes")?;
        let locks = self.0.list_node_locks().await.map_err(|error| to_status(&error))?;
        Ok(Response::new(v1::ListNodeLocksResponse { locks }))
    }

    async fn unlock_node(
        &self,
        request: Request<v1::UnlockNodeRequest>,
    ) -> Result<Response<v1::UnlockNodeResponse>, Status> {
        let context = self.0.authorize_admin(&request, "unlock nodes")?;
        let node = request.into_inner().name;
        self.0.unlock_node(&node).await.map_err(|error| to_status(&error))?;
        tracing::info!(user = context.user.name, node, "unlocked a node");
        Ok(Response::new(v1::UnlockNodeResponse {}))
    }

    async fn revoke_certificate(
        &self,
        request: Request<v1::RevokeCertificateRequest>,
    ) -> Result<Response<v1::RevokeCertificateResponse>, Status> {
        let context = self.0.authorize_admin(&request, "revoke certificates")?;
        let revoked = self.0.revoke(&context.user.name, request.into_inner().subject).await;
        revoked.map(Response::new).map_err(|error| to_status(&error))
    }

    async fn list_revocations(
        &self,
        request: Request<v1::ListRevocationsRequest>,
    ) -> Result<Response<v1::ListRevocationsResponse>, Status> {
        self.0.authorize_admin(&request, "list revocations")?;
        let revocations = self.0.list_revocations().await.map_err(|error| to_status(&error))?;
        Ok(Response::new(v1::ListRevocationsResponse { revocations }))
    }

    async fn describe_host(
        &self,
        request: Request<v1::DescribeHostRequest>,
    ) -> Result<Response<v1::DescribeHostResponse>, Status> {
        self.0.authorize_admin(&request, "upgrade hosts")?;
        packages::describe_host(&self.0, request.into_inner()).await.map(Response::new)
    }

    async fn install_package(
        &self,
        request: Request<tonic::Streaming<v1::InstallPackageRequest>>,
    ) -> Result<Response<v1::InstallPackageResponse>, Status> {
        let context = self.0.authorize_admin(&request, "upgrade hosts")?;
        packages::install(&self.0, &context.user.name, request.into_inner()).await.map(Response::new)
    }

    async fn finish_upgrade(
        &self,
        request: Request<v1::FinishUpgradeRequest>,
    ) -> Result<Response<v1::FinishUpgradeResponse>, Status> {
        self.0.authorize_admin(&request, "finish an upgrade")?;
        upgrade::finish(&self.0.node).await.map_err(|error| to_status(&error))?;
        let FeatureLevel(feature_level) = FeatureLevel::from_state(&self.0.node.state());
        Ok(Response::new(v1::FinishUpgradeResponse { feature_level }))
    }

    type BackupStream = backup::BackupStream;

    async fn backup(
        &self,
        request: Request<v1::BackupRequest>,
    ) -> Result<Response<Self::BackupStream>, Status> {
        let context = self.0.authorize_admin(&request, "take backups")?;
        let stream = backup::open_stream(&self.0).await.map_err(|error| to_status(&error))?;
        tracing::info!(user = context.user.name, "sending a backup");
        Ok(Response::new(stream))
    }
}

impl MasterContext {
    async fn join_master(&self, request: v1::JoinMasterRequest) -> Result<v1::JoinMasterResponse, ApiError> {
        let now = self.now();
        let token = self.check_token(&request.token, TokenUse::Master, now).await?;
        xebec_apimachinery::name::dns_label(&request.name)
            .map_err(|why| bad_request(format!("name = {:?}: {why}", request.name)))?;
        FeatureLevel::from_state(&self.node.state())
            .admit(&request.name, FeatureLevel(request.feature_level))
            .map_err(|error| bad_request(error.to_string()))?;
        if request.raft_id == 0 {
            return Err(bad_request("raft_id: must be random, and not 0".to_owned()));
        }
        let parse_address = |address: &str| {
            address
                .parse::<std::net::SocketAddr>()
                .map_err(|error| bad_request(format!("{address:?}: {error}")))
        };
        parse_address(&request.client_address)?;
        parse_address(&request.peer_address)?;
        let pod_cidr = request.pod_cidr;
        let service_cidr = request.service_cidr;
        let networks = ClusterConfig { pod_cidr, service_cidr, ..ClusterConfig::default() };
        networks.check_networks_match(&self.config.cluster).map_err(bad_request)?;
        let mut config = (*self.config).clone();
        config.name.clone_from(&request.name);
        config.client_address.clone_from(&request.client_address);
        config.peer_address.clone_from(&request.peer_address);
        let members = self.node.members();
        let member = crate::bootstrap::member_from_config(&config);
        let is_new = members::is_new_member(&members, request.raft_id, &member)
            .map_err(|why| ApiError::new(Reason::AlreadyExists, why))?;
        let sign = |authority: &CertificateAuthority, csr: &str, port: MasterPort| {
            authority
                .sign(csr, &port.certificate_purpose(&config), now)
                .map_err(|error| bad_request(error.to_string()))
        };
        let keys = self.keys();
        let serving_certificate = sign(keys.server_authority(), &request.serving_csr, MasterPort::Client)?;
        let peer_certificate = sign(keys.authority(), &request.peer_csr, MasterPort::Peer)?;
        // Only the same request counts as a repetition: others can learn the id.
        self.count_use(&token, TokenUse::Master, &format!("{} {}", request.raft_id, request.peer_csr), now)
            .await?;
        if is_new {
            self.node.add_learner(request.raft_id, member).await.map_err(api_error)?;
        }
        tracing::info!(name = request.name, "admitted a joining master");
        Ok(v1::JoinMasterResponse {
            cluster_id: self.cluster_id.clone(),
            ca_certificate: keys.client_bundle(),
            peer_ca_certificate: keys.port_bundle(MasterPort::Peer),
            serving_certificate,
            peer_certificate,
            sealing_key: self.sealing_key.clone().into(),
            masters: members.iter().map(members::master_status).collect(),
        })
    }

    async fn remove_master(&self, name: &str) -> Result<(), ApiError> {
        tokio::select! {
            biased;
            // The previous command may have removed this master. The client then asks another one.
            () = self.node.removed() => {
                return Err(ApiError::new(Reason::ServiceUnavailable, "this master was removed".to_owned()));
            }
            // This master may lag, and resolve the name to an earlier member.
            passed = self.node.barrier() => passed.map_err(api_error)?,
        }
        let members = self.node.members();
        let id = members::find_by_name(&members, name).map_err(|why| ApiError::new(Reason::NotFound, why))?;
        let reachable = members::reliable_members(&self.node.ask_members().await);
        members::check_removal(&members, &reachable, id)
            .map_err(|why| ApiError::new(Reason::Conflict, why))?;
        self.node.remove(id).await.map_err(api_error)
    }
}

/// Converts an error of the store to an API error.
pub(crate) fn api_error(error: ProposeError) -> ApiError {
    let reason = match &error {
        ProposeError::NoLeader(_) | ProposeError::NotLeading | ProposeError::Stopped(_) => {
            Reason::ServiceUnavailable
        }
        ProposeError::Unknown(_) => Reason::Timeout,
        ProposeError::Full(_) => Reason::InsufficientStorage,
        ProposeError::Refused(_) => Reason::Conflict,
    };
    ApiError::new(reason, error.to_string())
}
