//! Verifies the ID tokens of an OpenID provider, and maps their claims to a user.

#![allow(clippy::disallowed_methods, reason = "the claims of a JWT are no Kubernetes object")]

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use hyper_util::client::proxy::matcher::Matcher;
use jiff::Timestamp;
use serde::Deserialize;
use xebec_json::Value;

use super::provider_keys::ProviderKeys;
use super::read_optional_file;
use super::system_names::SystemNames;
use crate::User;
use crate::authentication::signed_token::SignedToken;
use crate::clock::Clock;

/// How far the provider's clock may be ahead.
const CLOCK_SKEW_SECONDS: f64 = 60.0;

/// The table `oidc` of a master's configuration. All keys but the last are kube-apiserver's `--oidc-*` flags.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OidcConfig {
    /// The provider's HTTPS URL, exactly as in the claim `iss`.
    pub issuer_url: String,
    /// The audience that tokens must have.
    pub client_id: String,
    /// The provider's CA; without it, the host's roots.
    pub ca_file: Option<PathBuf>,
    /// The claim with the user's name; `sub` by default.
    pub username_claim: Option<String>,
    /// The prefix of user names, or `-` for none. If empty, `ISSUER#`, except for the claim `email`.
    pub username_prefix: Option<String>,
    /// The claim with the user's groups.
    pub groups_claim: Option<String>,
    /// The prefix of group names.
    #[serde(default)]
    pub groups_prefix: String,
    /// Claims that must have exactly these values.
    #[serde(default)]
    pub required_claims: BTreeMap<String, String>,
    /// The users and groups of the cluster's own, such as `system:masters`, that the provider may name.
    #[serde(default)]
    pub allowed_system_names: Vec<String>,
}

/// An OpenID provider. It is first contacted when one of its tokens arrives.
pub struct OidcProvider {
    config: OidcConfig,
    keys: Arc<ProviderKeys>,
    system_names: SystemNames,
}

impl OidcProvider {
    /// Checks the configuration and reads its files.
    ///
    /// # Errors
    /// The key of the configuration, and what is wrong with it.
    pub fn new(config: &OidcConfig) -> Result<Self, String> {
        if config.client_id.is_empty() {
            return Err("oidc.client_id: set it to the client ID that the provider gave this cluster".into());
        }
        let ca_pem = read_optional_file("oidc.ca_file", config.ca_file.as_ref())?;
        let keys = ProviderKeys::new(&config.issuer_url, ca_pem, Matcher::from_env()).map(Arc::new);
        Ok(Self {
            config: config.clone(),
            system_names: SystemNames::new("oidc", &config.allowed_system_names),
            keys: keys.map_err(|why| format!("oidc.issuer_url or oidc.ca_file: {why}"))?,
        })
    }

    pub(super) fn issuer(&self) -> &str {
        &self.config.issuer_url
    }

    pub(super) async fn authenticate(&self, clock: &Arc<dyn Clock>, token: &str) -> Result<User, String> {
        let token = SignedToken::parse(token).ok_or("it is not a signed JWT")?;
        let keys = self.keys.find(clock, token.key_id()).await;
        if keys.is_empty() {
            return Err("the provider has no such key, or cannot be reached".into());
        }
        let claims = keys.iter().find_map(|key| token.verified_claims(key));
        self.system_names
            .restrict(self.config.user(&claims.ok_or("its signature is not valid")?, clock.now())?)
    }
}

impl OidcConfig {
    fn user(&self, claims: &Value, now: Timestamp) -> Result<User, String> {
        if claims["iss"] != self.issuer_url {
            return Err("it is from another issuer".into());
        }
        if !one_or_many(&claims["aud"]).iter().any(|audience| *audience == self.client_id) {
            return Err("it is for another audience: log in with the cluster's client ID".into());
        }
        let now = now.as_duration().as_secs_f64();
        if claims["exp"].as_f64().is_none_or(|expiry| expiry <= now) {
            return Err("it has expired: log in again".into());
        }
        if claims["nbf"].as_f64().is_some_and(|start| start > now + CLOCK_SKEW_SECONDS) {
            return Err("it is not valid yet: check the clocks of the provider and the masters".into());
        }
        if let Some((claim, _)) = self.required_claims.iter().find(|(claim, value)| claims[claim] != **value)
        {
            return Err(format!("its claim {claim:?} does not have the required value"));
        }
        Ok(User { name: self.user_name(claims)?, groups: self.groups(claims)?, ..User::default() })
    }

    fn user_name(&self, claims: &Value) -> Result<String, String> {
        let claim = self.username_claim.as_deref().unwrap_or("sub");
        let name = claims[claim].as_str().filter(|name| !name.is_empty());
        let name = name.ok_or_else(|| format!("it lacks the claim {claim:?}"))?;
        if claim == "email" && claims.get("email_verified").is_some_and(|verified| verified != true) {
            return Err("its email address is not verified".into());
        }
        Ok(match (self.username_prefix.as_deref().unwrap_or_default(), claim) {
            ("-", _) | ("", "email") => name.to_owned(),
            ("", _) => format!("{}#{name}", self.issuer_url),
            (prefix, _) => format!("{prefix}{name}"),
        })
    }

    fn groups(&self, claims: &Value) -> Result<Vec<String>, String> {
        let Some(claim) = &self.groups_claim else { return Ok(Vec::new()) };
        let groups = one_or_many(&claims[claim]);
        let names = groups.iter().map(|group| Some(format!("{}{}", self.groups_prefix, group.as_str()?)));
        names.collect::<Option<_>>().ok_or_else(|| format!("its claim {claim:?} must contain only strings"))
    }
}

/// The values of a claim that may be a list.
fn one_or_many(claim: &Value) -> &[Value] {
    match claim {
        Value::Null => &[],
        Value::Array(values) => values,
        value => std::slice::from_ref(value),
    }
}
