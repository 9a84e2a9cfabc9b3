//! How a connection or a request has ended. `why` takes its causes from these, and never from a log line.

use serde::{Deserialize, Serialize};

/// What became of a TCP connection or a UDP flow to a Service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum ConnectionOutcome {
    /// An endpoint has accepted it. For UDP: its first datagram was passed on.
    Connected,
    /// The Service does not have this port, or has no endpoint for it.
    NotServed,
    /// The endpoint has refused it.
    Refused,
    /// A policy that the client's node enforces forbids it.
    Denied,
    /// The endpoint did not answer. A policy on another node looks like this.
    Unanswered,
}

impl ConnectionOutcome {
    /// Whether the client got no connection.
    #[must_use]
    pub fn is_failure(self) -> bool {
        self != Self::Connected
    }
}

/// Why the ingress has no usable answer to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum IngressFault {
    /// The Service has no ready endpoint.
    NoEndpoints,
    /// The `externalName` of the Service has no usable address.
    NoExternalAddress,
    /// The endpoint has refused the connection, or is unreachable.
    ConnectFailed,
    /// The endpoint did not accept the connection in time.
    ConnectTimedOut,
    /// The TLS handshake with the endpoint has failed.
    HandshakeFailed,
    /// The endpoint has closed the connection, or has sent something else than a response.
    InvalidResponse,
    /// The endpoint did not answer in time.
    ResponseTimedOut,
    /// The endpoint has redirected the request to its own URL.
    EndpointRedirectLoop,
    /// The rule has redirected the request to its own URL.
    RuleRedirectLoop,
    /// The request's body is larger than the rule allows.
    BodyTooLarge,
    /// An Ingress names the host, but none of the host's rules has the path.
    NoRule,
    /// The source ranges of the Ingress exclude the client.
    AddressDenied,
    /// The ingress has answered for another reason of its own, such as a missing password or a limit.
    OwnAnswer,
}

/// How a request has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestOutcome {
    /// The status of the response, or [`Self::ABANDONED`].
    pub status: u16,
    /// `None` if an endpoint has answered or the rule redirects, unless that is a loop.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<IngressFault>,
}

impl RequestOutcome {
    /// The status of a request whose client has left before the response, as in nginx.
    pub const ABANDONED: u16 = 499;

    /// Whether the request has failed through no fault of its client.
    #[must_use]
    pub fn is_failure(self) -> bool {
        use IngressFault::{BodyTooLarge, EndpointRedirectLoop, RuleRedirectLoop};

        self.status >= 500
            || matches!(self.fault, Some(BodyTooLarge | EndpointRedirectLoop | RuleRedirectLoop))
    }
}
