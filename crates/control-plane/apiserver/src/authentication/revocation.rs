//! Decides whether a credential that was valid has been revoked, for new requests and for open streams.
//!
//! A token ends with the objects that it names, and a node's certificate with its claim to the Node. A
//! finalizer can hold an object for ever, so its deletion counts from `deletionTimestamp`.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::error::ApiError;
use xebec_host::wakeups::next_tick;
use xebec_model::object::metadata::{DELETION_TIMESTAMP, UID};
use xebec_state::{Key, State, json_scan};

use super::certificate_revocation::{CertificateExpiry, REPLACED_CAS, REVOCATIONS};
use super::node_lock::{self, NodeLock};
use super::service_account::TokenKeys;
use super::stream_token::StreamToken;
use super::{
    NODE_NAME, POD_NAME, POD_UID, SECRET_NAME, SECRET_UID, account_name, certificate_revocation, extra_key,
    node_key, unauthorized,
};
use crate::request::context::AccountToken;
use crate::{Authentication, RequestContext, User};

/// How long a token outlives `deletionTimestamp`, as in Kubernetes. It covers the skew between clocks, and a
/// pod's last requests.
const DELETION_LEEWAY: SignedDuration = SignedDuration::from_secs(60);
/// The interval between two checks of an open stream's credentials.
pub(crate) const REVOCATION_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// All that can end the credentials of anybody but a ServiceAccount.
const CERTIFICATE_RECORDS: [&str; 4] = ["nodes", node_lock::RESOURCE, REPLACED_CAS, REVOCATIONS];

/// Refuses a user whose token or certificate is revoked.
pub(crate) fn check(user: &User, state: &State, now: Timestamp) -> Result<(), ApiError> {
    node_key::check(user, state)?;
    let Some((namespace, account)) = account_name(&user.name) else { return Ok(()) };
    if user.uid.is_empty() {
        return Ok(());
    }
    let extra = |key: &str| user.extra.get(&extra_key(key))?.first().map(String::as_str);
    let secret = extra(SECRET_NAME).zip(extra(SECRET_UID));
    // A token from a Secret is refused from the start of a deletion, as in Kubernetes.
    let leeway = if secret.is_some() { SignedDuration::ZERO } else { DELETION_LEEWAY };
    for (kind, resource, object) in [
        ("ServiceAccount", "serviceaccounts", Some((account, user.uid.as_str()))),
        ("pod", "pods", extra(POD_NAME).zip(extra(POD_UID))),
        ("Secret", "secrets", secret),
    ] {
        let Some((name, uid)) = object else { continue };
        let entry = state.get(&Key::new(resource, namespace, name));
        let text = |path: &[&str]| json_scan::plain_text(&entry?.value, path.iter().copied());
        let is_over = |deleted: &str| deleted.parse().ok().is_none_or(|at| now.duration_since(at) >= leeway);
        if text(UID.path()) != Some(uid) || text(DELETION_TIMESTAMP.path()).is_some_and(is_over) {
            return Err(unauthorized(format!("the bearer token's {kind} was deleted")));
        }
    }
    // Whoever has the host has the tokens of its pods, and those of DaemonSets are never evicted.
    match extra(NODE_NAME) {
        Some(node) if NodeLock::read(state, node).is_some_and(|lock| lock.successor.is_none()) => {
            Err(unauthorized(format!("the bearer token's pod is on node {node:?}, which is locked out")))
        }
        _ => Ok(()),
    }
}

/// The credentials on which an open stream depends.
pub(crate) struct StreamCredentials {
    pub(crate) user: User,
    impersonator: Option<Box<User>>,
    /// The certificate of the sender.
    certificate: Option<Arc<[u8]>>,
    certificate_expiry: Option<CertificateExpiry>,
    /// The token of the sender.
    token: Option<Box<StreamToken>>,
    /// The last change of [`CERTIFICATE_RECORDS`] that they have passed.
    valid_at: Option<u64>,
}

impl StreamCredentials {
    pub(crate) fn new(ctx: &RequestContext) -> Self {
        let impersonator = ctx.impersonator.as_deref().cloned().map(Box::new);
        let token = ctx.token.as_ref().and_then(|AccountToken(token)| StreamToken::from_verified(token));
        Self {
            user: ctx.user.clone(),
            impersonator,
            certificate: ctx.certificate.clone(),
            certificate_expiry: ctx.certificate.as_deref().map(CertificateExpiry::from_der),
            token: token.map(Box::new),
            valid_at: None,
        }
    }

    fn users(&self) -> impl Iterator<Item = &User> {
        std::iter::once(&self.user).chain(self.impersonator.as_deref())
    }

    fn has_account(&self) -> bool {
        self.users().any(|user| account_name(&user.name).is_some())
    }

    fn is_revocable(&self) -> bool {
        self.certificate.is_some() || self.has_account() || self.users().any(|user| user.node().is_some())
    }

    pub(crate) fn check(
        &mut self,
        keys: Option<&TokenKeys>,
        state: &State,
        now: Timestamp,
    ) -> Result<(), ApiError> {
        self.certificate_expiry.iter().try_for_each(|expiry| expiry.check(now))?;
        self.token.iter().try_for_each(|token| token.check(keys, state, now))?;
        let changed_at = CERTIFICATE_RECORDS.into_iter().map(|resource| state.changed_at(resource)).max();
        if self.valid_at == changed_at && !self.has_account() {
            return Ok(());
        }
        let sender = self.impersonator.as_deref().unwrap_or(&self.user);
        self.certificate.iter().try_for_each(|der| certificate_revocation::check(der, sender, state))?;
        self.users().try_for_each(|user| check(user, state, now))?;
        self.valid_at = changed_at;
        Ok(())
    }
}

impl Authentication<'_> {
    /// Completes with the refusal once the credentials of a request expire or are revoked, by this master's own state.
    pub fn credentials_revoked(&self, ctx: &RequestContext) -> BoxFuture<'static, ApiError> {
        let mut credentials = StreamCredentials::new(ctx);
        if !credentials.is_revocable() {
            return Box::pin(std::future::pending());
        }
        // A stream must not keep the store of a stopped master open.
        let store = Arc::downgrade(self.store);
        let clock = Arc::clone(&self.settings.clock);
        let keys = Arc::clone(self.token_keys);
        Box::pin(async move {
            loop {
                next_tick(REVOCATION_CHECK_INTERVAL).await;
                let Some(state) = store.upgrade().map(|store| store.state()) else {
                    return unauthorized("this master has stopped: use another one");
                };
                if let Err(refusal) = credentials.check(keys.load().as_deref(), &state, clock.now()) {
                    return refusal;
                }
            }
        })
    }
}
