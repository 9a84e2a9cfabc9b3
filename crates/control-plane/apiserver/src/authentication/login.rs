//! Login with bearer tokens that this cluster did not issue: by an OpenID provider or by a webhook.
//!
//! The issuer that a token claims selects its one verifier, so a ServiceAccount token never leaves
//! the cluster.

mod oidc;
mod provider_keys;
mod system_names;
mod token_webhook;

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use xebec_apimachinery::error::ApiError;

pub use self::oidc::{OidcConfig, OidcProvider};
pub use self::token_webhook::{TokenWebhook, TokenWebhookConfig};
use super::impersonation::{ANONYMOUS_USER, UNAUTHENTICATED_GROUP};
use super::{claimed_issuer, secret_token, unauthorized};
use crate::settings::read_configured_file;
use crate::{AUTHENTICATED_GROUP, Authentication, NODES_GROUP, User};

/// How long a provider or a webhook may take to answer.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

impl Authentication<'_> {
    /// The user of a foreign token. `None` if no configured login is responsible for the token. A TokenReview has no
    /// `source`.
    pub(crate) async fn log_in(&self, token: &str, source: Option<IpAddr>) -> Option<Result<User, ApiError>> {
        let settings = self.settings;
        if settings.oidc.is_none() && settings.token_webhook.is_none() {
            return None;
        }
        let issuer = claimed_issuer(token).unwrap_or_default();
        if issuer == secret_token::ISSUER || issuer == settings.token_issuer {
            return None;
        }
        // The boxes keep these rare futures out of that of every request.
        let user = match settings.oidc.as_ref().filter(|provider| provider.issuer() == issuer) {
            Some(provider) => Box::pin(provider.authenticate(&settings.clock, token)).await,
            None => {
                let webhook = settings.token_webhook.as_ref()?;
                Box::pin(webhook.authenticate(settings, self.outbound, token, source)).await
            }
        };
        Some(user.and_then(complete_user).map_err(|why| unauthorized(format!("invalid bearer token: {why}"))))
    }
}

fn complete_user(mut user: User) -> Result<User, String> {
    // A node's name belongs to its key, and a token proves no key.
    if user.is_in(NODES_GROUP) {
        return Err(format!("members of {NODES_GROUP} must log in with a certificate"));
    }
    let is_anonymous = user.name == ANONYMOUS_USER || user.is_in(UNAUTHENTICATED_GROUP);
    if !is_anonymous && !user.is_in(AUTHENTICATED_GROUP) {
        user.groups.push(AUTHENTICATED_GROUP.to_owned());
    }
    Ok(user)
}

/// The content of the file that an optional key names; empty without the key.
fn read_optional_file(key: &str, path: Option<&PathBuf>) -> Result<String, String> {
    path.map_or(Ok(String::new()), |path| read_configured_file(key, path))
}
