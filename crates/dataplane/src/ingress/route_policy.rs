//! What a rule does with its requests, besides naming a Service. The default changes nothing.
//!
//! These types know nothing of annotations, so that other sources of routes can fill them too.

mod canary;
mod cors;
mod decision;
mod session_cookie;
mod url_template;

use std::time::Duration;

use http::{HeaderMap, HeaderValue, StatusCode, header};

pub(super) use self::canary::{Canary, CanaryRule, HeaderCondition};
pub(super) use self::cors::CorsPolicy;
pub use self::decision::{BODY_TOO_LARGE, ErrorReason, Forwarding, RouteDecision, RoutedRequest};
pub(super) use self::session_cookie::SessionCookie;
pub(super) use self::url_template::UrlTemplate;

/// The settings of all rules of one Ingress.
#[derive(Debug, Default)]
pub struct RoutePolicy {
    /// How long the endpoint may take.
    pub timeouts: EndpointTimeouts,
    /// The limit for a request's body.
    pub max_body_bytes: Option<u64>,
    /// The `Host` that the endpoint gets in place of the client's.
    pub endpoint_host: Option<HeaderValue>,
    /// The answer to every request, if the rule cannot work.
    pub(super) error: Option<ErrorReason>,
    pub(super) protocol: EndpointProtocol,
    /// Whether the endpoint gets HTTPS if the client used it.
    pub(super) follows_scheme: bool,
    pub(super) https_redirect: HttpsRedirect,
    /// Where `/` redirects to.
    pub(super) root_redirect: Option<UrlTemplate>,
    pub(super) redirect: Option<(StatusCode, UrlTemplate)>,
    /// The new target of requests that a pattern has matched. A whole URL redirects.
    pub(super) rewrite: Option<UrlTemplate>,
    pub(super) cors: Option<CorsPolicy>,
    pub(super) session_cookie: Option<SessionCookie>,
}

/// After these times the client gets a 504.
#[derive(Clone, Copy, Debug)]
pub struct EndpointTimeouts {
    /// For a connection to one endpoint. By default it depends on whether others remain.
    pub connect: Option<Duration>,
    /// For taking the next part of the request.
    pub send: Duration,
    /// For sending the next part of the response.
    pub read: Duration,
}

impl Default for EndpointTimeouts {
    fn default() -> Self {
        Self { connect: None, send: Duration::from_secs(60), read: Duration::from_secs(60) }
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

/// When a request without TLS is redirected.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum HttpsRedirect {
    #[default]
    Never,
    IfHostHasCertificate,
    Always,
}

/// The values of a request's cookies with this name. A browser sends one for each path that has set it.
fn cookies<'a>(headers: &'a HeaderMap, name: &'a str) -> impl Iterator<Item = &'a [u8]> {
    let pairs =
        headers.get_all(header::COOKIE).iter().flat_map(|field| field.as_bytes().split(|byte| *byte == b';'));
    pairs.filter_map(|pair| pair.trim_ascii().strip_prefix(name.as_bytes())?.strip_prefix(b"="))
}
