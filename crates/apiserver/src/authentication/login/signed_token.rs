//! Verifies the signature of a JWT with a provider's public key. The claims are left to the caller.
//!
//! The JWT library knows all of Kubernetes' algorithms but ES512.

#![allow(clippy::disallowed_methods, reason = "tokens and keys are no Kubernetes objects")]

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{DecodingKey, Validation};
use p521::ecdsa::signature::Verifier as _;
use p521::ecdsa::{Signature, VerifyingKey};
use serde::Deserialize as _;
use serde::de::IgnoredAny;
use xebec_json::Value;

/// A key that verifies tokens.
#[derive(Clone)]
pub(super) enum PublicKey {
    P521(Box<VerifyingKey>),
    Other(DecodingKey),
}

impl PublicKey {
    /// Skips symmetric keys: whoever reads a published one could sign with it.
    pub(super) fn from_jwk(key: &Value) -> Option<Self> {
        const UNCOMPRESSED_POINT: u8 = 4;
        if key["kty"] == "oct" || key["use"] == "enc" {
            return None;
        }
        if key["crv"] != "P-521" {
            return DecodingKey::from_jwk(&Jwk::deserialize(key).ok()?).ok().map(Self::Other);
        }
        let coordinate = |name: &str| URL_SAFE_NO_PAD.decode(key[name].as_str()?).ok();
        let point = [vec![UNCOMPRESSED_POINT], coordinate("x")?, coordinate("y")?].concat();
        Some(Self::P521(Box::new(VerifyingKey::from_sec1_bytes(&point).ok()?)))
    }
}

/// A token whose signature is not verified yet.
pub(super) struct SignedToken<'a> {
    text: &'a str,
    header: Value,
}

impl<'a> SignedToken<'a> {
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        Some(Self { text, header: decode_part(text.split_once('.')?.0)? })
    }

    pub(super) fn key_id(&self) -> Option<&str> {
        self.header["kid"].as_str()
    }

    /// The claims, if this key has signed them.
    pub(super) fn verified_claims(&self, key: &PublicKey) -> Option<Value> {
        let (signed, signature) = self.text.rsplit_once('.')?;
        match (key, self.header["alg"].as_str()?) {
            (PublicKey::P521(key), "ES512") => {
                let signature = Signature::from_slice(&URL_SAFE_NO_PAD.decode(signature).ok()?).ok()?;
                key.verify(signed.as_bytes(), &signature).ok()?;
            }
            (PublicKey::P521(_), _) => return None,
            (PublicKey::Other(key), algorithm) => {
                // The library refuses an algorithm that does not fit the key.
                let mut only_signature = Validation::new(algorithm.parse().ok()?);
                only_signature.required_spec_claims.clear();
                only_signature.validate_exp = false;
                only_signature.validate_aud = false;
                jsonwebtoken::decode::<IgnoredAny>(self.text, key, &only_signature).ok()?;
            }
        }
        decode_part(signed.split_once('.')?.1)
    }
}

fn decode_part(part: &str) -> Option<Value> {
    xebec_json::parse(&URL_SAFE_NO_PAD.decode(part).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use p521::ecdsa::SigningKey;
    use p521::ecdsa::signature::Signer as _;
    use p521::elliptic_curve::sec1::ToSec1Point as _;
    use xebec_json::json;

    use super::*;

    #[test]
    fn es512_needs_the_right_key_and_algorithm() {
        let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
        let own = SigningKey::from_slice(&[1; 66]).expect("a key");
        let other = SigningKey::from_slice(&[1, 2].repeat(33)).expect("a key");
        let point = own.verifying_key().as_affine().to_sec1_point(false);
        let (x, y) = point.as_bytes()[1..].split_at(66);
        let jwk = json!({"kty": "EC", "alg": "ES512", "crv": "P-521", "x": encode(x), "y": encode(y)});
        let public = PublicKey::from_jwk(&jwk).expect("a public key");
        let claims = |key: &SigningKey, algorithm: &str| {
            let parts = [json!({"alg": algorithm}), json!({"sub": "jane"})];
            let signed = parts.map(|part| encode(part.to_string().as_bytes())).join(".");
            let signature: Signature = key.sign(signed.as_bytes());
            SignedToken::parse(&format!("{signed}.{}", encode(&signature.to_bytes())))?
                .verified_claims(&public)
        };
        assert_eq!(claims(&own, "ES512"), Some(json!({"sub": "jane"})));
        assert_eq!(claims(&other, "ES512"), None);
        assert_eq!(claims(&own, "none"), None);
    }
}
