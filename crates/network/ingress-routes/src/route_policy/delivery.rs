//! How a request gets to its endpoints: the protocol, the time limits, repetitions and copies.

use std::sync::Arc;
use std::time::Duration;

use crate::IngressBackend;

/// After these times the client gets a 504.
#[derive(Clone, Copy, Debug)]
pub struct EndpointTimeouts {
    /// For a connection to one endpoint. By default it depends on whether others remain.
    pub connect: Option<Duration>,
    /// For taking the next part of the request.
    pub send: Duration,
    /// For sending the next part of the response.
    pub read: Duration,
    /// For one attempt, to the end of its response.
    pub attempt: Option<Duration>,
    /// For all attempts together.
    pub total: Option<Duration>,
}

impl EndpointTimeouts {
    /// The longest timeout, which stands for none.
    pub(crate) const MAX: Duration = Duration::from_secs(365 * 86_400);
}

impl Default for EndpointTimeouts {
    fn default() -> Self {
        Self {
            connect: None,
            send: Duration::from_secs(60),
            read: Duration::from_secs(60),
            attempt: None,
            total: None,
        }
    }
}

/// What an endpoint speaks. The default is HTTP/1.1 without TLS.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct EndpointProtocol {
    /// Whether it is HTTP/2, which gRPC needs.
    pub is_http2: bool,
    /// Whether it is inside TLS.
    pub has_tls: bool,
}

/// What an endpoint's certificate must prove: an issuer, and one of the names.
#[derive(Debug, PartialEq, Eq)]
pub struct EndpointVerification {
    /// The name in the handshake.
    pub server_name: String,
    /// The CAs, in PEM.
    pub bundles: Vec<Arc<str>>,
    /// Accepted DNS names.
    pub host_names: Vec<String>,
    /// Accepted URIs.
    pub uris: Vec<String>,
}

/// Repeats a request that has failed, whatever its method.
#[derive(Clone, Debug)]
pub struct RetryPolicy {
    /// How often at most.
    pub retries: u8,
    /// The statuses of an endpoint that count as a failure.
    pub statuses: Arc<[u16]>,
    /// The pause before each repetition.
    pub backoff: Duration,
}

/// A Service that gets copies of requests. Its responses are discarded.
#[derive(Clone, Debug)]
pub struct RequestMirror {
    /// The Service.
    pub backend: Arc<IngressBackend>,
    /// It gets this many of every `denominator` requests.
    pub(crate) numerator: u32,
    pub(crate) denominator: u32,
}

impl RequestMirror {
    /// Whether it gets the request for which this number was drawn.
    #[must_use]
    pub fn takes(&self, random: u64) -> bool {
        !self.backend.endpoints.is_empty()
            && random.checked_rem(self.denominator.into()).is_some_and(|rest| rest < self.numerator.into())
    }
}
