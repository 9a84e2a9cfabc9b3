//! Rewrites header fields of forwarded messages: removes the fields of a single connection, and
//! adds those that tell the endpoint about the client.

use http::header::{self, HeaderMap, HeaderName, HeaderValue};
use http::uri::PathAndQuery;
use http::{Request, Uri, Version, request};

const X_REAL_IP: HeaderName = HeaderName::from_static("x-real-ip");
pub(super) const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const X_FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
const X_FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
const X_FORWARDED_PORT: HeaderName = HeaderName::from_static("x-forwarded-port");

/// The fields that [`prepare_for_endpoint`] and [`add_forwarded_port`] add.
const ADDED_FIELDS: usize = 5;
/// Fields that `Connection` cannot remove. A client could otherwise hide them from the endpoint.
static PROTECTED: [HeaderName; 6] =
    [header::HOST, X_REAL_IP, X_FORWARDED_FOR, X_FORWARDED_HOST, X_FORWARDED_PROTO, header::CONTENT_LENGTH];

/// The options in the `Connection` fields.
fn connection_options(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    let values = headers.get_all(header::CONNECTION).iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).map(str::trim)
}

/// Whether a field belongs to one connection even if `Connection` does not name it.
fn is_hop_by_hop(name: &str) -> bool {
    matches!(
        name,
        "connection" | "keep-alive" | "proxy-connection" | "te" | "trailer" | "transfer-encoding" | "upgrade"
    )
}

/// Removes the fields that belong to the connection of the message.
pub(crate) fn strip_hop_by_hop(headers: &mut HeaderMap) {
    // Most messages name no other field, and collect nothing here.
    let named: Vec<HeaderName> = connection_options(headers)
        .filter(|name| !is_hop_by_hop(name))
        .filter_map(|name| name.parse().ok())
        .collect();
    for name in named.iter().filter(|name| !PROTECTED.contains(name)) {
        headers.remove(name);
    }
    while let Some(name) = headers.keys().find(|name| is_hop_by_hop(name.as_str())).cloned() {
        headers.remove(name);
    }
}

/// The protocol that a request asks to switch to. An `Upgrade` that `Connection` does not name was forwarded by a proxy that
/// does not support it, and is ignored. So is one to HTTP/2 or TLS, whose further requests would pass no rule.
fn requested_upgrade(version: Version, headers: &HeaderMap) -> Option<HeaderValue> {
    if version != Version::HTTP_11 {
        return None;
    }
    let value = headers.get(header::UPGRADE)?;
    connection_options(headers).find(|option| option.eq_ignore_ascii_case("upgrade"))?;
    match value.to_str().ok()?.to_ascii_lowercase().as_str() {
        "websocket" => Some(HeaderValue::from_static("websocket")),
        names => (!["h2", "http", "tls"].iter().any(|name| names.contains(name))).then(|| value.clone()),
    }
}

/// Adds the fields that request or accept an upgrade.
pub(crate) fn set_upgrade(headers: &mut HeaderMap, protocol: HeaderValue) {
    headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
    headers.insert(header::UPGRADE, protocol);
}

/// Whether the fields for the endpoint say that the client used TLS.
pub(crate) fn is_forwarded_https(headers: &HeaderMap) -> bool {
    let first = headers.get(X_FORWARDED_PROTO).and_then(|value| value.to_str().ok()?.split(',').next());
    first.is_some_and(|scheme| ["https", "wss"].iter().any(|name| scheme.trim().eq_ignore_ascii_case(name)))
}

/// Adds the port of the client's URL, unless a load balancer has. The ingress listens on another one.
pub(crate) fn add_forwarded_port(headers: &mut HeaderMap, is_https: bool) {
    let host = headers.get(X_FORWARDED_HOST).and_then(|host| host.to_str().ok());
    let port = host.and_then(|host| host.rsplit_once(':')?.1.parse::<u16>().ok());
    let default = HeaderValue::from_static(if is_https { "443" } else { "80" });
    headers.entry(X_FORWARDED_PORT).or_insert(port.map_or(default, HeaderValue::from));
}

/// The requested host with its port. HTTP/2 has it in a separate field.
pub(crate) fn host<T>(request: &Request<T>) -> &str {
    let field = || request.headers().get(header::HOST).and_then(|host| host.to_str().ok());
    request.uri().authority().map(|authority| authority.as_str()).or_else(field).unwrap_or("")
}

/// Whether only a proxy may set this field. It also covers `Proxy`, which CGI programs copy into
/// the environment variable HTTP_PROXY. CGI and many other endpoints treat an underscore as a
/// hyphen, so this does too.
fn is_proxy_field(name: &HeaderName) -> bool {
    let name = name.as_str().as_bytes();
    let has_prefix = |known: &[u8]| {
        let mut pairs = name.iter().zip(known);
        name.len() >= known.len()
            && pairs.all(|(byte, known)| byte == known || (*byte == b'_' && *known == b'-'))
    };
    let is = |known: &[u8]| name.len() == known.len() && has_prefix(known);
    has_prefix(b"x-forwarded-") || is(b"x-real-ip") || is(b"forwarded") || is(b"proxy")
}

fn strip_proxy_fields(headers: &mut HeaderMap) {
    let proxy_fields: Vec<HeaderName> = headers.keys().filter(|name| is_proxy_field(name)).cloned().collect();
    for name in &proxy_fields {
        headers.remove(name);
    }
}

/// Joins the cookie fields of an HTTP/2 request. HTTP/1.1 has one field, and many endpoints read
/// only the first or join them wrongly (RFC 9113, section 8.2.3).
fn join_cookies(headers: &mut HeaderMap) {
    let parts: Vec<&[u8]> = headers.get_all(header::COOKIE).iter().map(HeaderValue::as_bytes).collect();
    if parts.len() < 2 {
        return;
    }
    let joined = HeaderValue::from_bytes(&parts.join(&b"; "[..]));
    headers.insert(header::COOKIE, joined.expect("valid values joined by a semicolon are valid"));
}

/// Whether all host fields of a request are valid. An endpoint could read an invalid one as another
/// host than the one that selected the rule.
pub(crate) fn has_valid_host<T>(request: &Request<T>) -> bool {
    let authority = request.uri().authority().map(|authority| authority.as_str().as_bytes());
    let fields = request.headers().get_all(header::HOST).iter().map(HeaderValue::as_bytes);
    authority.into_iter().chain(fields).all(is_host)
}

/// Whether the text has only characters of a `uri-host` with a port (RFC 9110, section 7.2),
/// including an address in brackets. Empty text means no host.
fn is_host(text: &[u8]) -> bool {
    text.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-._~!$&'()*+,;=%:[]".contains(byte))
}

/// Rewrites a request for an endpoint. Replaces fields in which the client describes itself, as
/// these may be forged.
pub(crate) fn prepare_for_endpoint(head: &mut request::Parts, client: &HeaderValue, tls: bool) {
    let host = match head.uri.authority() {
        Some(authority) => HeaderValue::from_str(authority.as_str()).ok(),
        None => head.headers.get(header::HOST).filter(|host| host.to_str().is_ok()).cloned(),
    };
    let upgrade = requested_upgrade(head.version, &head.headers);
    strip_hop_by_hop(&mut head.headers);
    strip_proxy_fields(&mut head.headers);
    head.headers.reserve(ADDED_FIELDS);
    if let Some(protocol) = upgrade {
        set_upgrade(&mut head.headers, protocol);
    }
    if head.version == Version::HTTP_2 {
        join_cookies(&mut head.headers);
    }
    if let Some(host) = host.filter(|host| !host.is_empty()) {
        head.headers.insert(X_FORWARDED_HOST, host.clone());
        head.headers.insert(header::HOST, host);
    }
    head.headers.insert(X_REAL_IP, client.clone());
    head.headers.insert(X_FORWARDED_FOR, client.clone());
    let scheme = if tls { "https" } else { "http" };
    head.headers.insert(X_FORWARDED_PROTO, HeaderValue::from_static(scheme));
    head.version = Version::HTTP_11;
    head.extensions.clear();
    let target = head.uri.path_and_query().cloned().unwrap_or_else(|| PathAndQuery::from_static("/"));
    head.uri = Uri::from(target);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sorted_lines(headers: &HeaderMap) -> Vec<String> {
        let mut lines: Vec<String> = headers
            .iter()
            .map(|(name, value)| format!("{name}: {}", value.to_str().expect("text")))
            .collect();
        lines.sort();
        lines
    }

    fn forwarded(request: request::Builder) -> request::Parts {
        let (mut head, ()) = request.body(()).expect("a request").into_parts();
        prepare_for_endpoint(&mut head, &HeaderValue::from_static("10.0.0.1"), true);
        head
    }

    #[test]
    fn hop_by_hop_fields_are_removed() {
        let request =
            Request::get("/a?b").header("Connection", "keep-alive, X-Secret, Host, X-Forwarded-For");
        let request = request.header("X-Secret", "1").header("Keep-Alive", "5").header("TE", "trailers");
        let request =
            request.header("Transfer-Encoding", "chunked").header("Upgrade", "h2c").header("Accept", "*/*");
        let head = forwarded(
            request
                .header("Forwarded", "for=1.1.1.1")
                .header("X-Real-IP", "1.1.1.1")
                .header("Host", "a.com:80"),
        );
        assert_eq!(
            sorted_lines(&head.headers),
            [
                "accept: */*",
                "host: a.com:80",
                "x-forwarded-for: 10.0.0.1",
                "x-forwarded-host: a.com:80",
                "x-forwarded-proto: https",
                "x-real-ip: 10.0.0.1"
            ]
        );
    }

    #[test]
    fn an_upgrade_needs_both_fields_and_carries_no_http() {
        let is_upgrade = |connection: &str, upgrade: &str, version: Version| {
            let request = Request::get("/").header("Connection", connection).header("Upgrade", upgrade);
            requested_upgrade(version, request.body(()).expect("a request").headers()).is_some()
        };
        assert!(is_upgrade("keep-alive, Upgrade", "WebSocket", Version::HTTP_11));
        assert!(!is_upgrade("keep-alive", "websocket", Version::HTTP_11));
        assert!(is_upgrade("Upgrade", "SPDY/3.1", Version::HTTP_11));
        for carries_http in ["h2c", "websocket, H2C", "HTTP/2.0", "TLS/1.2"] {
            assert!(!is_upgrade("Upgrade", carries_http, Version::HTTP_11));
        }
        assert!(!is_upgrade("Upgrade", "websocket", Version::HTTP_10));
        let mut head = forwarded(Request::get("/").header("Upgrade", "websocket"));
        assert_eq!(head.headers.remove("upgrade"), None, "an incomplete upgrade is not forwarded");
    }

    #[test]
    fn invalid_hosts_are_recognized() {
        let is_valid = |uri: &str, host: &[u8]| {
            let host = HeaderValue::from_bytes(host).expect("a field");
            has_valid_host(&Request::get(uri).header("Host", host).body(()).expect("a request"))
        };
        for host in ["", "a.com", "A-b_c.com:80", "10.0.0.1", "[::1]:80", "a.com:", "xn--a", "%41"] {
            assert!(is_valid("/", host.as_bytes()), "{host}");
        }
        for host in ["u@a.com", "a.com/x", "a.com b.com", "a.com#", "a.com?", "a\\b", "a\"b", "a.com\tb"] {
            assert!(!is_valid("/", host.as_bytes()), "{host}");
        }
        assert!(!is_valid("/", b"a.com\xe9"));
        assert!(
            is_valid("http://a.com/", b"b.com")
                && !is_valid("http://u@a.com/", b"a.com")
                && !is_valid("http://a.com/", b"/")
        );
    }

    #[test]
    fn split_http2_cookies_are_joined() {
        let cookies = |version: Version| {
            let request = Request::get("http://a.com/").version(version).header("Cookie", "a=1");
            let head = forwarded(request.header("Cookie", "b=2").header("Cookie", "c=\"3\""));
            sorted_lines(&head.headers)
                .into_iter()
                .filter(|line| line.starts_with("cookie"))
                .collect::<Vec<_>>()
        };
        assert_eq!(cookies(Version::HTTP_2), ["cookie: a=1; b=2; c=\"3\""]);
        let as_sent = ["cookie: a=1", "cookie: b=2", "cookie: c=\"3\""];
        assert_eq!(cookies(Version::HTTP_11), as_sent, "HTTP/1.1 cookie fields are not joined");
    }

    #[test]
    fn proxy_fields_are_removed_in_every_spelling() {
        let mut request = Request::get("/").header("Host", "a.com").header("X-Forwarding", "kept");
        for name in [
            "X-Forwarded-Port",
            "X-Forwarded-Prefix",
            "X-Forwarded-Client-Cert",
            "X_Forwarded_For",
            "X-Forwarded_Proto",
            "X_Real-IP",
            "Forwarded",
            "Proxy",
        ] {
            request = request.header(name, "forged");
        }
        assert_eq!(
            sorted_lines(&forwarded(request).headers),
            [
                "host: a.com",
                "x-forwarded-for: 10.0.0.1",
                "x-forwarded-host: a.com",
                "x-forwarded-proto: https",
                "x-forwarding: kept",
                "x-real-ip: 10.0.0.1"
            ]
        );
    }

    #[test]
    fn a_request_without_a_host_cannot_forge_one() {
        let head = forwarded(Request::get("/").version(Version::HTTP_10).header("X-Forwarded-Host", "a.com"));
        assert_eq!(
            sorted_lines(&head.headers),
            ["x-forwarded-for: 10.0.0.1", "x-forwarded-proto: https", "x-real-ip: 10.0.0.1"]
        );
    }

    #[test]
    fn targets_become_paths_and_websocket_requests_are_kept() {
        let head =
            forwarded(Request::get("http://a.com/x?y=1").version(Version::HTTP_2).header("Host", "b.com"));
        assert_eq!(head.headers.get("host").map(HeaderValue::as_bytes), Some(&b"a.com"[..]));
        assert_eq!((head.uri.to_string(), head.version), ("/x?y=1".to_owned(), Version::HTTP_11));
        let request = Request::get("/").header("Connection", "upgrade").header("Upgrade", "WebSocket");
        let head = forwarded(request);
        assert_eq!(head.headers.get("upgrade").map(HeaderValue::as_bytes), Some(&b"websocket"[..]));
        assert_eq!(head.headers.get("connection").map(HeaderValue::as_bytes), Some(&b"Upgrade"[..]));
    }
}
