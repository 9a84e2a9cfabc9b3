//! Signs the token of a new Secret of type `kubernetes.io/service-account-token`.
//!
//! The token is added in the write that completes the Secret, which the leader's controller sends.
//! No reader sees a partly filled Secret.

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_model::secret::{DATA, TYPE};
use xebec_model::well_known::{ACCOUNT_NAME, ACCOUNT_TOKEN_SECRET, ACCOUNT_UID};

use crate::authentication::secret_token;
use crate::pipeline::AdmissionContext;
use crate::store::lookup;

/// Adds the token to a Secret that is otherwise complete.
pub(crate) fn add(admission: &AdmissionContext<'_>, secret: &mut Object) -> Result<(), ApiError> {
    let has = |key: &str| !DATA.get(secret).text(key).is_empty();
    let is_needed =
        TYPE.get(secret) == ACCOUNT_TOKEN_SECRET && has("ca.crt") && has("namespace") && !has("token");
    if !is_needed || admission.ctx.dry_run {
        return Ok(());
    }
    let name = secret.annotation(ACCOUNT_NAME).unwrap_or_default();
    let account = lookup::try_find(admission.state, "serviceaccounts", &admission.target.namespace, name)?;
    let Some(account) = account else { return Ok(()) };
    if account.is_terminating() || secret.annotation(ACCOUNT_UID) != Some(account.uid()) {
        return Ok(());
    }
    let keys = admission.token_keys.load_full().ok_or_else(|| {
        let message = "this master has no key for ServiceAccount tokens yet: try again";
        ApiError::new(Reason::ServiceUnavailable, message)
    })?;
    let token = secret_token::sign(&keys, &account, secret.name())?;
    DATA.insert(secret, "token", token.as_bytes());
    Ok(())
}
