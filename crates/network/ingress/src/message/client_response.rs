//! Prepares an endpoint's response for the client.

use http::{HeaderValue, Response, StatusCode, header};
use hyper::body::Incoming;
use xebec_ingress_routes::ErrorReason;

use super::headers::{set_upgrade, strip_hop_by_hop};

/// Removes the fields of the endpoint's connection, except those of an upgrade that the client has requested.
pub(crate) fn prepare_for_client(
    response: &mut Response<Incoming>,
    requested_upgrade: Option<HeaderValue>,
) -> Result<(), ErrorReason> {
    let is_upgraded = response.status() == StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    if headers.contains_key(header::TRANSFER_ENCODING) {
        // Transfer-Encoding overrides Content-Length (RFC 9112, section 6.3), as hyper has applied.
        headers.remove(header::CONTENT_LENGTH);
    }
    let accepted = headers.remove(header::UPGRADE);
    strip_hop_by_hop(headers);
    if is_upgraded {
        let unasked = ErrorReason::new(
            StatusCode::BAD_GATEWAY,
            "the endpoint switched protocols without an upgrade request",
        );
        set_upgrade(headers, accepted.unwrap_or(requested_upgrade.ok_or(unasked)?));
    }
    Ok(())
}
