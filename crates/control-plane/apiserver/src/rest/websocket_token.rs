//! Browsers cannot set headers on a WebSocket, so they send their token as a subprotocol.
//!
//! The token leaves the list of protocols at once: no answer, error or forwarded request repeats it.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::header::{AUTHORIZATION, SEC_WEBSOCKET_PROTOCOL};
use http::{HeaderMap, HeaderValue};

use super::forward::{header_tokens, replace};

const PROTOCOL_PREFIX: &str = "base64url.bearer.authorization.k8s.io.";

/// Makes the token the `authorization` header, unless there is one. A malformed token fails there.
pub(super) fn move_to_authorization(headers: &mut HeaderMap) {
    if !headers.contains_key(SEC_WEBSOCKET_PROTOCOL) {
        return;
    }
    let Some(encoded) = take(headers) else { return };
    let token = URL_SAFE_NO_PAD.decode(encoded).ok();
    let header = token.and_then(|token| HeaderValue::try_from([b"Bearer ", &token[..]].concat()).ok());
    headers.entry(AUTHORIZATION).or_insert(header.unwrap_or(HeaderValue::from_static("malformed")));
}

/// Removes all tokens from the protocols, and returns the first, still encoded.
pub(super) fn take(headers: &mut HeaderMap) -> Option<String> {
    let protocols = || header_tokens(headers, SEC_WEBSOCKET_PROTOCOL.as_str());
    let token = protocols().find_map(|protocol| protocol.strip_prefix(PROTOCOL_PREFIX)).map(str::to_owned);
    let others: Vec<_> = protocols().filter(|protocol| !protocol.starts_with(PROTOCOL_PREFIX)).collect();
    let others = others.join(", ");
    replace(headers, SEC_WEBSOCKET_PROTOCOL, others.as_bytes());
    token
}
