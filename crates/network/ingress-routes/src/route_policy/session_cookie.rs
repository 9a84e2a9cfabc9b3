//! Keeps a browser with one endpoint. The cookie is a hash of that endpoint, so every ingress pod reads it alike, and it can
//! select only among the endpoints of the rule.

use std::net::{IpAddr, SocketAddr};

use http::{HeaderMap, HeaderValue};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{cookies, field_value};

/// How many cookies of the same name are tried.
const MAX_COOKIES: usize = 4;

#[derive(Clone, Debug)]
pub(crate) struct SessionCookie {
    pub(crate) name: String,
    /// By default, that of the rule.
    pub(crate) path: Option<String>,
    /// Further attributes, each after `; `.
    pub(crate) attributes: String,
    pub(crate) secure: SecureAttribute,
    pub(crate) is_http_only: bool,
    /// Whether a session stays with the endpoint that stood in for its own.
    pub(crate) changes_on_failure: bool,
}

/// When a cookie is `Secure`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SecureAttribute {
    Never,
    OverHttps,
    Always,
}

impl SessionCookie {
    /// The index of the endpoint that the request's cookie names.
    pub(super) fn find_endpoint(&self, headers: &HeaderMap, endpoints: &[SocketAddr]) -> Option<usize> {
        cookies(headers, &self.name).take(MAX_COOKIES).find_map(|value| {
            let wanted = u64::from_str_radix(str::from_utf8(value).ok()?, 16).ok()?;
            endpoints.iter().position(|endpoint| hash(*endpoint) == wanted)
        })
    }

    pub(super) fn to_field(
        &self,
        endpoint: SocketAddr,
        rule_path: &str,
        is_https: bool,
    ) -> Option<HeaderValue> {
        let Self { name, attributes, .. } = self;
        let path = self.path.as_deref().unwrap_or(rule_path);
        let is_secure = match self.secure {
            SecureAttribute::Never => false,
            SecureAttribute::OverHttps => is_https,
            SecureAttribute::Always => true,
        };
        let secure = if is_secure { "; Secure" } else { "" };
        let http_only = if self.is_http_only { "; HttpOnly" } else { "" };
        field_value(&format!("{name}={:016x}; Path={path}{attributes}{secure}{http_only}", hash(endpoint)))
    }
}

fn hash(endpoint: SocketAddr) -> u64 {
    let address = match endpoint.ip() {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    };
    xxh3_64_with_seed(&address.octets(), endpoint.port().into())
}
