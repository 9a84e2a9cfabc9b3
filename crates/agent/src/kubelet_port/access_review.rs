//! Asks the masters who a caller is and what it may read, as a kubelet does. Nobody is anonymous.

use std::num::NonZeroUsize;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hyper::header::AUTHORIZATION;
use hyper::{HeaderMap, StatusCode};
use lru::LruCache;
use serde_json::{Value, json};
use tokio::time::Instant;
use x509_parser::prelude::{FromDer as _, X509Certificate};
use xebec_api::object::Object;
use xebec_client::Client;

const MAX_CACHED_REVIEWS: NonZeroUsize = NonZeroUsize::new(256).expect("not zero");
const REFUSAL_LIFETIME: Duration = Duration::from_secs(10);

/// A status, and the reason for it.
pub(super) type Refusal = (StatusCode, String);

/// The status of each review with its expiry, by the hash of its spec. So it holds no token.
type ReviewCache = LruCache<String, (Instant, Option<Value>)>;

struct ReviewKind {
    group: &'static str,
    kind: &'static str,
    plural: &'static str,
    /// The field of the status that says yes.
    verdict: &'static str,
    /// How long a yes still counts after it was revoked.
    grant_lifetime: Duration,
}

const TOKEN_REVIEW: ReviewKind = ReviewKind {
    group: "authentication.k8s.io",
    kind: "TokenReview",
    plural: "tokenreviews",
    verdict: "authenticated",
    grant_lifetime: Duration::from_secs(10),
};
const ACCESS_REVIEW: ReviewKind = ReviewKind {
    group: "authorization.k8s.io",
    kind: "SubjectAccessReview",
    plural: "subjectaccessreviews",
    verdict: "allowed",
    grant_lifetime: Duration::from_secs(120),
};

pub(super) struct AccessReviewer {
    node_name: String,
    client: Client,
    cache: Mutex<ReviewCache>,
}

impl AccessReviewer {
    pub(super) fn new(node_name: &str, client: &Client) -> Self {
        Self {
            node_name: node_name.to_owned(),
            client: client.clone(),
            cache: LruCache::new(MAX_CACHED_REVIEWS).into(),
        }
    }

    /// The caller's `UserInfo`. TLS has verified the certificate.
    pub(super) async fn authenticate(
        &self,
        headers: &HeaderMap,
        certificate: Option<&[u8]>,
    ) -> Result<Value, Refusal> {
        if let Some(user) = certificate.and_then(certificate_user) {
            return Ok(user);
        }
        let unauthorized = || (StatusCode::UNAUTHORIZED, "Unauthorized".to_owned());
        let token = bearer_token(headers).ok_or_else(unauthorized)?;
        let status = self.review(&TOKEN_REVIEW, json!({"token": token})).await?;
        Ok(status.ok_or_else(unauthorized)?["user"].take())
    }

    /// Checks that the user may `get` one of these subresources of this Node.
    pub(super) async fn authorize(&self, user: &Value, subresources: &[&str]) -> Result<(), Refusal> {
        let name = user["username"].as_str().unwrap_or_default();
        for subresource in subresources {
            let spec = json!({
                "user": name, "uid": user["uid"], "groups": user["groups"], "extra": user["extra"],
                "resourceAttributes": {"verb": "get", "version": "v1", "resource": "nodes",
                    "subresource": subresource, "name": self.node_name},
            });
            if self.review(&ACCESS_REVIEW, spec).await?.is_some() {
                return Ok(());
            }
        }
        let wanted = format!("verb=get, resource=nodes, subresource(s)=[{}]", subresources.join(" "));
        Err((StatusCode::FORBIDDEN, format!("Forbidden (user={name}, {wanted})")))
    }

    /// The status of a review, if it says yes.
    async fn review(&self, kind: &ReviewKind, spec: Value) -> Result<Option<Value>, Refusal> {
        let key = xebec_rpc::pinned::hash(spec.to_string().as_bytes());
        if let Some((_, status)) = self.cache().get(&key).filter(|(expiry, _)| Instant::now() < *expiry) {
            return Ok(status.clone());
        }
        let review = json!({"apiVersion": format!("{}/v1", kind.group), "kind": kind.kind, "spec": spec});
        let answer = self.client.create((kind.group, kind.plural), &Object::from_typed(&review)).await;
        // The error names the masters, and the caller may be anybody.
        let answer = answer.map_err(|error| {
            tracing::warn!(%error, "failed to review a caller of the kubelet port");
            (StatusCode::SERVICE_UNAVAILABLE, format!("the {} failed: see the node's log", kind.kind))
        })?;
        let status = answer.get(&["status"]).filter(|status| status[kind.verdict] == true).cloned();
        let lifetime = if status.is_some() { kind.grant_lifetime } else { REFUSAL_LIFETIME };
        self.cache().put(key, (Instant::now() + lifetime, status.clone()));
        Ok(status)
    }

    fn cache(&self) -> MutexGuard<'_, ReviewCache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(token)
}

fn certificate_user(der: &[u8]) -> Option<Value> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let name = certificate.subject().iter_common_name().next()?.as_str().ok()?;
    let groups = certificate.subject().iter_organization().filter_map(|group| group.as_str().ok());
    Some(json!({"username": name, "groups": groups.chain(["system:authenticated"]).collect::<Value>()}))
}
