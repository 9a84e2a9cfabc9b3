//! Asks a webhook for the user of a token, with a TokenReview.
//!
//! Answers are cached by the hash of the token. A failed call is not cached, and neither is a refusal in
//! which the webhook reports an error.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

use lru::LruCache;
use serde::Deserialize;
use xebec_json::json;
use xebec_model::{TokenReviewStatus, token_review, token_review_status, user_info};
use xebec_shares::{SharedLimit, TenantShare};

use super::system_names::SystemNames;
use super::{CALL_TIMEOUT, read_optional_file};
use crate::outbound::{ClientCredentials, Outbound, WebhookClient};
use crate::{ApiServerSettings, User};

const DEFAULT_CACHE_SECONDS: u64 = 120;
const MAX_CACHED_TOKENS: NonZeroUsize = NonZeroUsize::new(4096).expect("not zero");
/// Unauthenticated clients cause these calls, so each address has a share of them.
const MAX_CONCURRENT_CALLS: usize = 128;
/// How much of the webhook's own error the log quotes.
const MAX_ERROR_CHARS: usize = 256;

/// The table `token_webhook` of a master's configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TokenWebhookConfig {
    /// The HTTPS URL that receives TokenReviews.
    pub url: String,
    /// The webhook's CA; without it, the host's roots.
    pub ca_file: Option<PathBuf>,
    /// The client certificate that the master presents.
    pub certificate_file: Option<PathBuf>,
    /// The key of that certificate.
    pub key_file: Option<PathBuf>,
    /// A bearer token that the master presents.
    pub token_file: Option<PathBuf>,
    /// How long an answer counts.
    pub cache_seconds: Option<u64>,
    /// The users and groups of the cluster's own, such as `system:masters`, that the webhook may name.
    #[serde(default)]
    pub allowed_system_names: Vec<String>,
}

/// A webhook that authenticates tokens.
pub struct TokenWebhook {
    client: WebhookClient,
    cache_seconds: u64,
    answers: Mutex<LruCache<String, CachedAnswer>>,
    calls: SharedLimit,
    system_names: SystemNames,
}

#[derive(Clone)]
struct CachedAnswer {
    /// Unix time.
    asked_at: i64,
    user: Option<User>,
}

impl TokenWebhook {
    /// Checks the configuration and reads its files.
    ///
    /// # Errors
    /// The key of the configuration, and what is wrong with it.
    pub fn new(config: &TokenWebhookConfig) -> Result<Self, String> {
        if config.certificate_file.is_some() != config.key_file.is_some() {
            return Err("token_webhook: set both certificate_file and key_file, or neither".into());
        }
        let read =
            |key, path: &Option<PathBuf>| read_optional_file(&format!("token_webhook.{key}"), path.as_ref());
        let credentials = ClientCredentials {
            certificate_pem: read("certificate_file", &config.certificate_file)?.into(),
            key_pem: read("key_file", &config.key_file)?.into(),
            token: read("token_file", &config.token_file)?.trim().to_owned(),
        };
        let client =
            WebhookClient::from_url(&config.url, read("ca_file", &config.ca_file)?.as_bytes(), &credentials);
        Ok(Self {
            client: client.map_err(|error| format!("token_webhook: {error}"))?,
            cache_seconds: config.cache_seconds.unwrap_or(DEFAULT_CACHE_SECONDS),
            answers: Mutex::new(LruCache::new(MAX_CACHED_TOKENS)),
            calls: SharedLimit::new("calls of the token webhook", MAX_CONCURRENT_CALLS, TenantShare::Half),
            system_names: SystemNames::new("token_webhook", &config.allowed_system_names),
        })
    }

    pub(super) async fn authenticate(
        &self,
        settings: &ApiServerSettings,
        outbound: &Outbound,
        token: &str,
        source: Option<IpAddr>,
    ) -> Result<User, String> {
        let hash = xebec_transport::pinned::hash(token.as_bytes());
        let now = settings.clock.now().as_second();
        let cached = self.answers().get(&hash).cloned();
        let user = match cached.filter(|answer| now.abs_diff(answer.asked_at) < self.cache_seconds) {
            Some(answer) => answer.user,
            None => {
                let user = self.review(settings, outbound, token, source).await.map_err(|error| {
                    tracing::warn!(error, "failed to call the token webhook");
                    "the token webhook failed: see the master's log"
                })?;
                self.answers().put(hash, CachedAnswer { asked_at: now, user: user.clone() });
                user
            }
        };
        self.system_names.restrict(user.ok_or("the token webhook refused it")?)
    }

    async fn review(
        &self,
        settings: &ApiServerSettings,
        outbound: &Outbound,
        token: &str,
        source: Option<IpAddr>,
    ) -> Result<Option<User>, String> {
        let source = source.map_or_else(|| "TokenReviews".to_owned(), |address| address.to_string());
        let _call =
            self.calls.take_within(&source, 1, CALL_TIMEOUT).await.map_err(|error| error.to_string())?;
        let audience = &settings.token_issuer;
        let spec = json!({"token": token, "audiences": [audience]});
        let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": spec});
        let answer = self.client.post(outbound, review.to_string().into(), CALL_TIMEOUT).await;
        let answer = xebec_json::parse(&answer.map_err(|error| error.to_string())?);
        let answer = answer.map_err(|error| format!("its answer is not JSON: {error}"))?;
        let status = token_review::STATUS.in_json().get(&answer);
        match (reviewed_user(status, audience), token_review_status::ERROR.non_empty(status)) {
            (None, Some(error)) => Err(format!("it answered: {error:.MAX_ERROR_CHARS$}")),
            (user, _) => Ok(user),
        }
    }

    fn answers(&self) -> MutexGuard<'_, LruCache<String, CachedAnswer>> {
        self.answers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A status without audiences is valid for the API server.
fn reviewed_user(status: &TokenReviewStatus, audience: &str) -> Option<User> {
    let audiences = token_review_status::AUDIENCES.get(status);
    let is_for_api = audiences.is_empty() || audiences.contains(audience);
    if !token_review_status::AUTHENTICATED.get(status) || !is_for_api {
        return None;
    }
    let user = token_review_status::USER.get(status);
    Some(User {
        name: user_info::USERNAME.non_empty(user)?.to_owned(),
        uid: user_info::UID.get(user).to_owned(),
        groups: Vec::deserialize(user_info::GROUPS.untyped().get(user)).unwrap_or_default(),
        extra: BTreeMap::deserialize(user_info::EXTRA.untyped().get(user)).unwrap_or_default(),
    })
}
