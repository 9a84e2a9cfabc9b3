//! Remembers which tokens have a valid signature. Verifying one takes as long as all the rest of a read.
//!
//! It says nothing about a token's claims, which every request checks anew.

use std::sync::{Mutex, MutexGuard, PoisonError};

use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};

/// How many tokens can be remembered. A token replaces the one in its slot.
const SLOTS: usize = 4096;

/// Identifies a token, and cannot be used in its place.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct TokenDigest([u8; SHA256_OUTPUT_LEN]);

impl TokenDigest {
    pub(super) fn new(token: &str) -> Self {
        Self(digest(&SHA256, token.as_bytes()).as_ref().try_into().expect("the length of SHA-256"))
    }
}

/// Each slot has its own lock, so clients with different tokens do not wait for each other.
pub(super) struct VerifiedTokens(Box<[Mutex<Option<TokenDigest>>]>);

impl Default for VerifiedTokens {
    fn default() -> Self {
        Self((0..SLOTS).map(|_| Mutex::default()).collect())
    }
}

impl VerifiedTokens {
    pub(super) fn contains(&self, token: TokenDigest) -> bool {
        *self.slot(token) == Some(token)
    }

    pub(super) fn insert(&self, token: TokenDigest) {
        *self.slot(token) = Some(token);
    }

    fn slot(&self, TokenDigest([first, second, ..]): TokenDigest) -> MutexGuard<'_, Option<TokenDigest>> {
        let number = usize::from(u16::from_le_bytes([first, second])) % SLOTS;
        self.0[number].lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use xebec_json::json;

    use super::*;
    use crate::authentication::service_account::TokenKeys;

    #[test]
    fn other_tokens_in_the_same_slot_are_unknown() {
        let verified = VerifiedTokens::default();
        let known = TokenDigest::new("known");
        verified.insert(known);
        let mut neighbor = known;
        neighbor.0[SHA256_OUTPUT_LEN - 1] ^= 1;
        assert_eq!((verified.contains(known), verified.contains(neighbor)), (true, false));
    }

    #[test]
    fn known_signature_spares_no_other_check() {
        let keys = TokenKeys::from_pkcs8(&TokenKeys::generate().expect("a key")).expect("valid");
        let sign = |name: &str| {
            let objects = json!({"namespace": "a", "serviceaccount": {"name": name, "uid": "1"}});
            let claims = json!({
                "aud": ["api"], "exp": 100, "iat": 0, "iss": "us", "jti": "1", "nbf": 0, "sub": name,
                "kubernetes.io": objects,
            });
            keys.sign(&claims).expect("signed")
        };
        let token = sign("user");
        let other = sign("admin");
        let [(_, signature), (content, _)] =
            [&token, &other].map(|token| token.rsplit_once('.').expect("a JWT"));
        let forged = format!("{content}.{signature}");
        let outcomes = [
            (&token, "us", "api", 0),
            (&token, "us", "api", 0),
            (&token, "us", "api", 100),
            (&token, "us", "vault", 0),
            (&token, "them", "api", 0),
            (&forged, "us", "api", 0),
            (&forged, "us", "api", 0),
        ]
        .map(|(token, issuer, audience, now)| {
            let claims =
                keys.verify(token, issuer, &[audience], Timestamp::from_second(now).expect("a time"));
            claims.map_or_else(|error| error.to_string(), |claims| claims.sub)
        });
        expect_test::expect![[r#"
            user
            user
            it has expired: request a new one
            it is for another audience
            it is from another issuer
            its signature is not valid
            its signature is not valid"#]]
        .assert_eq(&outcomes.join("\n"));
    }
}
