//! Verifies the signature of a JWT with a public key. The claims are left to the caller.
//!
//! The algorithms are those of Kubernetes, and EdDSA. ring has all of them but ES512.

#![allow(clippy::disallowed_methods, reason = "tokens and keys are no Kubernetes objects")]

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use p521::ecdsa::signature::Verifier as _;
use ring::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use xebec_json::Value;

/// A key that verifies tokens. The keys of ECDSA are uncompressed points: the byte 4, then x and y.
#[derive(Clone)]
pub(super) enum PublicKey {
    Rsa(RsaPublicKeyComponents<Vec<u8>>),
    P256(Vec<u8>),
    P384(Vec<u8>),
    P521(Vec<u8>),
    Ed25519(Vec<u8>),
}

impl PublicKey {
    /// Skips symmetric keys: whoever reads a published one could sign with it.
    pub(super) fn from_jwk(key: &Value) -> Option<Self> {
        const UNCOMPRESSED_POINT: u8 = 4;
        if key["use"] == "enc" {
            return None;
        }
        let bytes = |name: &str| URL_SAFE_NO_PAD.decode(key[name].as_str()?).ok();
        let point = || Some([vec![UNCOMPRESSED_POINT], bytes("x")?, bytes("y")?].concat());
        match (key["kty"].as_str()?, key["crv"].as_str()) {
            ("RSA", _) => Some(Self::Rsa(RsaPublicKeyComponents { n: bytes("n")?, e: bytes("e")? })),
            ("EC", Some("P-256")) => point().map(Self::P256),
            ("EC", Some("P-384")) => point().map(Self::P384),
            ("EC", Some("P-521")) => point().map(Self::P521),
            ("OKP", Some("Ed25519")) => bytes("x").map(Self::Ed25519),
            _ => None,
        }
    }

    /// False also if the algorithm does not fit the key.
    fn verifies(&self, algorithm: &str, message: &[u8], signature: &[u8]) -> bool {
        let with_ring =
            |parameters, key| UnparsedPublicKey::new(parameters, key).verify(message, signature).is_ok();
        match (self, algorithm) {
            (Self::Rsa(key), _) => {
                rsa_parameters(algorithm).is_some_and(|it| key.verify(it, message, signature).is_ok())
            }
            (Self::P256(point), "ES256") => with_ring(&signature::ECDSA_P256_SHA256_FIXED, point),
            (Self::P384(point), "ES384") => with_ring(&signature::ECDSA_P384_SHA384_FIXED, point),
            (Self::P521(point), "ES512") => verify_es512(point, message, signature).is_ok(),
            (Self::Ed25519(key), "EdDSA") => with_ring(&signature::ED25519, key),
            _ => false,
        }
    }
}

fn rsa_parameters(algorithm: &str) -> Option<&'static RsaParameters> {
    match algorithm {
        "RS256" => Some(&signature::RSA_PKCS1_2048_8192_SHA256),
        "RS384" => Some(&signature::RSA_PKCS1_2048_8192_SHA384),
        "RS512" => Some(&signature::RSA_PKCS1_2048_8192_SHA512),
        "PS256" => Some(&signature::RSA_PSS_2048_8192_SHA256),
        "PS384" => Some(&signature::RSA_PSS_2048_8192_SHA384),
        "PS512" => Some(&signature::RSA_PSS_2048_8192_SHA512),
        _ => None,
    }
}

fn verify_es512(point: &[u8], message: &[u8], signature: &[u8]) -> Result<(), p521::ecdsa::Error> {
    let key = p521::ecdsa::VerifyingKey::from_sec1_bytes(point)?;
    key.verify(message, &p521::ecdsa::Signature::from_slice(signature)?)
}

#[derive(Deserialize)]
struct TokenHeader {
    alg: String,
    kid: Option<String>,
    /// Extensions that the reader must understand. None is known here.
    crit: Option<IgnoredAny>,
}

/// A token whose signature is not verified yet.
pub(super) struct SignedToken<'a> {
    header: TokenHeader,
    /// The header and the claims, as they were signed.
    signed: &'a str,
    claims: &'a str,
    signature: &'a str,
}

impl<'a> SignedToken<'a> {
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let (signed, signature) = text.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        let header: TokenHeader = decode_part(header)?;
        header.crit.is_none().then_some(Self { header, signed, claims, signature })
    }

    pub(super) fn key_id(&self) -> Option<&str> {
        self.header.kid.as_deref()
    }

    pub(super) fn is_signed_by(&self, key: &PublicKey) -> bool {
        let signature = URL_SAFE_NO_PAD.decode(self.signature);
        signature.is_ok_and(|signature| key.verifies(&self.header.alg, self.signed.as_bytes(), &signature))
    }

    /// The claims, if this key has signed them.
    pub(super) fn verified_claims(&self, key: &PublicKey) -> Option<Value> {
        if self.is_signed_by(key) { self.unverified_claims() } else { None }
    }

    /// The claims, whoever has signed them.
    pub(super) fn unverified_claims<T: DeserializeOwned>(&self) -> Option<T> {
        decode_part(self.claims)
    }
}

fn decode_part<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use jsonwebtoken::jwk::Jwk;
    use jsonwebtoken::{Algorithm, EncodingKey, Header};
    use p521::ecdsa::signature::Signer as _;
    use p521::ecdsa::{Signature, SigningKey};
    use p521::elliptic_curve::sec1::ToSec1Point as _;
    use xebec_json::json;

    use super::*;

    /// The DER that a command of OpenSSL prints.
    fn new_key(command: &str) -> Vec<u8> {
        let command = format!("openssl {command} -outform DER");
        let output = std::process::Command::new("sh").args(["-c", &command]).output().expect("runs");
        assert!(output.status.success(), "{output:?}");
        output.stdout
    }

    fn new_ec_key(curve: &'static rcgen::SignatureAlgorithm) -> EncodingKey {
        EncodingKey::from_ec_der(&rcgen::KeyPair::generate_for(curve).expect("a key").serialize_der())
    }

    fn public_key(key: &EncodingKey, algorithm: Algorithm) -> PublicKey {
        let jwk = Jwk::from_encoding_key(key, algorithm).expect("a JWK");
        PublicKey::from_jwk(&xebec_json::to_value(&jwk).expect("JSON")).expect("a public key")
    }

    #[test]
    fn tokens_of_another_library_verify_only_unchanged_and_with_their_key() {
        use Algorithm::{ES256, ES384, EdDSA, PS256, PS384, PS512, RS256, RS384, RS512};
        let signers = [
            (
                EncodingKey::from_rsa_der(&new_key("genrsa 2048 | openssl rsa -traditional")),
                &[RS256, RS384, RS512, PS256, PS384, PS512][..],
            ),
            (new_ec_key(&rcgen::PKCS_ECDSA_P256_SHA256), &[ES256]),
            (new_ec_key(&rcgen::PKCS_ECDSA_P256_SHA256), &[ES256]),
            (new_ec_key(&rcgen::PKCS_ECDSA_P384_SHA384), &[ES384]),
            (EncodingKey::from_ed_der(&new_key("genpkey -algorithm ed25519")), &[EdDSA]),
        ];
        let public_keys = signers.each_ref().map(|(key, algorithms)| public_key(key, algorithms[0]));
        let verifying_keys = |text: &str| -> Vec<usize> {
            let token = SignedToken::parse(text).expect("a JWT");
            (0..public_keys.len()).filter(|&index| token.is_signed_by(&public_keys[index])).collect()
        };
        let [own_claims, other_claims] =
            [r#"{"sub":"jane"}"#, r#"{"sub":"root"}"#].map(|it| URL_SAFE_NO_PAD.encode(it));
        for (index, (key, algorithms)) in signers.iter().enumerate() {
            for &algorithm in *algorithms {
                let token = jsonwebtoken::encode(&Header::new(algorithm), &json!({"sub": "jane"}), key);
                let token = token.expect("signed");
                assert_eq!(verifying_keys(&token), [index], "{algorithm:?}");
                assert!(
                    verifying_keys(&token.replace(&own_claims, &other_claims)).is_empty(),
                    "{algorithm:?}"
                );
            }
        }
    }

    #[test]
    fn broken_keys_verify_nothing() {
        for (jwk, algorithm) in [
            (json!({"kty": "RSA", "n": "", "e": ""}), "RS256"),
            (json!({"kty": "EC", "crv": "P-256", "x": "AA", "y": ""}), "ES256"),
            (json!({"kty": "EC", "crv": "P-521", "x": "AA", "y": ""}), "ES512"),
            (json!({"kty": "OKP", "crv": "Ed25519", "x": "AA"}), "EdDSA"),
        ] {
            let key = PublicKey::from_jwk(&jwk).expect("has all fields");
            assert!(!key.verifies(algorithm, b"message", &[0; 64]), "{algorithm}");
        }
    }

    #[test]
    fn critical_extensions_are_refused() {
        let parses =
            |header: &str| SignedToken::parse(&format!("{}..", URL_SAFE_NO_PAD.encode(header))).is_some();
        assert!(parses(r#"{"alg":"ES256","b64":false}"#));
        assert!(!parses(r#"{"alg":"ES256","b64":false,"crit":["b64"]}"#));
    }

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
