//! Gives a request the target, the host and the protocol that its rule has decided on.

use std::time::Duration;

use http::header::{self, HeaderValue};
use http::uri::{Authority, Scheme};
use http::{StatusCode, Uri, Version, request};
use hyper::body::{Body as _, Incoming};
use xebec_ingress_routes::{EndpointProtocol, ErrorReason, ForwardingPlan, RoutePolicy};

use super::request_body::RequestBody;

/// How long a client may pause in the middle of a body.
const UPLOAD_IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Changes the head, and returns the body to send.
pub(crate) fn adapt_request(
    head: &mut request::Parts,
    body: Incoming,
    policy: &RoutePolicy,
    forwarding: &ForwardingPlan<'_>,
) -> RequestBody {
    if let Some(target) = &forwarding.target {
        head.uri = target.clone().into();
    }
    if let Some(host) = &policy.endpoint_host {
        head.headers.insert(header::HOST, host.clone());
    }

    // A stream of gRPC may be quiet in either direction.
    let idle_timeout = if forwarding.protocol.is_http2 {
        UPLOAD_IDLE_TIMEOUT.max(policy.timeouts.read)
    } else {
        UPLOAD_IDLE_TIMEOUT
    };
    RequestBody::from_incoming(body, idle_timeout, policy.max_body_bytes)
}

/// Writes a head of HTTP/1.1 as the endpoint's protocol needs it.
pub(crate) fn frame_request(
    head: &mut request::Parts,
    body: &RequestBody,
    protocol: EndpointProtocol,
) -> Result<(), ErrorReason> {
    if protocol.is_http2 {
        return convert_to_http2(head, protocol.has_tls)
            .ok_or(ErrorReason::new(StatusCode::BAD_REQUEST, "invalid host"));
    }
    if !body.is_end_stream() && body.size_hint().exact().is_none() {
        // Without this, hyper would drop the body of a GET.
        head.headers.insert(header::TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
    }
    Ok(())
}

fn convert_to_http2(head: &mut request::Parts, has_tls: bool) -> Option<()> {
    let mut parts = std::mem::take(&mut head.uri).into_parts();
    parts.scheme = Some(if has_tls { Scheme::HTTPS } else { Scheme::HTTP });
    parts.authority = Some(Authority::try_from(head.headers.remove(header::HOST)?.as_bytes()).ok()?);
    head.uri = Uri::from_parts(parts).ok()?;
    head.version = Version::HTTP_2;
    head.headers.insert(header::TE, HeaderValue::from_static("trailers"));
    Some(())
}
