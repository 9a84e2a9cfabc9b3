//! Reads what a trusted load balancer says about its client in `X-Forwarded-*`.

use std::net::{IpAddr, SocketAddr};

use http::HeaderMap;
use xebec_model::trusted_proxies::TrustedProxies;

use super::headers::X_FORWARDED_FOR;

/// The client of a request from the trusted `peer`. Each proxy appends its own peer to
/// `X-Forwarded-For`, so the last address that is not trusted is the client. The client itself may
/// have written anything before that.
pub(crate) fn original_client(headers: &HeaderMap, peer: IpAddr, trusted: &TrustedProxies) -> IpAddr {
    let fields = headers.get_all(X_FORWARDED_FOR).iter().rev();
    let hops = fields.flat_map(|field| field.as_bytes().rsplit(|byte| *byte == b','));
    let mut client = peer;
    for hop in hops.map_while(parse_hop) {
        client = hop;
        if !trusted.contains(hop) {
            break;
        }
    }
    client
}

/// Some load balancers write the client's port too.
fn parse_hop(bytes: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(bytes).ok()?.trim();
    text.parse().or_else(|_| text.parse::<SocketAddr>().map(|address| address.ip())).ok()
}

/// The fields that reach the endpoint as the load balancer wrote them.
pub(crate) fn believed_fields(headers: &HeaderMap) -> HeaderMap {
    let fields = headers
        .iter()
        .filter(|(name, _)| name.as_str().starts_with("x-forwarded-") && **name != X_FORWARDED_FOR);
    fields.map(|(name, value)| (name.clone(), value.clone())).collect()
}
