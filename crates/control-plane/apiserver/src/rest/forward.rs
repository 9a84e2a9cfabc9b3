//! Passes a request on to another server and its answer back, for `proxy` subresources and aggregated APIs.
//!
//! The caller's credentials, and headers that claim an identity, never leave the master. The caller gets a
//! raw connection only after the server has agreed to an upgrade. The exchange ends when the caller's
//! credentials are revoked.

mod revocable_body;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use futures::future::BoxFuture;
use http::header::{AUTHORIZATION, CONNECTION, COOKIE, HOST, UPGRADE};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_shares::SharePermit;

use self::revocable_body::RevocableBody;
use super::websocket_token;
use crate::open_requests::LazyAnswer;
use crate::outbound::{ConnectionPool, Destination};
use crate::{ApiServer, RequestContext};

/// Headers that describe one connection (RFC 9110, section 7.6.1).
const HOP_BY_HOP: [&str; 9] = [
    "connection",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];
/// How the names of headers with credentials or an identity begin.
const IDENTITY_PREFIXES: [&str; 3] = ["authorization", "impersonate-", "x-remote-"];

/// A request that is safe to pass on.
pub(super) struct ForwardedRequest {
    request: Request,
    upgrade: Option<OnUpgrade>,
}

impl ForwardedRequest {
    /// The caller's request, with its query, for `path` on `host`.
    pub(super) fn new(original: Request, host: &str, path: &str) -> Result<Self, ApiError> {
        let (mut parts, body) = original.into_parts();
        let uri = parts.uri.query().map_or_else(|| path.to_owned(), |query| format!("{path}?{query}"));
        let request = Request::builder().method(parts.method).uri(uri).header(HOST, host).body(body);
        let mut request =
            request.map_err(|error| bad_request(format!("the request cannot be passed on: {error}")))?;
        let upgrade = parts.extensions.remove::<OnUpgrade>();
        remove_hop_by_hop(&mut parts.headers, upgrade.is_some());
        remove_identity(&mut parts.headers);
        // HTTP/2 may split the cookies; HTTP/1.1 allows one header.
        let cookies: Vec<&[u8]> = parts.headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes).collect();
        let cookies = cookies.join(&b"; "[..]);
        replace(&mut parts.headers, COOKIE, &cookies);
        parts.headers.remove(HOST);
        request.headers_mut().extend(parts.headers);
        Ok(Self { request, upgrade })
    }

    pub(super) fn headers_mut(&mut self) -> &mut HeaderMap {
        self.request.headers_mut()
    }

    /// Returns the answer once its headers have arrived. It takes as long as the caller waits. The `slot` is held
    /// until the exchange ends.
    pub(super) async fn send(
        self,
        server: &ApiServer,
        ctx: &RequestContext,
        pool: &ConnectionPool,
        destination: Destination,
        slot: Arc<SharePermit>,
    ) -> Result<Response, ApiError> {
        debug_assert!(!self.request.headers().contains_key(AUTHORIZATION), "credentials are never passed on");
        let mut revoked = server.authentication().credentials_revoked(ctx);
        let mut answer = tokio::select! {
            answer = pool.send(Some(server.outbound()), destination, self.request) => answer.map_err(unreachable)?,
            refusal = &mut revoked => return Err(refusal),
        };
        let is_upgraded = answer.status() == StatusCode::SWITCHING_PROTOCOLS;
        if is_upgraded {
            let caller = self.upgrade.ok_or_else(|| unreachable("the server switched protocols unasked"))?;
            let copying = copy_upgraded(
                caller,
                hyper::upgrade::on(&mut answer),
                server.authentication().credentials_revoked(ctx),
                slot.clone(),
            );
            tokio::spawn(server.settings().shutdown.clone().run_until_cancelled_owned(copying));
        }
        let (mut parts, body) = answer.into_parts();
        remove_hop_by_hop(&mut parts.headers, is_upgraded);
        parts.extensions.insert(LazyAnswer::Stream);
        parts.version = http::Version::default();
        Ok(Response::from_parts(parts, Body::new(RevocableBody::new(body, revoked, slot))))
    }
}

/// The verb that a method needs on one object.
pub(super) fn object_verb(method: &Method) -> Result<&'static str, ApiError> {
    Ok(match method.as_str() {
        "GET" | "HEAD" => "get",
        "POST" => "create",
        "PUT" => "update",
        "PATCH" => "patch",
        "DELETE" => "delete",
        "OPTIONS" => "options",
        _ => {
            return Err(ApiError::new(
                Reason::MethodNotAllowed,
                format!("{method} requests are not passed on"),
            ));
        }
    })
}

/// The error for a server that cannot be reached.
pub(super) fn unreachable(detail: impl std::fmt::Display) -> ApiError {
    unavailable(format!("error trying to reach service: {detail}"))
}

/// A 503 without `Retry-After`, which would make clients repeat even a write that has arrived.
pub(super) fn unavailable(message: String) -> ApiError {
    let mut error = ApiError::new(Reason::ServiceUnavailable, message);
    error.details.insert("retryAfterSeconds", 0.into());
    error
}

/// The comma-separated items of all headers with this name.
pub(super) fn header_tokens<'a>(
    headers: &'a HeaderMap,
    name: &str,
) -> impl Iterator<Item = &'a str> + use<'a> {
    let lists = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    lists.flat_map(|list| list.split(',')).map(str::trim).filter(|token| !token.is_empty())
}

/// Sets a header, or removes it if the value is empty or invalid.
pub(super) fn replace(headers: &mut HeaderMap, name: HeaderName, value: &[u8]) {
    match HeaderValue::from_bytes(value) {
        Ok(value) if !value.is_empty() => headers.insert(name, value),
        _ => headers.remove(name),
    };
}

fn remove_hop_by_hop(headers: &mut HeaderMap, keeps_upgrade: bool) {
    let upgrade = headers.remove(UPGRADE);
    let listed: Vec<String> = header_tokens(headers, CONNECTION.as_str()).map(str::to_owned).collect();
    for name in listed.iter().map(String::as_str).chain(HOP_BY_HOP) {
        headers.remove(name);
    }
    if keeps_upgrade && let Some(upgrade) = upgrade {
        headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
        headers.insert(UPGRADE, upgrade);
    }
}

fn remove_identity(headers: &mut HeaderMap) {
    let is_identity = |name: &&HeaderName| IDENTITY_PREFIXES.iter().any(|it| name.as_str().starts_with(it));
    for name in headers.keys().filter(is_identity).cloned().collect::<Vec<_>>() {
        headers.remove(name);
    }
    websocket_token::take(headers);
}

/// Copies until either side closes, so that a server cannot hold the connection of a caller who left.
async fn copy_upgraded(
    caller: OnUpgrade,
    server: OnUpgrade,
    revoked: BoxFuture<'static, ApiError>,
    _slot: Arc<SharePermit>,
) {
    let Ok((caller, server)) = tokio::try_join!(caller, server) else { return };
    let (mut from_caller, mut to_caller) = tokio::io::split(TokioIo::new(caller));
    let (mut from_server, mut to_server) = tokio::io::split(TokioIo::new(server));
    tokio::select! {
        _ = tokio::io::copy(&mut from_caller, &mut to_server) => {}
        _ = tokio::io::copy(&mut from_server, &mut to_caller) => {}
        _ = revoked => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_end_to_end_headers_without_an_identity_are_passed_on() {
        let mut request = Request::builder().uri("/proxy/a?b=c");
        for (name, value) in [
            ("authorization", "Bearer secret"),
            ("proxy-authorization", "Basic secret"),
            ("impersonate-user", "jane"),
            ("x-remote-group", "system:masters"),
            ("sec-websocket-protocol", "base64url.bearer.authorization.k8s.io.c2VjcmV0, chat"),
            ("connection", "close, X-Hop"),
            ("x-hop", "1"),
            ("host", "master"),
            ("cookie", "a=1"),
            ("cookie", "b=2"),
        ] {
            request = request.header(name, value);
        }
        let request = request.body(Body::empty()).expect("a request");
        let request = ForwardedRequest::new(request, "web", "/a").expect("valid").request;
        let mut headers: Vec<_> =
            request.headers().iter().map(|(name, value)| format!("{name}={value:?}")).collect();
        headers.sort();
        assert_eq!(headers.join(" "), r#"cookie="a=1; b=2" host="web" sec-websocket-protocol="chat""#);
        assert_eq!(request.uri(), "/a?b=c");
    }
}
