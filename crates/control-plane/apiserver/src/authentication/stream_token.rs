//! The ServiceAccount token of an open stream. It was verified when the stream opened, so later checks cover only what
//! can change, and cost no signature.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use xebec_model::secret;
use xebec_state::{Key, State, json_scan};

use super::secret_token::SecretTokenClaims;
use super::service_account::{KeyValidity, TokenClaims, TokenError, TokenKeys};
use super::signed_token::SignedToken;
use super::verified_tokens::TokenDigest;

/// What a token depends on, beside the objects that its user names.
pub(super) enum StreamToken {
    /// It ends with its key, or at a time in Unix seconds.
    Expiring { key_id: String, expires_at: i64 },
    /// It ends when its Secret has another token. The digest is that of the stored Base64.
    InSecret { secret: Key, digest: TokenDigest },
}

impl StreamToken {
    /// `None` unless this is a ServiceAccount token.
    pub(super) fn from_verified(token: &str) -> Option<Self> {
        let parsed = SignedToken::parse(token)?;
        if let Some(claims) = parsed.unverified_claims::<TokenClaims>() {
            let key_id = parsed.key_id()?.to_owned();
            return Some(Self::Expiring { key_id, expires_at: claims.exp });
        }
        let claims: SecretTokenClaims = parsed.unverified_claims()?;
        let secret = Key::new("secrets", &claims.namespace, &claims.secret);
        Some(Self::InSecret { secret, digest: TokenDigest::new(&STANDARD.encode(token)) })
    }

    pub(super) fn check(
        &self,
        keys: Option<&TokenKeys>,
        state: &State,
        now: Timestamp,
    ) -> Result<(), TokenError> {
        match self {
            Self::Expiring { expires_at, .. } if *expires_at <= now.as_second() => Err(TokenError::Expired),
            Self::Expiring { key_id, .. } => {
                keys.ok_or(TokenError::UnknownKey)?.verifying_key(key_id, KeyValidity::AllTokens).map(drop)
            }
            Self::InSecret { secret, digest } => {
                let path = secret::DATA.path().iter().copied().chain(["token"]);
                let stored = state.get(secret).and_then(|entry| json_scan::plain_text(&entry.value, path));
                if stored.map(TokenDigest::new) == Some(*digest) {
                    Ok(())
                } else {
                    Err(TokenError::SecretGone)
                }
            }
        }
    }
}
