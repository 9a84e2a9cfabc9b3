//! Decides what becomes of a request that has found its rule. The caller provides chance, and carries the decision out.

use std::net::SocketAddr;

use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderValue, Method, StatusCode, header, request};
use xebec_traffic::IngressFault;

use super::{EndpointProtocol, HttpsRedirect, SessionCookie, UrlTemplate, field_value};
use crate::acme::CHALLENGE_PATH;
use crate::ingress_table::normalize_host;
use crate::path_normalization::normalize_path;
use crate::path_readings::may_climb;
use crate::pattern::BoundedRegex;
use crate::{IngressBackend, IngressTable};

/// The status and reason of an error response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ErrorReason {
    /// The status of the response.
    pub status: StatusCode,
    /// The cause, for the body of the response and the access log.
    pub text: &'static str,
    /// The cause, for the counts of requests.
    pub fault: IngressFault,
}

impl ErrorReason {
    /// An error with this status and cause.
    #[must_use]
    pub const fn new(status: StatusCode, text: &'static str) -> Self {
        Self { status, text, fault: IngressFault::OwnAnswer }
    }

    /// The same error, counted under a cause that `why` can explain.
    #[must_use]
    pub const fn with_fault(self, fault: IngressFault) -> Self {
        Self { fault, ..self }
    }
}

/// The answer to a body beyond the rule's limit.
pub const BODY_TOO_LARGE: ErrorReason =
    ErrorReason::new(StatusCode::PAYLOAD_TOO_LARGE, "the request body is larger than the Ingress allows")
        .with_fault(IngressFault::BodyTooLarge);
const RESTRICTION_NOT_ENFORCED: ErrorReason = ErrorReason::new(
    StatusCode::FORBIDDEN,
    "the Ingress asks for an access restriction that is not enforced",
);
const INVALID_TARGET: ErrorReason =
    ErrorReason::new(StatusCode::BAD_REQUEST, "the rewritten path is invalid or contains \"..\"");

/// What a decision depends on.
pub struct RoutedRequest<'a> {
    /// The head, with the host in the field `Host`.
    pub head: &'a request::Parts,
    /// Whether the client used TLS, to the ingress or to a trusted load balancer.
    pub is_https: bool,
    /// The size of the body, as far as the head tells it.
    pub body_bytes: u64,
    /// A random number.
    pub random: u32,
}

impl RoutedRequest<'_> {
    pub(crate) fn host(&self) -> &str {
        self.head.headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default()
    }

    /// Only in the spelling that no endpoint reads as another path.
    fn is_acme_challenge(&self) -> bool {
        self.head.uri.path().strip_prefix(CHALLENGE_PATH).is_some_and(|token| {
            token.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        })
    }

    pub(crate) fn target(&self) -> &str {
        self.head
            .uri
            .path_and_query()
            .map(PathAndQuery::as_str)
            .filter(|it| it.starts_with('/'))
            .unwrap_or("/")
    }
}

/// What to do with a request.
pub enum RouteDecision<'a> {
    /// Answer with this status and `Location`.
    Redirect(StatusCode, HeaderValue),
    /// Answer a preflight of CORS with 204 and these fields.
    Preflight(HeaderMap),
    /// Send it to an endpoint.
    Forward(ForwardingPlan<'a>),
}

/// Where a request goes.
pub struct ForwardingPlan<'a> {
    /// The rule's own backend, or its canary.
    pub backend: &'a IngressBackend,
    /// The index of the endpoint that has the client's session.
    pub session: Option<usize>,
    /// The path and query, if they change.
    pub target: Option<PathAndQuery>,
    /// What the endpoints speak.
    pub protocol: EndpointProtocol,
    rule: &'a IngressBackend,
    is_https: bool,
}

impl ForwardingPlan<'_> {
    /// The `Set-Cookie` for a response of this endpoint, if a session starts or moves.
    #[must_use]
    pub fn new_session_cookie(&self, endpoint: SocketAddr) -> Option<HeaderValue> {
        let cookie = self.rule.session_cookie_for(self.backend)?;
        let path = self.rule.cookie_path.as_deref().or(self.backend.cookie_path.as_deref());
        let is_new = self
            .session
            .is_none_or(|index| cookie.changes_on_failure && self.backend.endpoints[index] != endpoint);
        is_new.then(|| cookie.to_field(endpoint, path.unwrap_or("/"), self.is_https))?
    }
}

impl IngressBackend {
    /// Applies the policy of this rule of `table`.
    ///
    /// # Errors
    /// The error that the client gets.
    pub fn decide(
        &self,
        request: &RoutedRequest<'_>,
        table: &IngressTable,
    ) -> Result<RouteDecision<'_>, ErrorReason> {
        let policy = &self.policy;
        let head = request.head;
        if self.is_refused {
            return Err(RESTRICTION_NOT_ENFORCED);
        }
        policy.error.map_or(Ok(()), Err)?;
        if policy.max_body_bytes.is_some_and(|limit| request.body_bytes > limit) {
            return Err(BODY_TOO_LARGE);
        }
        // A browser follows no redirect of a preflight.
        if head.method == Method::OPTIONS
            && let Some(fields) = policy.cors.as_ref().and_then(|cors| cors.answer_preflight(&head.headers))
        {
            return Ok(RouteDecision::Preflight(fields));
        }
        if let Some((status, url)) = self.find_redirect(request, table) {
            return Ok(RouteDecision::Redirect(status, to_location(url)?));
        }

        let target = self
            .rewrite()
            .map(|(target, pattern)| target.expand_with_query(request, pattern))
            .or_else(|| Some(policy.path_change.as_ref()?.apply(request)))
            .map(to_target)
            .transpose()?;
        let (backend, session) = self.choose_backend(request);
        let mut protocol = backend.service_protocol.unwrap_or(policy.protocol);
        protocol.has_tls |= policy.follows_scheme && request.is_https;
        Ok(RouteDecision::Forward(ForwardingPlan {
            backend,
            session,
            target,
            protocol,
            rule: self,
            is_https: request.is_https,
        }))
    }

    /// The `Strict-Transport-Security` for responses over TLS.
    #[must_use]
    pub fn hsts(&self, host: &str, table: &IngressTable) -> Option<HeaderValue> {
        let is_sent = self.policy.sends_hsts && !table.omits_hsts && table.has_tls(&normalize_host(host));
        is_sent.then(|| HeaderValue::from_static("max-age=31536000; includeSubDomains"))
    }

    fn rewrite(&self) -> Option<(&UrlTemplate, &BoundedRegex)> {
        if !self.is_rewritten {
            return None;
        }
        self.policy.rewrite.as_ref().zip(self.pattern.as_deref())
    }

    fn find_redirect(
        &self,
        request: &RoutedRequest<'_>,
        table: &IngressTable,
    ) -> Option<(StatusCode, String)> {
        let policy = &self.policy;
        let pattern = self.pattern.as_deref();
        let path = || normalize_path(request.head.uri.path());
        let host = || normalize_host(request.host());
        if let Some(url) = policy.root_redirect.as_ref()
            && path() == "/"
        {
            return Some((StatusCode::FOUND, url.expand(request, None)));
        }
        if let Some(redirect) = &policy.url_redirect {
            return Some((redirect.status, redirect.location(request)));
        }
        if let Some((status, url)) = &policy.redirect {
            return Some((*status, url.expand(request, pattern)));
        }
        if let Some((url, pattern)) = self.rewrite().filter(|(url, _)| url.is_absolute) {
            return Some((StatusCode::FOUND, url.expand_with_query(request, pattern)));
        }
        let needs_https = match policy.https_redirect {
            _ if request.is_https => false,
            HttpsRedirect::Never => false,
            HttpsRedirect::IfHostHasCertificate => table.has_tls(&host()),
            HttpsRedirect::Always => true,
        };

        (needs_https && !request.is_acme_challenge())
            .then(|| (StatusCode::PERMANENT_REDIRECT, format!("https://{}{}", host(), request.target())))
    }

    /// A canary's own cookie comes before that of this rule.
    fn session_cookie_for<'a>(&'a self, backend: &'a Self) -> Option<&'a SessionCookie> {
        let of_ingresses = backend.policy.session_cookie.as_ref().or(self.policy.session_cookie.as_ref());
        of_ingresses.or(backend.service_cookie.as_deref())
    }

    /// A session comes before a canary's rule. A canary without endpoints gets nothing.
    fn choose_backend(&self, request: &RoutedRequest<'_>) -> (&Self, Option<usize>) {
        let headers = &request.head.headers;
        let canary = self.canary.get().filter(|canary| {
            !canary.backend.endpoints.is_empty() || canary.backend.external_server.is_some()
        });
        for backend in [self].into_iter().chain(canary.map(|canary| &*canary.backend)) {
            let cookie = self.session_cookie_for(backend);
            if let Some(index) = cookie.and_then(|cookie| cookie.find_endpoint(headers, &backend.endpoints)) {
                return (backend, Some(index));
            }
        }
        (
            canary.filter(|canary| canary.rule.takes(headers, request.random)).map_or(self, |it| &it.backend),
            None,
        )
    }
}

/// A browser reads a path that starts with two slashes as another host.
pub(crate) fn to_location(url: String) -> Result<HeaderValue, ErrorReason> {
    let url = if url.starts_with('/') { format!("/{}", url.trim_start_matches(['/', '\\'])) } else { url };
    field_value(&url).ok_or(INVALID_TARGET)
}

/// `/files(.*)` to `/public/$1` must not turn `/files../secret` into a way out of `/public`.
pub(crate) fn to_target(target: String) -> Result<PathAndQuery, ErrorReason> {
    let target = PathAndQuery::try_from(target).map_err(|_| INVALID_TARGET)?;
    if may_climb(target.path()) { Err(INVALID_TARGET) } else { Ok(target) }
}
