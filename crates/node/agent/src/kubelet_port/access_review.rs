//! Asks the masters who a caller is and what it may read, as a kubelet does. Nobody is anonymous.

use std::num::NonZeroUsize;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hyper::header::AUTHORIZATION;
use hyper::{HeaderMap, StatusCode};
use lru::LruCache;
use tokio::time::Instant;
use x509_parser::prelude::{FromDer as _, X509Certificate};
use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, Client};
use xebec_json::{Value, json};
use xebec_model::field::{Boolean, Field};
use xebec_model::{BuiltInKind, UserInfo, subject_access_review, token_review, user_info};
use xebec_rpc::v1::ReviewCertificateRequest;
use xebec_rpc::v1::nodes_client::NodesClient;

const MAX_CACHED_REVIEWS: NonZeroUsize = NonZeroUsize::new(256).expect("not zero");
const REFUSAL_LIFETIME: Duration = Duration::from_secs(10);

/// A status, and the reason for it.
pub(super) type Refusal = (StatusCode, String);

/// The outcome of each review with its expiry, by the hash of its question. So it holds no token.
type ReviewCache = LruCache<String, (Instant, Option<UserInfo>)>;

struct ReviewKind {
    kind: BuiltInKind,
    /// The field of the status that says yes.
    verdict: Field<Object, Boolean>,
    /// How long a yes still counts after it was revoked.
    grant_lifetime: Duration,
}

const TOKEN_REVIEW: ReviewKind = ReviewKind {
    kind: token_review::KIND,
    verdict: token_review::status::AUTHENTICATED,
    grant_lifetime: Duration::from_secs(10),
};
const ACCESS_REVIEW: ReviewKind = ReviewKind {
    kind: subject_access_review::KIND,
    verdict: subject_access_review::status::ALLOWED,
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

    /// Who the caller is. TLS has verified the certificate.
    pub(super) async fn authenticate(
        &self,
        headers: &HeaderMap,
        certificate: Option<&[u8]>,
    ) -> Result<UserInfo, Refusal> {
        let unauthorized = || (StatusCode::UNAUTHORIZED, "Unauthorized".to_owned());
        if let Some(der) = certificate {
            let review = self.review_certificate(der);
            return self.cached(der, TOKEN_REVIEW.grant_lifetime, review).await?.ok_or_else(unauthorized);
        }
        let token = bearer_token(headers).ok_or_else(unauthorized)?;
        self.review(&TOKEN_REVIEW, json!({"token": token})).await?.ok_or_else(unauthorized)
    }

    /// Checks that the user may `get` one of these subresources of this Node.
    pub(super) async fn authorize(&self, user: &UserInfo, subresources: &[&str]) -> Result<(), Refusal> {
        let name = user_info::USERNAME.get(user);
        for subresource in subresources {
            let spec = json!({
                "user": name, "uid": user_info::UID.json(user),
                "groups": user_info::GROUPS.json(user), "extra": user_info::EXTRA.json(user),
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

    /// `Some` if the review says yes. Only a TokenReview fills in the user.
    async fn review(&self, review: &ReviewKind, spec: Value) -> Result<Option<UserInfo>, Refusal> {
        let kind = review.kind;
        let question = spec.to_string();
        let request = json!({"apiVersion": format!("{}/v1", kind.group), "kind": kind.name, "spec": spec});
        let ask = async {
            let answer = self.client.create(kind, &Object::from_typed(&request)).await;
            let answer = answer.map_err(|error| review_failure(kind.name, &error))?;
            Ok(review.verdict.get(&answer).then(|| token_review::status::USER.get(&answer).clone()))
        };
        self.cached(question.as_bytes(), review.grant_lifetime, ask).await
    }

    /// The user of a certificate, if a master confirms that it is not revoked.
    async fn review_certificate(&self, der: &[u8]) -> Result<Option<UserInfo>, Refusal> {
        let accepted = self.client.call_service(true, |channel| async move {
            let request = ReviewCertificateRequest { certificate: der.to_vec().into() };
            Ok(NodesClient::new(channel).review_certificate(request).await?.into_inner().accepted)
        });
        let accepted = accepted.await.map_err(|error| review_failure("review of the certificate", &error))?;
        Ok(if accepted { certificate_user(der) } else { None })
    }

    async fn cached(
        &self,
        question: &[u8],
        grant_lifetime: Duration,
        ask: impl Future<Output = Result<Option<UserInfo>, Refusal>>,
    ) -> Result<Option<UserInfo>, Refusal> {
        let key = xebec_transport::pinned::hash(question);
        if let Some((_, user)) = self.cache().get(&key).filter(|(expiry, _)| Instant::now() < *expiry) {
            return Ok(user.clone());
        }
        let user = ask.await?;
        let lifetime = if user.is_some() { grant_lifetime } else { REFUSAL_LIFETIME };
        self.cache().put(key, (Instant::now() + lifetime, user.clone()));
        Ok(user)
    }

    fn cache(&self) -> MutexGuard<'_, ReviewCache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The error names the masters, and the caller may be anybody.
fn review_failure(review: &str, error: &ApiError) -> Refusal {
    tracing::warn!(%error, "failed to review a caller of the kubelet port");
    (StatusCode::SERVICE_UNAVAILABLE, format!("the {review} failed: see the node's log"))
}

fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(token)
}

fn certificate_user(der: &[u8]) -> Option<UserInfo> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let name = certificate.subject().iter_common_name().next()?.as_str().ok()?;
    let groups = certificate.subject().iter_organization().filter_map(|group| group.as_str().ok());
    let groups: Value = groups.chain(["system:authenticated"]).collect();
    Some(json!({"username": name, "groups": groups}).into())
}
