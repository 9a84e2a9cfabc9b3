//! HTTP requests from a master: to webhooks, aggregated APIs and the targets of `proxy` subresources.
//!
//! ```text
//!  Service, pod, node or URL ─► Destination ─► ConnectionPool ─► TLS ─► the agent's tunnel, or TCP
//! ```
//!
//! Masters are not on the pod network, so the agent of a pod's node makes the connection. Each request
//! picks its endpoint from the current state: a pooled connection never leads to a pod that left its Service.

mod client_tls;
mod connection_pool;
mod destination;
mod http_proxy;
mod service_endpoints;
mod webhook_client;

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
pub(crate) use client_tls::{ClientCredentials, ServerTrust};
pub(crate) use connection_pool::ConnectionPool;
pub(crate) use destination::Destination;
use http::Response;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::Incoming;
pub(crate) use service_endpoints::{EndpointError, ServiceReference};
use tonic::transport::Channel;
pub(crate) use webhook_client::WebhookClient;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_node_rpc::v1::node_client::NodeClient;

use crate::Store;

/// The maximum size of an answer that a master reads into memory.
pub(crate) const MAX_ANSWER_BYTES: usize = 32 << 20;
/// How much of a failed answer an error quotes.
const MAX_QUOTED_BYTES: usize = 512;
/// Go's words for a timeout, which clients and alerts look for.
pub(crate) const DEADLINE_EXCEEDED: &str = "context deadline exceeded";

/// Why a request from this master failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct OutboundError(String);

impl OutboundError {
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self(message.into())
    }

    pub(crate) fn from_cause(cause: impl std::error::Error) -> Self {
        Self(xebec_transport::error::with_causes(&cause))
    }
}

impl From<ApiError> for OutboundError {
    fn from(error: ApiError) -> Self {
        Self(error.message)
    }
}

/// Connects to node agents.
#[tonic::async_trait]
pub trait NodeDialer: Send + Sync + 'static {
    /// A channel to the agent of a node.
    ///
    /// # Errors
    /// Why the node cannot be reached.
    async fn dial(&self, node: &str) -> Result<Channel, String>;
}

/// A master's way into the cluster: the endpoints of Services, and the tunnels to nodes.
pub struct Outbound {
    store: Arc<dyn Store>,
    dialer: OnceLock<Arc<dyn NodeDialer>>,
}

impl Outbound {
    pub(crate) fn new(store: Arc<dyn Store>) -> Self {
        Self { store, dialer: OnceLock::new() }
    }

    /// Sets the dialer for node agents. Without it, no pod can be reached.
    pub fn set_dialer(&self, dialer: Arc<dyn NodeDialer>) {
        // Only the first call has an effect: a server has one connection to its nodes.
        let _ = self.dialer.set(dialer);
    }

    /// A random endpoint of a Service, by this master's own state.
    pub(crate) fn resolve(&self, service: &ServiceReference) -> Result<Destination, EndpointError> {
        service.resolve(&self.store.state(), rand::random())
    }

    /// A client for the agent of a node, over a new tunnel.
    pub(crate) async fn node_client(&self, node: &str) -> Result<NodeClient<Channel>, ApiError> {
        self.node_channel(node).await.map(NodeClient::new)
    }

    /// A new tunnel to the agent of a node.
    ///
    /// # Errors
    /// `ServiceUnavailable` if the node cannot be reached.
    pub async fn node_channel(&self, node: &str) -> Result<Channel, ApiError> {
        let dialer = self.dialer.get().ok_or_else(|| {
            ApiError::new(Reason::ServiceUnavailable, "this server has no connection to the nodes")
        })?;
        dialer.dial(node).await.map_err(|detail| unreachable_node(node, detail))
    }
}

/// The error for an unreachable node. The details name the node, so that nobody suspects the masters.
fn unreachable_node(node: &str, detail: String) -> ApiError {
    let mut error = ApiError::new(Reason::ServiceUnavailable, detail);
    error.details.insert("kind".to_owned(), "nodes".into());
    error.details.insert("name".to_owned(), node.into());
    error
}

/// The body of a successful answer. A redirect is a failure.
pub(crate) async fn read_answer(response: Response<Incoming>) -> Result<Bytes, OutboundError> {
    let status = response.status();
    let body = match Limited::new(response.into_body(), MAX_ANSWER_BYTES).collect().await {
        Ok(body) => body.to_bytes(),
        Err(error) if error.is::<LengthLimitError>() => {
            return Err(OutboundError(format!("the answer exceeds {MAX_ANSWER_BYTES} bytes")));
        }
        Err(error) => return Err(OutboundError::from_cause(&*error)),
    };
    if status.is_success() {
        return Ok(body);
    }
    let quote = String::from_utf8_lossy(&body[..body.len().min(MAX_QUOTED_BYTES)]);
    Err(OutboundError(format!("the server answered {status}: {:?}", quote.trim())))
}

/// Services and tunnels need [`Outbound`], which a task that outlives its request does not have.
fn require_cluster(outbound: Option<&Outbound>) -> Result<&Outbound, OutboundError> {
    outbound.ok_or_else(|| OutboundError::new("this call cannot reach a Service: use a URL"))
}
