//! `xebec.v1.Nodes`: the service that agents call to join, renew their certificate, and hold their
//! session and tunnels.

use std::sync::Arc;

use futures::StreamExt;
use futures::stream::BoxStream;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_apiserver::authentication::Credentials;
use xebec_apiserver::grpc::authenticate;
use xebec_apiserver::node_key::{self, NODE_KEY};
use xebec_apiserver::{Patch, RequestContext, Target};
use xebec_json::json;
use xebec_kinds::resource_table;
use xebec_rpc::v1;
use xebec_rpc::v1::session_up::Message;
use xebec_transport::error::to_status;

use crate::agents::heartbeat_pace::HeartbeatPace;
use crate::agents::node_name_claim::{self, NodeNameClaim};
use crate::cluster_settings;
use crate::further_addresses::FurtherAddresses;
use crate::master::MasterContext;
use crate::pki::revocation_copy;
use crate::pki::{CertificatePurpose, requested_key};
use crate::ports::connections::MIN_STAY;
use crate::services::node_locks;
use crate::tokens::TokenUse;

/// How often to retry binding a Node to a key after a conflict.
const BIND_ATTEMPTS: u32 = 16;

/// Implements the `Nodes` service.
pub(crate) struct NodesService(pub Arc<MasterContext>);

#[tonic::async_trait]
impl v1::nodes_server::Nodes for NodesService {
    type SessionStream = BoxStream<'static, Result<v1::SessionDown, Status>>;
    type TunnelStream = BoxStream<'static, Result<v1::TunnelFrame, Status>>;

    async fn join(
        &self,
        request: Request<v1::JoinNodeRequest>,
    ) -> Result<Response<v1::JoinNodeResponse>, Status> {
        let from = request.remote_addr();
        let request = request.into_inner();
        let observed_address = from.map(|from| from.ip().to_string()).unwrap_or_default();
        self.0
            .join_node(&request)
            .await
            .map(|joined| Response::new(v1::JoinNodeResponse { observed_address, ..joined }))
            .map_err(|error| {
                tracing::warn!(?from, node = request.node_name, "refused a joining node: {error}");
                to_status(&error)
            })
    }

    async fn renew(
        &self,
        request: Request<v1::RenewNodeRequest>,
    ) -> Result<Response<v1::JoinNodeResponse>, Status> {
        let NodeCaller { node, key, .. } = self.authenticate_node(&request)?;
        let csr = request.into_inner().csr;
        let renewed = self.0.renew_node(&node, key.as_deref(), &csr).await;
        renewed.map(Response::new).map_err(|error| to_status(&error))
    }

    async fn review_certificate(
        &self,
        request: Request<v1::ReviewCertificateRequest>,
    ) -> Result<Response<v1::ReviewCertificateResponse>, Status> {
        self.authenticate_node(&request)?;
        let credentials =
            Credentials { certificate: Some(&request.get_ref().certificate), ..Credentials::default() };
        let accepted = self.0.api.authentication().authenticate(&credentials, None).is_ok();
        Ok(Response::new(v1::ReviewCertificateResponse { accepted }))
    }

    async fn session(
        &self,
        request: Request<Streaming<v1::SessionUp>>,
    ) -> Result<Response<Self::SessionStream>, Status> {
        let NodeCaller { node, key, context } = self.authenticate_node(&request)?;
        let revoked = self.0.api.authentication().credentials_revoked(&context);
        let mut inbound = request.into_inner();
        let hello = match inbound.message().await?.and_then(|inbound| inbound.message) {
            Some(Message::Hello(hello)) => hello,
            _ => return Err(Status::invalid_argument("a session must start with a hello message")),
        };
        if hello.node_name != node {
            let why = format!("node {node:?} may not open a session as {:?}", hello.node_name);
            return Err(to_status(&ApiError::new(Reason::Forbidden, why)));
        }
        // The first message of the session replaces the node's copy.
        self.0.adopt_revocations(&node, &hello.revocations).await.map_err(|error| to_status(&error))?;
        let id = rand::random();
        let outbound = self.0.sessions.open(&node, id);
        tracing::info!(node, version = hello.version, "a node opened its session");
        let shared = self.0.clone();
        self.0.node_threads.spawn(async move {
            // Ends when the agent disconnects or the master stops.
            let receive_heartbeats = async {
                while let Ok(Some(_)) = inbound.message().await {
                    shared.sessions.record_heartbeat(&node, id);
                }
            };
            let bind = async {
                if let Some(key) = key {
                    // The session must not keep the room for a whole write.
                    Box::pin(shared.bind_registered(&node, &key)).await;
                }
                std::future::pending::<()>().await;
            };
            let send_away = async {
                tokio::time::sleep(MIN_STAY).await;
                let error = shared.majority_contact().lost().await;
                shared.sessions.fail(&node, id, to_status(&error.into()));
            };
            tokio::select! {
                () = send_away => {}
                () = receive_heartbeats => {}
                () = bind => {}
                refusal = revoked => tracing::warn!(node, "refused an open session: {refusal}"),
            }
            shared.sessions.close(&node, id);
            tracing::info!(node, "a node's session ended");
        });
        let stop = self.0.stop.clone();
        let first = futures::stream::iter([Ok(self.0.describe_cluster())]);
        let outbound = first.chain(ReceiverStream::new(outbound));
        Ok(Response::new(outbound.take_until(stop.cancelled_owned()).boxed()))
    }

    async fn tunnel(
        &self,
        request: Request<Streaming<v1::TunnelFrame>>,
    ) -> Result<Response<Self::TunnelStream>, Status> {
        let revoked =
            self.0.api.authentication().credentials_revoked(&self.authenticate_node(&request)?.context);
        let mut frames = request.into_inner();
        let first = frames
            .message()
            .await?
            .ok_or_else(|| Status::invalid_argument("a tunnel must start with its id"))?;
        self.0.sessions.accept_tunnel(&first.tunnel_id, frames.take_until(revoked).boxed()).map(Response::new)
    }
}

/// The agent that sent a request.
struct NodeCaller {
    node: String,
    /// The key that it proved to hold.
    key: Option<String>,
    context: RequestContext,
}

impl NodesService {
    fn authenticate_node<T>(&self, request: &Request<T>) -> Result<NodeCaller, Status> {
        let context = authenticate(&self.0.api, request).map_err(|error| to_status(&error))?;
        let node = context.user.node().ok_or_else(|| {
            let why = format!("User {:?} is not a node agent", context.user.name);
            to_status(&ApiError::new(Reason::Forbidden, why))
        })?;
        let node = node.to_owned();
        let key = node_key::proven_by(&context.user).map(str::to_owned);
        Ok(NodeCaller { node, key, context })
    }
}

impl MasterContext {
    async fn join_node(&self, request: &v1::JoinNodeRequest) -> Result<v1::JoinNodeResponse, ApiError> {
        let name = request.node_name.as_str();
        let now = self.now();
        let token = self.check_token(&request.token, TokenUse::Node, now).await?;
        xebec_apimachinery::name::dns_subdomain(name)
            .map_err(|why| bad_request(format!("node_name = {name:?}: {why}")))?;
        let key = requested_key(&request.csr).map_err(|error| bad_request(error.to_string()))?;
        let key = node_key::fingerprint(&key);
        let earlier = self.keys().authority().user_ignoring_expiry(&request.certificate);
        let claim = NodeNameClaim { name, key: &key };
        node_locks::check_join(&self.node.state(), claim, &token.id)?;
        node_name_claim::check_join(claim, earlier.as_ref(), self.get_node(name).await?.as_ref())?;
        self.count_use(&token, TokenUse::Node, &format!("{name} {key}"), now).await?;
        self.admit_successor(claim, &token.id).await?;
        self.node_certificate(name, &request.csr)
    }

    async fn renew_node(
        &self,
        name: &str,
        current_key: Option<&str>,
        csr: &str,
    ) -> Result<v1::JoinNodeResponse, ApiError> {
        let key = requested_key(csr).map_err(|error| bad_request(error.to_string()))?;
        let key = node_key::fingerprint(&key);
        let node = self.get_node(name).await?;
        node_name_claim::check_renewal(NodeNameClaim { name, key: &key }, current_key, node.as_ref())?;
        self.bind(name, &key).await?;
        self.node_certificate(name, csr)
    }

    /// Binds a Node that an earlier version registered to its agent's key. Runs alongside the
    /// session, because it needs a leader and the session does not.
    pub(crate) async fn bind_registered(&self, name: &str, key: &str) {
        if let Err(error) = self.bind(name, key).await {
            tracing::warn!(node = name, %error, "failed to bind the Node to its key");
        }
    }

    /// Binds a Node to a key, if the Node exists and is not bound yet.
    async fn bind(&self, name: &str, key: &str) -> Result<(), ApiError> {
        let mut attempts = 0;
        loop {
            let Some(node) = self.get_node(name).await? else { return Ok(()) };
            match node_key::bound_to(&node) {
                Some(bound) if bound == key => return Ok(()),
                Some(_) => {
                    return Err(ApiError::new(Reason::Forbidden, node_key::key_mismatch_message(name)));
                }
                None => {}
            }
            // The resourceVersion makes concurrent writers conflict, whether agents or
            // controllers.
            let metadata =
                json!({"resourceVersion": node.resource_version(), "annotations": {NODE_KEY: key}});
            let patch = Patch::Merge(json!({"metadata": metadata}));
            attempts += 1;
            match self.api.patch(&context(), &target(name), &patch).await {
                Err(error) if error.reason == Reason::Conflict && attempts < BIND_ATTEMPTS => {}
                outcome => {
                    outcome?;
                    tracing::info!(node = name, key, "bound the Node to its key");
                    return Ok(());
                }
            }
        }
    }

    /// Reads the Node with this name, linearizably.
    async fn get_node(&self, name: &str) -> Result<Option<Object>, ApiError> {
        match self.api.get(&context(), &target(name)).await {
            Ok(node) => Ok(Some(node)),
            Err(error) if error.reason == Reason::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn node_certificate(&self, node: &str, csr: &str) -> Result<v1::JoinNodeResponse, ApiError> {
        let purpose = CertificatePurpose::Client {
            name: format!("system:node:{node}"),
            groups: vec!["system:nodes".to_owned()],
        };
        let keys = self.keys();
        let certificate = keys.authority().sign(csr, &purpose, self.now());
        Ok(v1::JoinNodeResponse {
            certificate: certificate.map_err(|error| bad_request(error.to_string()))?,
            ca_certificate: keys.client_bundle(),
            cluster_id: self.cluster_id.clone(),
            masters: self.master_addresses(),
            pod_cidr: self.config.cluster.pod_cidr().to_owned(),
            service_cidr: self.config.cluster.service_cidr().to_owned(),
            cluster_domain: self.config.cluster.domain().to_owned(),
            observed_address: String::new(),
        })
    }

    /// The first message to an agent, which it gets again after a change.
    pub(crate) fn describe_cluster(&self) -> v1::SessionDown {
        let settings = cluster_settings::stored(&self.node).unwrap_or_else(|_| self.config.cluster.clone());
        let pod_cidr = settings.pod_cidr().to_owned();
        let encrypt_pod_traffic = settings.encrypt_pod_traffic.or(Some(false));
        let client_addresses = self.master_addresses();
        let ca_certificate = self.keys().client_bundle();
        let external_masters = self.node.members().into_iter().filter_map(|known| {
            let external_address = FurtherAddresses::stored(&self.node, known.raft_id).external?.to_string();
            Some(v1::ExternalMaster { client_address: known.member.client_address, external_address })
        });
        let masters = v1::Masters {
            client_addresses,
            pod_cidr,
            ca_certificate,
            encrypt_pod_traffic,
            cluster_domain: settings.domain().to_owned(),
            external_masters: external_masters.collect(),
            heartbeat_seconds: HeartbeatPace::current(&self.node).seconds,
            revocations: revocation_copy::encode(&self.node.state(), &self.sealing_key).into(),
        };
        v1::SessionDown { message: Some(v1::session_down::Message::Masters(masters)) }
    }
}

fn context() -> RequestContext {
    RequestContext::internal("node-names")
}

fn target(name: &str) -> Target {
    Target::object(resource_table::stored_kind(xebec_model::node::KIND), "", name)
}
