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
mod service_endpoints;
mod webhook_client;

use bytes::Bytes;
use http::Response;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::Incoming;
use xebec_api::error::ApiError;
use xebec_api::object::Object;
use xebec_state::{Key, State};

pub(crate) use client_tls::{ClientCredentials, ServerTrust};
pub(crate) use connection_pool::ConnectionPool;
pub(crate) use destination::Destination;
pub(crate) use service_endpoints::{EndpointError, ServiceReference};
pub(crate) use webhook_client::WebhookClient;

use crate::ApiServer;
use crate::store::codec;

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
        Self(xebec_rpc::error::with_causes(&cause))
    }
}

impl From<ApiError> for OutboundError {
    fn from(error: ApiError) -> Self {
        Self(error.message)
    }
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

/// Services and tunnels need the server, which a task that outlives its request does not have.
fn require_cluster(server: Option<&ApiServer>) -> Result<&ApiServer, OutboundError> {
    server.ok_or_else(|| OutboundError::new("this call cannot reach a Service: use a URL"))
}

pub(crate) fn stored_object(state: &State, resource: &str, namespace: &str, name: &str) -> Option<Object> {
    codec::decode(state.get(&Key::new(resource, namespace, name))?).ok()
}
