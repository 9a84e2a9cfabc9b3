//! ServiceAccount tokens for pods. They are renewed after four fifths of their life, so that a file never
//! holds an expired one. They are also renewed when the node gets another CA, because their key is replaced with it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::object::Object;
use xebec_client::Client;
use xebec_json::json;
use xebec_model::{pod, service_account, token_request};

use super::error::VolumeError;
use crate::clock::Clock;

/// The default life of a token.
pub(super) const DEFAULT_SECONDS: i64 = 3600;

#[derive(Clone)]
struct ServiceAccountToken {
    text: String,
    renewal_time: Timestamp,
    expires_at: Timestamp,
    /// The hash of the node's CAs before the request.
    ca_hash: String,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct TokenKey {
    pod_uid: String,
    audience: String,
    life_seconds: i64,
}

/// Requests and caches the tokens of this node's pods.
pub(super) struct TokenCache {
    client: Client,
    clock: Clock,
    ca_certificate: PathBuf,
    tokens: Mutex<BTreeMap<TokenKey, ServiceAccountToken>>,
}

impl TokenCache {
    pub(super) fn new(client: Client, clock: Clock, ca_certificate: PathBuf) -> Self {
        Self { client, clock, ca_certificate, tokens: Mutex::default() }
    }

    /// Returns a valid token, and renews it if it is due.
    ///
    /// # Errors
    /// There is no valid token, and the API does not issue one.
    pub(super) async fn current(
        &self,
        pod: &Object,
        audience: &str,
        seconds: i64,
    ) -> Result<String, VolumeError> {
        let key =
            TokenKey { pod_uid: pod.uid().to_owned(), audience: audience.to_owned(), life_seconds: seconds };
        let cached = self.tokens().get(&key).cloned();
        let now = self.clock.now();
        let ca_hash = xebec_transport::pinned::hash(&std::fs::read(&self.ca_certificate).unwrap_or_default());
        if let Some(token) =
            cached.as_ref().filter(|token| now < token.renewal_time && token.ca_hash == ca_hash)
        {
            return Ok(token.text.clone());
        }
        match (self.request(pod, audience, seconds, ca_hash).await, cached) {
            (Ok(token), _) => {
                self.tokens().insert(key, token.clone());
                Ok(token.text)
            }
            // The old token is still valid, and the renewal is retried soon.
            (Err(error), Some(token)) if now < token.expires_at => {
                tracing::warn!(%error, pod = pod.name(), "failed to renew ServiceAccount token");
                Ok(token.text)
            }
            (Err(error), _) => Err(error),
        }
    }

    async fn request(
        &self,
        pod: &Object,
        audience: &str,
        seconds: i64,
        ca_hash: String,
    ) -> Result<ServiceAccountToken, VolumeError> {
        let account = service_account_name(pod);
        let audiences: Vec<&str> =
            Some(audience).filter(|audience| !audience.is_empty()).into_iter().collect();
        let owner = json!({"apiVersion": "v1", "kind": "Pod", "name": pod.name(), "uid": pod.uid()});
        let request = Object::from_typed(&json!({
            "apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest",
            "spec": {"expirationSeconds": seconds, "audiences": audiences, "boundObjectRef": owner},
        }));
        let issued = self.clock.now();
        let response = self
            .client
            .create_subresource(service_account::KIND, pod.namespace(), account, "token", &request)
            .await;
        let response = response.map_err(|source| VolumeError::Request {
            subject: format!("token of ServiceAccount {account:?}"),
            source,
        })?;
        let requested_expiry = issued.checked_add(SignedDuration::from_secs(seconds)).unwrap_or(issued);
        let expires_at =
            token_request::status::EXPIRATION_TIMESTAMP.find(&response).unwrap_or(requested_expiry);
        let text = token_request::status::TOKEN.get(&response).to_owned();
        Ok(ServiceAccountToken { text, renewal_time: renewal_time(issued, expires_at), expires_at, ca_hash })
    }

    fn tokens(&self) -> MutexGuard<'_, BTreeMap<TokenKey, ServiceAccountToken>> {
        self.tokens.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Removes the tokens of a pod that is gone.
    pub(super) fn forget(&self, uid: &str) {
        self.tokens().retain(|key, _| key.pod_uid != uid);
    }
}

/// The ServiceAccount of a pod.
pub(super) fn service_account_name(pod: &Object) -> &str {
    pod::spec::SERVICE_ACCOUNT_NAME.non_empty(pod).unwrap_or("default")
}

/// When to renew a token: after four fifths of its life.
fn renewal_time(issued: Timestamp, expires_at: Timestamp) -> Timestamp {
    issued.checked_add(expires_at.duration_since(issued) * 4 / 5).unwrap_or(expires_at)
}
