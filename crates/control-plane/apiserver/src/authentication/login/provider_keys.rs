//! Fetches and caches the public keys of an OpenID provider.
//!
//! Anybody can send a token with an unknown key ID, so a minimum time passes between two fetches. The last
//! keys stay valid while the provider is down.

#![allow(clippy::disallowed_methods, reason = "the documents of a provider are no Kubernetes objects")]

use std::sync::Arc;

use arc_swap::ArcSwap;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use tokio::sync::{Mutex, OwnedMutexGuard};
use xebec_json::Value;

use super::CALL_TIMEOUT;
use crate::authentication::service_account::DISCOVERY_PATH;
use crate::authentication::signed_token::PublicKey;
use crate::clock::Clock;
use crate::outbound::WebhookClient;

const MIN_FETCH_DISTANCE_SECONDS: u64 = 10;
/// After this time the keys are fetched again, so that a withdrawn key stops working.
const MAX_AGE_SECONDS: u64 = 600;
const MAX_KEYS: usize = 64;

/// The keys of one provider.
pub(super) struct ProviderKeys {
    issuer: String,
    ca_pem: String,
    discovery_url: String,
    proxies: Matcher,
    cached: ArcSwap<KeySet>,
    fetching: Arc<Mutex<()>>,
}

#[derive(Default)]
struct KeySet {
    /// The Unix time of the last fetch, even if it failed.
    fetched_at: i64,
    keys: Vec<ProviderKey>,
}

#[derive(Clone)]
struct ProviderKey {
    id: Option<String>,
    key: PublicKey,
}

impl KeySet {
    fn select(&self, id: Option<&str>) -> Vec<PublicKey> {
        let keys = self.keys.iter().filter(|known| id.is_none() || known.id.as_deref() == id);
        keys.map(|known| known.key.clone()).collect()
    }
}

impl ProviderKeys {
    pub(super) fn new(issuer: &str, ca_pem: String, proxies: Matcher) -> Result<Self, String> {
        let discovery_url = format!("{}{DISCOVERY_PATH}", issuer.trim_end_matches('/'));
        WebhookClient::from_public_url(&discovery_url, ca_pem.as_bytes(), None)
            .map_err(|error| error.to_string())?;
        Ok(Self {
            issuer: issuer.to_owned(),
            ca_pem,
            discovery_url,
            proxies,
            cached: ArcSwap::default(),
            fetching: Arc::default(),
        })
    }

    /// The keys with this ID, or all keys for a token that names none.
    pub(super) async fn find(self: &Arc<Self>, clock: &Arc<dyn Clock>, id: Option<&str>) -> Vec<PublicKey> {
        let age = || clock.now().as_second().abs_diff(self.cached.load().fetched_at);
        let known = self.cached.load().select(id);
        // A known key never waits for the fetch of another request.
        if !known.is_empty() && (age() < MAX_AGE_SECONDS || self.fetching.try_lock().is_err()) {
            return known;
        }
        let fetching = self.fetching.clone().lock_owned().await;
        if age() >= MIN_FETCH_DISTANCE_SECONDS {
            // The task outlives a client that gives up; otherwise the next request would start over. It
            // ends with the timeouts of its calls, and logs their failure.
            let _ = tokio::spawn(self.clone().refresh(clock.clone(), fetching)).await;
        }
        self.cached.load().select(id)
    }

    async fn refresh(self: Arc<Self>, clock: Arc<dyn Clock>, _fetching: OwnedMutexGuard<()>) {
        let keys = self.fetch().await.unwrap_or_else(|error| {
            tracing::warn!(issuer = self.issuer, error, "failed to fetch the keys of the OpenID provider");
            self.cached.load().keys.clone()
        });
        self.cached.store(Arc::new(KeySet { fetched_at: clock.now().as_second(), keys }));
    }

    async fn fetch(&self) -> Result<Vec<ProviderKey>, String> {
        let configuration = self.get_json(&self.discovery_url).await?;
        if configuration["issuer"] != self.issuer {
            return Err(format!("it calls itself {}: set oidc.issuer_url to that", configuration["issuer"]));
        }
        let url = configuration["jwks_uri"].as_str().ok_or("its configuration has no jwks_uri")?;
        let key_set = self.get_json(url).await?;
        let keys = key_set["keys"].as_array().ok_or("its key set has no keys")?;
        Ok(keys.iter().filter_map(parse_key).take(MAX_KEYS).collect())
    }

    /// If the host's proxy fails, tries without it: it may be meant only for images, and not reach an internal provider.
    async fn get_json(&self, url: &str) -> Result<Value, String> {
        let Some(proxy) = url.parse().ok().and_then(|uri| self.proxies.intercept(&uri)) else {
            return self.get_through(url, None).await;
        };
        match self.get_through(url, Some(proxy)).await {
            Ok(document) => Ok(document),
            Err(first) => self
                .get_through(url, None)
                .await
                .map_err(|second| format!("{first}; without the proxy: {second}")),
        }
    }

    async fn get_through(&self, url: &str, proxy: Option<Intercept>) -> Result<Value, String> {
        let answer = async {
            WebhookClient::from_public_url(url, self.ca_pem.as_bytes(), proxy)?.get(CALL_TIMEOUT).await
        };
        let body = answer.await.map_err(|error| error.to_string())?;
        xebec_json::parse(&body).map_err(|error| format!("its answer is not JSON: {error}"))
    }
}

fn parse_key(key: &Value) -> Option<ProviderKey> {
    Some(ProviderKey { id: key["kid"].as_str().map(str::to_owned), key: PublicKey::from_jwk(key)? })
}

#[cfg(test)]
mod tests {
    use axum::Router;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;
    use crate::tests::tls_server::TlsServer;

    #[tokio::test]
    async fn documents_come_through_the_proxy_or_else_directly() {
        let provider = TlsServer::start(Router::new().fallback(async || "7")).await;
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let proxies = Matcher::builder()
            .https(format!("http://a:b@{}", listener.local_addr().expect("bound")))
            .build_lossy();
        let port = provider.port();
        let proxy = tokio::spawn(async move {
            let (mut client, _) = listener.accept().await.expect("a connection");
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                head.push(client.read_u8().await.expect("a request").into());
            }
            let mut server = TcpStream::connect(("127.0.0.1", port)).await.expect("connects");
            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.expect("sent");
            let _ = tokio::io::copy_bidirectional(&mut client, &mut server).await;
            head
        });
        let url = provider.url("/");
        let keys = ProviderKeys::new(&url, provider.ca_pem().to_owned(), proxies).expect("valid");
        assert_eq!(keys.get_json(&url).await, Ok(7.into()));
        let head = proxy.await.expect("the proxy ends");
        assert!(head.starts_with("CONNECT ") && head.contains("Basic YTpi"), "{head}");
        assert_eq!(keys.get_json(&url).await, Ok(7.into()), "the proxy is gone");
    }
}
