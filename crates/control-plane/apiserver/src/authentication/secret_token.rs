//! Tokens in Secrets of type `kubernetes.io/service-account-token`, with the legacy claims of
//! Kubernetes.
//!
//! They do not expire. A token is valid while its Secret contains it and its ServiceAccount exists.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_model::secret;
use xebec_state::State;

use crate::authentication::account_user_name;
use crate::authentication::service_account::{KeyValidity, TokenError, TokenKeys};
use crate::store::lookup;

/// The issuer, independent of the cluster's name.
pub(super) const ISSUER: &str = "kubernetes/serviceaccount";

/// The claims of a legacy token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SecretTokenClaims {
    iss: String,
    sub: String,
    #[serde(rename = "kubernetes.io/serviceaccount/namespace")]
    pub(crate) namespace: String,
    #[serde(rename = "kubernetes.io/serviceaccount/service-account.name")]
    pub(crate) account: String,
    #[serde(rename = "kubernetes.io/serviceaccount/service-account.uid")]
    pub(crate) account_uid: String,
    #[serde(rename = "kubernetes.io/serviceaccount/secret.name")]
    pub(crate) secret: String,
}

/// Signs the token of an account for a Secret with this name.
pub(crate) fn sign(keys: &TokenKeys, account: &Object, secret: &str) -> Result<String, ApiError> {
    let namespace = account.namespace();
    let name = account.name();
    keys.sign(&SecretTokenClaims {
        iss: ISSUER.to_owned(),
        sub: account_user_name(namespace, name),
        namespace: namespace.to_owned(),
        account: name.to_owned(),
        account_uid: account.uid().to_owned(),
        secret: secret.to_owned(),
    })
}

/// Verifies a token and returns its claims and the uid of its Secret.
pub(crate) fn verify(
    keys: &TokenKeys,
    token: &str,
    state: &State,
) -> Result<(SecretTokenClaims, String), TokenError> {
    let claims: SecretTokenClaims = keys.signed_claims(token, KeyValidity::SecretTokens)?;
    if claims.iss != ISSUER {
        return Err(TokenError::OtherIssuer);
    }
    let read = |resource: &str, name: &str| {
        lookup::find(state, resource, &claims.namespace, name).filter(|object| !object.is_terminating())
    };
    let secret = read("secrets", &claims.secret);
    let secret = secret.filter(|secret| secret::DATA.get(secret).text("token") == STANDARD.encode(token));
    let secret = secret.ok_or(TokenError::SecretGone)?;
    let account = read("serviceaccounts", &claims.account);
    if account.is_none_or(|account| account.uid() != claims.account_uid) {
        return Err(TokenError::AccountGone);
    }
    Ok((claims, secret.uid().to_owned()))
}
