//! What a rule does with its requests, besides naming a Service. The default changes nothing.
//!
//! Annotations and the filters of the Gateway API both become these types.

mod canary;
mod cors;
mod decision;
mod delivery;
mod header_edits;
mod session_cookie;
mod url_change;
mod url_template;

use std::sync::Arc;

use http::{HeaderMap, HeaderValue, StatusCode, header};

pub(super) use self::canary::{CanaryBackend, CanaryRule, HeaderCondition};
pub(super) use self::cors::{CorsDialect, CorsPolicy};
pub use self::decision::{BODY_TOO_LARGE, ErrorReason, ForwardingPlan, RouteDecision, RoutedRequest};
pub(super) use self::decision::{to_location, to_target};
pub use self::delivery::{
    EndpointProtocol, EndpointTimeouts, EndpointVerification, RequestMirror, RetryPolicy,
};
pub(super) use self::header_edits::{HeaderEdits, editable_field};
pub(super) use self::session_cookie::SessionCookie;
pub(super) use self::url_change::{PathChange, UrlRedirect};
pub(super) use self::url_template::UrlTemplate;
use super::access::AccessPolicy;

/// The settings of all rules of one Ingress, or of a backend of a route.
#[derive(Clone, Debug, Default)]
pub struct RoutePolicy {
    /// How long the endpoint may take.
    pub timeouts: EndpointTimeouts,
    /// The limit for a request's body.
    pub max_body_bytes: Option<u64>,
    /// The `Host` that the endpoint gets in place of the client's.
    pub endpoint_host: Option<HeaderValue>,
    /// What the endpoints speak.
    pub protocol: EndpointProtocol,
    /// Without it, any certificate of an endpoint is accepted.
    pub verification: Option<Arc<EndpointVerification>>,
    /// When a request is sent again.
    pub retry: Option<RetryPolicy>,
    /// Who gets copies.
    pub mirrors: Vec<RequestMirror>,
    /// Who may use the rule.
    pub access: Option<Arc<AccessPolicy>>,
    /// Whether the endpoint ends TLS itself.
    pub(super) is_passthrough: bool,
    /// The answer to every request, if the rule cannot work.
    pub(super) error: Option<ErrorReason>,

    /// Whether the endpoint gets HTTPS if the client used it.
    pub(super) follows_scheme: bool,
    pub(super) https_redirect: HttpsRedirect,
    /// Where `/` redirects to.
    pub(super) root_redirect: Option<UrlTemplate>,
    pub(super) redirect: Option<(StatusCode, UrlTemplate)>,
    /// The new target of requests that a pattern has matched. A whole URL redirects.
    pub(super) rewrite: Option<UrlTemplate>,
    pub(super) url_redirect: Option<Arc<UrlRedirect>>,
    pub(super) path_change: Option<PathChange>,
    pub(super) request_edits: Vec<Arc<HeaderEdits>>,
    pub(super) response_edits: Vec<Arc<HeaderEdits>>,
    pub(super) cors: Option<Arc<CorsPolicy>>,
    pub(super) session_cookie: Option<SessionCookie>,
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
