//! ServiceAccount tokens: JWTs signed with ES256, with the claims of Kubernetes.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use jiff::Timestamp;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_json::{Value, json};

use super::signed_token::{PublicKey, SignedToken};
use super::verified_tokens::{TokenDigest, VerifiedTokens};

/// Where an issuer publishes its OpenID configuration.
pub(crate) const DISCOVERY_PATH: &str = "/.well-known/openid-configuration";

/// The size of a public key as an uncompressed point: the byte 4, then x and y.
const POINT_BYTES: usize = 65;

/// The key that signs tokens, and those that verify them.
pub struct TokenKeys {
    signing: EcdsaKeyPair,
    /// The first belongs to `signing`.
    public: Vec<TokenKey>,
    verified: VerifiedTokens,
}

struct TokenKey {
    id: String,
    point: Vec<u8>,
    verifying: PublicKey,
    validity: KeyValidity,
}

/// Which tokens a public key verifies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyValidity {
    /// Only those in Secrets. Nothing renews them, and they are valid only while their Secret has them.
    SecretTokens,
    /// Also those that expire.
    AllTokens,
}

impl TokenKey {
    fn new(point: &[u8], validity: KeyValidity) -> Self {
        let id = URL_SAFE_NO_PAD.encode(ring::digest::digest(&ring::digest::SHA256, point));
        Self { id, point: point.to_vec(), verifying: PublicKey::P256(point.to_vec()), validity }
    }

    /// A P-256 SubjectPublicKeyInfo ends with the point.
    fn from_pem(pem: &[u8], validity: KeyValidity) -> Result<Self, KeyError> {
        let spki = pem_body(pem)?;
        let point =
            spki.last_chunk::<POINT_BYTES>().ok_or_else(|| KeyError("the public key is too short".into()))?;
        Ok(Self::new(point, validity))
    }
}

/// An invalid key.
#[derive(Debug, thiserror::Error)]
#[error("the key for ServiceAccount tokens is not a P-256 key in PKCS#8: {0}")]
pub struct KeyError(String);

/// Why a ServiceAccount token is refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TokenError {
    #[error("it is not a JWT")]
    Malformed,
    #[error("it was not signed by this cluster")]
    UnknownKey,
    #[error("its key was replaced: request a new one")]
    ReplacedKey,
    #[error("its signature is not valid")]
    WrongSignature,
    #[error("it lacks the claims of a ServiceAccount token")]
    OtherKind,
    #[error("it is from another issuer")]
    OtherIssuer,
    #[error("it is for another audience")]
    OtherAudience,
    #[error("it has expired: request a new one")]
    Expired,
    #[error("it is not valid yet: check that the masters' clocks are in sync")]
    NotYetValid,
    #[error("its timestamps are out of range")]
    TimeOutOfRange,
    #[error("it is only valid for this API server")]
    OnlyForApiServer,
    #[error("its Secret was deleted or contains another token")]
    SecretGone,
    #[error("its ServiceAccount was deleted")]
    AccountGone,
}

impl TokenKeys {
    /// Generates a key pair as PKCS#8 DER, which must be kept secret.
    ///
    /// # Errors
    /// [`KeyError`] if the system has no randomness.
    pub fn generate() -> Result<Vec<u8>, KeyError> {
        let random = SystemRandom::new();
        let document = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random);
        document.map(|document| document.as_ref().to_vec()).map_err(|_| KeyError("no randomness".into()))
    }

    /// Reads a key pair from PKCS#8 DER.
    ///
    /// # Errors
    /// [`KeyError`].
    pub fn from_pkcs8(der: &[u8]) -> Result<Self, KeyError> {
        let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, der, &SystemRandom::new())
            .map_err(|rejected| KeyError(rejected.to_string()))?;
        let public = vec![TokenKey::new(pair.public_key().as_ref(), KeyValidity::AllTokens)];
        Ok(Self { signing: pair, public, verified: VerifiedTokens::default() })
    }

    /// Reads a PKCS#8 private key and its public key, both PEM, on the curve P-256.
    ///
    /// # Errors
    /// [`KeyError`], also if the keys do not match.
    pub fn from_pem(private: &[u8], public: &[u8]) -> Result<Self, KeyError> {
        let keys = Self::from_pkcs8(&pem_body(private)?)?;
        if TokenKey::from_pem(public, KeyValidity::AllTokens)?.id != keys.public[0].id {
            return Err(KeyError("the public key does not match the private key".into()));
        }
        Ok(keys)
    }

    /// Also verifies the tokens of another key, PEM.
    ///
    /// # Errors
    /// [`KeyError`].
    pub fn with_public_key(mut self, public: &[u8], validity: KeyValidity) -> Result<Self, KeyError> {
        self.public.push(TokenKey::from_pem(public, validity)?);
        Ok(self)
    }

    /// The keys of the tokens that expire, as JSON Web Keys (RFC 7518, section 6.2).
    pub(crate) fn public_jwks(&self) -> Vec<Value> {
        let to_jwk = |key: &TokenKey| {
            let [x, y] = [1..33, 33..65].map(|coordinate| URL_SAFE_NO_PAD.encode(&key.point[coordinate]));
            // Unchecked keys: a JSON Web Key.
            json!({"use": "sig", "kty": "EC", "kid": key.id, "crv": "P-256", "alg": "ES256", "x": x, "y": y})
        };
        self.public.iter().filter(|key| key.validity == KeyValidity::AllTokens).map(to_jwk).collect()
    }

    /// Signs a token with these claims.
    pub(crate) fn sign(&self, claims: &impl Serialize) -> Result<String, ApiError> {
        let failure = |why: &str| ApiError::new(Reason::InternalError, format!("signing a token: {why}"));
        // Unchecked keys: the header of a JWT.
        let header = json!({"typ": "JWT", "alg": "ES256", "kid": self.public[0].id}).to_string();
        let claims = serde_json::to_string(claims).map_err(|error| failure(&error.to_string()))?;
        let signed = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
        let signature = self.signing.sign(&SystemRandom::new(), signed.as_bytes());
        let signature = signature.map_err(|_| failure("no randomness"))?;
        Ok(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }

    /// The claims of a token with a valid signature. The caller checks them.
    pub(super) fn signed_claims<T: DeserializeOwned>(
        &self,
        token: &str,
        needed: KeyValidity,
    ) -> Result<T, TokenError> {
        let parsed = SignedToken::parse(token).ok_or(TokenError::Malformed)?;
        let key = self.verifying_key(parsed.key_id().unwrap_or_default(), needed)?;
        let digest = TokenDigest::new(token);
        if !self.verified.contains(digest) {
            if !parsed.is_signed_by(key) {
                return Err(TokenError::WrongSignature);
            }
            self.verified.insert(digest);
        }
        parsed.unverified_claims().ok_or(TokenError::OtherKind)
    }

    /// The public key that a token names in its header.
    pub(super) fn verifying_key(&self, id: &str, needed: KeyValidity) -> Result<&PublicKey, TokenError> {
        let key = self.public.iter().find(|key| key.id == id).ok_or(TokenError::UnknownKey)?;
        if key.validity < needed { Err(TokenError::ReplacedKey) } else { Ok(&key.verifying) }
    }

    /// Verifies a token of this cluster at the current time for one of the audiences, and returns its
    /// claims.
    pub(crate) fn verify(
        &self,
        token: &str,
        issuer: &str,
        audiences: &[&str],
        now: Timestamp,
    ) -> Result<TokenClaims, TokenError> {
        let claims: TokenClaims = self.signed_claims(token, KeyValidity::AllTokens)?;
        if claims.iss != issuer {
            return Err(TokenError::OtherIssuer);
        }
        if !claims.aud.iter().any(|audience| audiences.contains(&audience.as_str())) {
            return Err(TokenError::OtherAudience);
        }
        let now = now.as_second();
        if claims.exp <= now {
            return Err(TokenError::Expired);
        }
        if claims.nbf > now + 60 {
            return Err(TokenError::NotYetValid);
        }
        if Timestamp::from_second(claims.iat).is_err() || Timestamp::from_second(claims.exp).is_err() {
            return Err(TokenError::TimeOutOfRange);
        }
        Ok(claims)
    }
}

/// The DER content of a PEM block.
fn pem_body(pem: &[u8]) -> Result<Vec<u8>, KeyError> {
    let text = std::str::from_utf8(pem).map_err(|_| KeyError("not PEM".into()))?;
    let body: String = text.lines().map(str::trim).filter(|line| !line.starts_with("-----")).collect();
    STANDARD.decode(body).map_err(|error| KeyError(format!("not PEM: {error}")))
}

/// The claims of a token, with the names of RFC 7519. Times are Unix seconds.
#[derive(Serialize, Deserialize)]
pub(crate) struct TokenClaims {
    pub(crate) aud: Vec<String>,
    pub(crate) exp: i64,
    pub(crate) iat: i64,
    pub(crate) iss: String,
    pub(crate) jti: String,
    pub(crate) nbf: i64,
    pub(crate) sub: String,
    #[serde(rename = "kubernetes.io")]
    pub(crate) objects: TokenObjects,
}

/// The objects that a token names.
#[derive(Serialize, Deserialize)]
pub(crate) struct TokenObjects {
    pub(crate) namespace: String,
    #[serde(rename = "serviceaccount")]
    pub(crate) account: ObjectClaim,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) pod: Option<ObjectClaim>,
    /// The node of that pod. The token outlives the Node, but not a lock of its name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) node: Option<ObjectClaim>,
    /// The requested expiry of a token that is valid for longer.
    #[serde(rename = "warnafter", skip_serializing_if = "Option::is_none")]
    pub(crate) warn_after: Option<i64>,
}

/// One of these objects.
#[derive(Serialize, Deserialize)]
pub(crate) struct ObjectClaim {
    pub(crate) name: String,
    pub(crate) uid: String,
}
