//! Fetches and caches the public keys of an OpenID provider.
//!
//! Anybody can send a token with an unknown key ID, so a minimum time passes between two fetches. The last
//! keys stay valid while the provider is down.

#![allow(clippy::disallowed_methods, reason = "the documents of a provider are no Kubernetes objects")]

use std::sync::Arc;

use arc_swap::ArcSwap;
use serde_json::Value;
use tokio::sync::{Mutex, OwnedMutexGuard};
use xebec_api::json_tree;

use super::CALL_TIMEOUT;
use super::signed_token::PublicKey;
use crate::authentication::service_account::DISCOVERY_PATH;
use crate::clock::Clock;
use crate::outbound::{ClientCredentials, WebhookClient};

const MIN_FETCH_DISTANCE_SECONDS: u64 = 10;
/// After this time the keys are fetched again, so that a withdrawn key stops working.
const MAX_AGE_SECONDS: u64 = 600;
const MAX_KEYS: usize = 64;

/// The keys of one provider.
pub(super) struct ProviderKeys {
    issuer: String,
    ca_pem: String,
    discovery: WebhookClient,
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
    pub(super) fn new(issuer: &str, ca_pem: String) -> Result<Self, String> {
        let discovery = client(&format!("{}{DISCOVERY_PATH}", issuer.trim_end_matches('/')), &ca_pem)?;
        Ok(Self {
            issuer: issuer.to_owned(),
            ca_pem,
            discovery,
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
        let configuration = get_json(&self.discovery).await?;
        if configuration["issuer"] != self.issuer {
            return Err(format!("it calls itself {}: set oidc.issuer_url to that", configuration["issuer"]));
        }
        let url = configuration["jwks_uri"].as_str().ok_or("its configuration has no jwks_uri")?;
        let key_set = get_json(&client(url, &self.ca_pem)?).await?;
        let keys = key_set["keys"].as_array().ok_or("its key set has no keys")?;
        Ok(keys.iter().filter_map(parse_key).take(MAX_KEYS).collect())
    }
}

fn parse_key(key: &Value) -> Option<ProviderKey> {
    Some(ProviderKey { id: key["kid"].as_str().map(str::to_owned), key: PublicKey::from_jwk(key)? })
}

fn client(url: &str, ca_pem: &str) -> Result<WebhookClient, String> {
    WebhookClient::from_url(url, ca_pem.as_bytes(), &ClientCredentials::default())
        .map_err(|error| error.to_string())
}

async fn get_json(client: &WebhookClient) -> Result<Value, String> {
    let body = client.get(CALL_TIMEOUT).await.map_err(|error| error.to_string())?;
    json_tree::parse(&body).map_err(|error| format!("its answer is not JSON: {error}"))
}
