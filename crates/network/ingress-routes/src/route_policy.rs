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

pub(crate) use self::canary::{CanaryBackend, CanaryRule, HeaderCondition};
pub(crate) use self::cors::{CorsDialect, CorsPolicy};
pub use self::decision::{BODY_TOO_LARGE, ErrorReason, ForwardingPlan, RouteDecision, RoutedRequest};
pub(crate) use self::decision::{to_location, to_target};
pub use self::delivery::{
    EndpointProtocol, EndpointTimeouts, EndpointVerification, RequestMirror, RetryPolicy,
};
pub use self::header_edits::field_value;
pub(crate) use self::header_edits::{HeaderEdits, editable_field};
pub(crate) use self::session_cookie::{SecureAttribute, SessionCookie};
pub(crate) use self::url_change::{PathChange, UrlRedirect};
pub(crate) use self::url_template::UrlTemplate;
use crate::access::AccessPolicy;

/// The settings of all rules of one Ingress, or of a backend of a route.
#[derive(Clone, Debug, Default)]
pub struct RoutePolicy {
    /// How long the endpoint may take.
    pub timeouts: EndpointTimeouts,
    /// The limit for a request's body.
    pub max_body_bytes: Option<u64>,
    /// Whether a body without a length is read to its end first, so that the endpoint gets a length.
    pub collects_uploads: bool,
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
    pub(crate) is_passthrough: bool,
    /// The answer to every request, if the rule cannot work.
    pub(crate) error: Option<ErrorReason>,

    /// Whether the endpoint gets HTTPS if the client used it.
    pub(crate) follows_scheme: bool,
    pub(crate) https_redirect: HttpsRedirect,
    /// Whether responses over HTTPS tell browsers to use nothing else.
    pub(crate) sends_hsts: bool,
    /// Where `/` redirects to.
    pub(crate) root_redirect: Option<UrlTemplate>,
    pub(crate) redirect: Option<(StatusCode, UrlTemplate)>,
    /// The new target of requests that a pattern has matched. A whole URL redirects.
    pub(crate) rewrite: Option<UrlTemplate>,
    pub(crate) url_redirect: Option<Arc<UrlRedirect>>,
    pub(crate) path_change: Option<PathChange>,
    pub(crate) request_edits: Vec<Arc<HeaderEdits>>,
    pub(crate) response_edits: Vec<Arc<HeaderEdits>>,
    pub(crate) cors: Option<Arc<CorsPolicy>>,
    pub(crate) session_cookie: Option<SessionCookie>,
}

/// When a request without TLS is redirected.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum HttpsRedirect {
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
