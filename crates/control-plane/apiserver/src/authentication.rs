//! Authenticates a request by the CN and O of its client certificate, or by a bearer token.
//!
//! There are no anonymous users. TLS has already verified that the cluster's CA issued the
//! certificate.

pub mod certificate_revocation;
pub(crate) mod impersonation;
pub mod login;
pub mod node_key;
pub mod node_lock;
pub(crate) mod request_identity;
pub(crate) mod revocation;
pub(crate) mod secret_token;
pub mod service_account;
mod signed_token;
mod stream_token;
mod verified_tokens;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::{Arc, OnceLock};

use x509_parser::prelude::{FromDer, X509Certificate};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_json::Value;
use xebec_state::State;

use crate::authentication::certificate_revocation::CertificateExpiry;
use crate::authentication::secret_token::SecretTokenClaims;
use crate::authentication::service_account::{TokenClaims, TokenError, TokenObjects};
use crate::authentication::signed_token::SignedToken;
use crate::{AUTHENTICATED_GROUP, Authentication, User};

/// The prefix of ServiceAccount user names.
const ACCOUNT_USER_PREFIX: &str = "system:serviceaccount:";
/// The pod that a token is bound to, as a key of [`User::extra`].
const POD_NAME: &str = "pod-name";
const POD_UID: &str = "pod-uid";
/// The node of that pod.
const NODE_NAME: &str = "node-name";
/// The Secret that contains a token, as a key of [`User::extra`].
const SECRET_NAME: &str = "secret-name";
const SECRET_UID: &str = "secret-uid";

/// The user in the certificate of one connection, as an extension of its requests. Each still checks for revocations
/// and expiry.
#[derive(Clone, Debug, Default)]
pub struct CertificateUser(Arc<OnceLock<Result<(User, CertificateExpiry), ApiError>>>);

/// The credentials of a connection and a request.
#[derive(Clone, Copy, Debug, Default)]
pub struct Credentials<'a> {
    /// The client certificate (DER), already verified by TLS.
    pub certificate: Option<&'a [u8]>,
    /// Keeps the user of that certificate for the connection's later requests.
    pub certificate_user: Option<&'a CertificateUser>,
    /// The `authorization` header.
    pub authorization: Option<&'a str>,
    /// The address of the client, for the log.
    pub peer: &'a str,
}

impl Credentials<'_> {
    /// Whether any state could accept them.
    pub(crate) fn may_be_valid(&self) -> bool {
        match self.authorization {
            Some(header) => bearer_token(header).and_then(claimed_issuer).is_some(),
            None => self.certificate.is_some(),
        }
    }
}

impl Authentication<'_> {
    /// The user of the credentials. A token must be valid if there is one, even if there is also a
    /// certificate.
    ///
    /// # Errors
    /// `Unauthorized`, with the reason.
    pub(crate) fn find_user(&self, credentials: &Credentials<'_>, state: &State) -> Result<User, ApiError> {
        match (credentials.authorization, credentials.certificate) {
            (Some(header), _) => self.authenticate_header(header, state),
            (None, Some(der)) => {
                let read = || read_certificate(der);
                let (user, expiry) = match credentials.certificate_user {
                    Some(CertificateUser(known)) => known.get_or_init(read).clone()?,
                    None => read()?,
                };
                let now = self.settings.clock.now();
                expiry.check(now)?;
                certificate_revocation::check(der, &user, state)?;
                revocation::check(&user, state, now)?;
                Ok(user)
            }
            (None, None) => Err(unauthorized(
                "no credentials: present a client certificate of this cluster's CA, or a bearer token",
            )),
        }
    }

    fn authenticate_header(&self, header: &str, state: &State) -> Result<User, ApiError> {
        let token = bearer_token(header)
            .ok_or_else(|| unauthorized("the authorization header must be `Bearer TOKEN`"))?;
        let issuer = &self.settings.token_issuer;
        self.authenticate_token(token, &[issuer.as_str()], state).map(|(user, _)| user)
    }

    /// The user of a token, and which of the audiences the token is valid for.
    ///
    /// # Errors
    /// `Unauthorized`, with the reason.
    pub(crate) fn authenticate_token(
        &self,
        token: &str,
        audiences: &[&str],
        state: &State,
    ) -> Result<(User, Vec<String>), ApiError> {
        let keys = self.token_keys.load_full();
        let keys = keys.ok_or_else(|| unauthorized("this master cannot check tokens yet: try again"))?;
        let issuer = &self.settings.token_issuer;
        let now = self.settings.clock.now();
        if claimed_issuer(token).as_deref() == Some(secret_token::ISSUER) {
            let (claims, secret_uid) = secret_token::verify(&keys, token, state)?;
            if !audiences.contains(&issuer.as_str()) {
                return Err(TokenError::OnlyForApiServer.into());
            }
            return Ok((secret_user(&claims, secret_uid), vec![issuer.clone()]));
        }
        let mut claims = keys.verify(token, issuer, audiences, now)?;
        let TokenObjects { namespace, account, .. } = &claims.objects;
        let user = user(namespace, &account.name, &account.uid, extra(&claims));
        revocation::check(&user, state, now)?;
        claims.aud.retain(|audience| audiences.contains(&audience.as_str()));
        Ok((user, claims.aud))
    }
}

/// The token in an `authorization` header.
pub(crate) fn bearer_token(header: &str) -> Option<&str> {
    let (scheme, token) = header.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// The issuer that a JWT names. This does not verify it.
#[allow(clippy::disallowed_methods, reason = "a JWT is no Kubernetes object")]
fn claimed_issuer(token: &str) -> Option<String> {
    SignedToken::parse(token)?.unverified_claims::<Value>()?.get("iss")?.as_str().map(str::to_owned)
}

impl From<TokenError> for ApiError {
    fn from(error: TokenError) -> Self {
        unauthorized(format!("invalid bearer token: {error}"))
    }
}

/// The error for a request that could not be authenticated.
#[must_use]
pub fn unauthorized(message: impl Display) -> ApiError {
    ApiError::new(Reason::Unauthorized, format!("Unauthorized: {message}"))
}

/// The user that a certificate names.
///
/// # Errors
/// `Unauthorized` if the certificate cannot be parsed or has no common name.
pub fn certificate(der: &[u8]) -> Result<User, ApiError> {
    read_certificate(der).map(|(user, _)| user)
}

fn read_certificate(der: &[u8]) -> Result<(User, CertificateExpiry), ApiError> {
    let (_, certificate) = X509Certificate::from_der(der)
        .map_err(|error| unauthorized(format!("the client certificate cannot be read: {error}")))?;
    let subject = certificate.subject();
    let name = subject.iter_common_name().find_map(|name| name.as_str().ok()).unwrap_or_default();
    if name.is_empty() {
        return Err(unauthorized("the client certificate has no common name (CN) to use as the user name"));
    }
    let groups = subject.iter_organization().filter_map(|group| group.as_str().ok()).map(str::to_owned);
    let groups = groups.chain([AUTHENTICATED_GROUP.to_owned()]).collect();
    let mut user = User { name: name.to_owned(), groups, ..User::default() };
    if user.node().is_some() {
        user.extra = node_key::extra(certificate.public_key().raw);
    }
    Ok((user, CertificateExpiry::from_certificate(&certificate)))
}

/// The user name of a ServiceAccount.
pub(crate) fn account_user_name(namespace: &str, name: &str) -> String {
    format!("{ACCOUNT_USER_PREFIX}{namespace}:{name}")
}

/// The namespace and name in a ServiceAccount's user name.
pub(crate) fn account_name(user: &str) -> Option<(&str, &str)> {
    user.strip_prefix(ACCOUNT_USER_PREFIX)?.split_once(':')
}

/// The [`User::extra`] fields of a token.
fn extra(claims: &TokenClaims) -> BTreeMap<String, Vec<String>> {
    let pod = claims.objects.pod.as_ref();
    let node = claims.objects.node.as_ref();
    let fields = [
        ("credential-id", Some(format!("JTI={}", claims.jti))),
        (POD_NAME, pod.map(|pod| pod.name.clone())),
        (POD_UID, pod.map(|pod| pod.uid.clone())),
        (NODE_NAME, node.map(|node| node.name.clone())),
        ("node-uid", node.map(|node| node.uid.clone()).filter(|uid| !uid.is_empty())),
    ];
    let fields = fields.into_iter().filter_map(|(key, value)| Some((key, value?)));
    fields.map(|(key, value)| (extra_key(key), vec![value])).collect()
}

/// The node of the pod whose token a ServiceAccount has shown.
pub(crate) fn token_node(user: &User) -> Option<&str> {
    match user.extra.get(&extra_key(NODE_NAME))?.as_slice() {
        [node] if user.name.starts_with(ACCOUNT_USER_PREFIX) => Some(node),
        _ => None,
    }
}

fn extra_key(key: &str) -> String {
    format!("authentication.kubernetes.io/{key}")
}

/// The user of a token from a Secret.
fn secret_user(claims: &SecretTokenClaims, secret_uid: String) -> User {
    let extra = [(SECRET_NAME, claims.secret.clone()), (SECRET_UID, secret_uid)];
    let extra = extra.into_iter().map(|(key, value)| (extra_key(key), vec![value])).collect();
    user(&claims.namespace, &claims.account, &claims.account_uid, extra)
}

/// The user of a ServiceAccount.
pub(crate) fn user(namespace: &str, name: &str, uid: &str, extra: BTreeMap<String, Vec<String>>) -> User {
    User {
        name: account_user_name(namespace, name),
        groups: account_groups(namespace),
        uid: uid.to_owned(),
        extra,
    }
}

/// The groups of the ServiceAccounts in a namespace.
fn account_groups(namespace: &str) -> Vec<String> {
    vec![
        "system:serviceaccounts".into(),
        format!("system:serviceaccounts:{namespace}"),
        AUTHENTICATED_GROUP.into(),
    ]
}
