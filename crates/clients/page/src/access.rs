//! Decides who may use the page: the browser that has opened the printed link, and no other page in it.
//!
//! The link's token works once. The browser exchanges it for a key, which each WebSocket must send. The key is not a
//! cookie, because a browser sends cookies to every port of a host.

use axum::http::header::{HOST, ORIGIN};
use axum::http::{HeaderMap, HeaderName};
use subtle::ConstantTimeEq as _;
use tokio::sync::watch;

pub(super) struct PageAccess {
    port: u16,
    key: String,
    /// The link that has not been used yet.
    pub(super) link: watch::Sender<String>,
}

impl PageAccess {
    pub(super) fn new(port: u16) -> Self {
        Self { port, key: new_secret(), link: watch::Sender::new(link(port, &new_secret())) }
    }

    /// Exchanges a token for the key.
    pub(super) fn redeem(&self, token: &str) -> Option<&str> {
        let replace = |unused: &mut String| {
            let is_valid = is_same(unused, &link(self.port, token));
            if is_valid {
                *unused = link(self.port, &new_secret());
            }
            is_valid
        };
        self.link.send_if_modified(replace).then_some(&self.key)
    }

    pub(super) fn is_key(&self, text: &str) -> bool {
        is_same(text, &self.key)
    }

    /// Whether a request names this server as its host. Another name means DNS rebinding: a foreign site has pointed
    /// its own name at this address.
    pub(super) fn has_own_host(&self, headers: &HeaderMap) -> bool {
        let (name, port) = text(headers, HOST).split_once(':').unwrap_or((text(headers, HOST), "80"));
        ["127.0.0.1", "localhost"].contains(&name) && port.parse() == Ok(self.port)
    }
}

/// Whether the page itself has sent a request.
pub(super) fn has_own_origin(headers: &HeaderMap) -> bool {
    text(headers, ORIGIN).strip_prefix("http://") == Some(text(headers, HOST))
}

fn text(headers: &HeaderMap, name: HeaderName) -> &str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// The link that opens the page. The token is in the fragment, which a browser sends to no server.
fn link(port: u16, token: &str) -> String {
    format!("http://127.0.0.1:{port}/#token={token}")
}

fn new_secret() -> String {
    format!("{:032x}", rand::random::<u128>())
}

/// Compares secrets in constant time.
fn is_same(one: &str, other: &str) -> bool {
    one.as_bytes().ct_eq(other.as_bytes()).into()
}
