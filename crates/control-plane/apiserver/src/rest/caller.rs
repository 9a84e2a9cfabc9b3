//! The first step of every REST request: authenticates the user, sets the deadline, and starts the audit
//! trail. For paths that are not resources it also authorizes, and takes a seat.
//!
//! Only health and version accept anonymous requests.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http::header::{CACHE_CONTROL, HeaderValue, USER_AGENT};
use http::request::Parts;
use http::{HeaderMap, HeaderName};
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::time::parse_go_duration;

use super::query::Query;
use super::request_info::RequestInfo;
use super::streams::WatchSocket;
use super::{Reply, RestApi, websocket_token};
use crate::audit::AuditTrail;
use crate::authentication::request_identity;
use crate::request::option_parsing::MAX_MANAGER_BYTES;
use crate::{AccessRequest, RequestContext};

/// Paths that need no authentication.
const PUBLIC: [&str; 4] = ["/healthz", "/livez", "/readyz", "/version"];

/// Authenticates a request and adds its [`RequestContext`] to the extensions.
pub(super) async fn admit(State(api): State<Arc<RestApi>>, request: Request, next: Next) -> Response {
    let reply = Reply::for_request(&request);
    let (mut parts, body) = request.into_parts();
    websocket_token::move_to_authorization(&mut parts.headers);
    let uri = parts.uri.clone();
    let audit = AuditTrail::begin(api.server.settings(), &parts);
    let info = RequestInfo::parse(&parts.method, &uri);
    let attributes = info.attributes();
    let identified = identify(&api, &parts, &attributes, &audit).await;
    audit.record_target(&attributes, &info.version);
    let context = identified.as_ref().ok().and_then(Option::as_ref);
    let audit_id = context.and_then(|context| HeaderValue::from_str(&context.audit_id).ok());
    let flow =
        context.and_then(|context| api.server.priority_levels().flow_headers(&context.user, &attributes));
    let served = match identified {
        Ok(context) => serve(&api, context, &attributes, Request::from_parts(parts, body), next).await,
        Err(error) => Err(error),
    };
    let mut response =
        served.inspect_err(|error| audit.record_error(error)).unwrap_or_else(|error| reply.fail(&error));
    let headers = response.headers_mut();
    headers.extend(audit_id.map(|id| (HeaderName::from_static("audit-id"), id)));
    headers.extend(flow.into_iter().flatten());
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-cache, private"));
    WatchSocket::switch_protocols(audit.finish(response))
}

async fn serve(
    api: &RestApi,
    context: Option<RequestContext>,
    attributes: &AccessRequest<'_>,
    mut request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let Some(context) = context else { return Ok(next.run(request).await) };
    let open = api.server.open_requests().open(&context.user, request.method().is_safe())?;
    let mut _running_slot = None;
    let mut _seat = None;
    if !attributes.path.is_empty() {
        if !is_public(attributes.path) {
            let path = AccessRequest::for_path(attributes.verb, attributes.path);
            api.server.access_control().check_access(&context, &path).await?;
            _running_slot = api.server.user_slots().acquire_running_slot(&context).await?;
        }
        _seat = api.server.priority_levels().acquire_seat(&context, attributes).await?;
    }
    request.extensions_mut().insert(context);
    open.count_answer(next.run(request).await)
}

async fn identify(
    api: &RestApi,
    parts: &Parts,
    attributes: &AccessRequest<'_>,
    audit: &AuditTrail,
) -> Result<Option<RequestContext>, ApiError> {
    let path = parts.uri.path();
    let headers = &parts.headers;
    if is_public(path) && !request_identity::has_credentials(&parts.extensions, headers) {
        return Ok(None);
    }
    let timeout = match parse_timeout(Query::from_uri(&parts.uri).get("timeout")) {
        // The query may be meant for a server behind a proxy.
        Err(_) if attributes.is_long_running() => None,
        parsed => parsed?,
    };
    let authentication = api.server.authentication();
    let access = api.server.access_control();
    let mut context =
        request_identity::identify(authentication, access, &parts.extensions, headers, timeout, audit)
            .await?;
    if let Some(manager) = user_agent(headers) {
        context.field_manager = manager;
    }
    Ok(Some(context))
}

fn is_public(path: &str) -> bool {
    let mut rests = PUBLIC.into_iter().filter_map(|public| path.strip_prefix(public));
    rests.any(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The field manager for requests that name none: the client's program name.
fn user_agent(headers: &HeaderMap) -> Option<String> {
    let agent = headers.get(USER_AGENT)?.to_str().ok()?;
    let name = agent.split('/').next().filter(|name| !name.is_empty() && name.len() <= MAX_MANAGER_BYTES)?;
    Some(name.to_owned())
}

/// `None` stands for the default.
fn parse_timeout(text: &str) -> Result<Option<Duration>, ApiError> {
    let nanos = if text.is_empty() { Some(0) } else { parse_go_duration(text) };
    let nanos = nanos.ok_or_else(|| {
        bad_request("invalid timeout specified in the request URL: write it like 30s or 1m30s")
    })?;
    Ok((nanos > 0).then(|| Duration::from_nanos(nanos.unsigned_abs())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn go_durations_are_parsed() {
        for (text, expected) in [
            ("32s", Some(Duration::from_secs(32))),
            ("1m30s", Some(Duration::from_secs(90))),
            ("250ms", Some(Duration::from_millis(250))),
            ("1.5h", Some(Duration::from_secs(5400))),
            ("0s", None),
            ("", None),
            ("-1us", None),
        ] {
            assert_eq!(parse_timeout(text).expect(text), expected, "{text}");
        }
        for text in ["5", "s", "5 s", "99999999999999999999999h"] {
            assert!(parse_timeout(text).is_err(), "{text}");
        }
    }
}
