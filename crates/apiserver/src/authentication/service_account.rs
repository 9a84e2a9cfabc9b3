//! ServiceAccount tokens: JWTs signed with ES256, with the claims of Kubernetes.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use jiff::Timestamp;
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use xebec_api::error::{ApiError, Reason};

/// Where an issuer publishes its OpenID configuration.
pub(crate) const DISCOVERY_PATH: &str = "/.well-known/openid-configuration";

/// The issuer of a cluster's tokens.
#[must_use]
pub fn issuer(cluster_domain: &str) -> String {
    format!("https://kubernetes.default.svc.{cluster_domain}")
}

/// The key pair that signs tokens, and all keys that verify them.
pub struct TokenKeys {
    id: String,
    signing: EncodingKey,
    /// The public key as an uncompressed point: the byte 4, then x and y.
    point: Vec<u8>,
    /// Key ids and keys. The first one is the signing key's.
    verifying: Vec<(String, DecodingKey)>,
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
    #[error("it is not valid: {0}")]
    Invalid(#[from] jsonwebtoken::errors::Error),
    #[error("it has expired: request a new one")]
    Expired,
    #[error("it is not valid yet: check that the masters' clocks are in sync")]
    NotYetValid,
    #[error("its timestamps are out of range")]
    TimeOutOfRange,
    #[error("it is only valid for this API server")]
    OtherAudience,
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
        let public = pair.public_key().as_ref();
        let id = key_id(public);
        let verifying = vec![(id.clone(), DecodingKey::from_ec_der(public))];
        Ok(Self { id, signing: EncodingKey::from_ec_der(der), point: public.to_vec(), verifying })
    }

    /// Reads a PKCS#8 private key and its public key, both PEM, on the curve P-256.
    ///
    /// # Errors
    /// [`KeyError`], also if the keys do not match.
    pub fn from_pem(private: &[u8], public: &[u8]) -> Result<Self, KeyError> {
        let keys = Self::from_pkcs8(&pem_body(private)?)?;
        // The last 65 bytes of a P-256 SubjectPublicKeyInfo are the point.
        let spki = pem_body(public)?;
        let point = spki.len().checked_sub(65).map(|start| key_id(&spki[start..]));
        if point.as_ref() != Some(&keys.id) {
            return Err(KeyError("the public key does not match the private key".into()));
        }
        Ok(keys)
    }

    /// The public key as a JSON Web Key (RFC 7518, section 6.2).
    pub(crate) fn public_jwk(&self) -> Value {
        let [x, y] = [1..33, 33..65].map(|coordinate| URL_SAFE_NO_PAD.encode(&self.point[coordinate]));
        json!({"use": "sig", "kty": "EC", "kid": self.id, "crv": "P-256", "alg": "ES256", "x": x, "y": y})
    }

    pub(crate) fn sign(&self, claims: &TokenClaims) -> Result<String, ApiError> {
        self.encode(&claims.to_wire())
    }

    /// Signs a token with these claims.
    pub(crate) fn encode(&self, claims: &impl Serialize) -> Result<String, ApiError> {
        let mut header = Header::new(Algorithm::ES256);
        header.kid = Some(self.id.clone());
        jsonwebtoken::encode(&header, claims, &self.signing)
            .map_err(|error| ApiError::new(Reason::InternalError, format!("signing a token: {error}")))
    }

    /// Verifies a token of `issuer` that has no expiry and no audience, and returns its claims.
    pub(crate) fn verify_non_expiring<T: DeserializeOwned>(
        &self,
        token: &str,
        issuer: &str,
    ) -> Result<T, TokenError> {
        let mut validation = Validation::new(Algorithm::ES256);
        validation.required_spec_claims.clear();
        validation.validate_exp = false;
        validation.validate_aud = false;
        validation.set_issuer(&[issuer]);
        Ok(jsonwebtoken::decode(token, self.verifying_key(token)?, &validation)?.claims)
    }

    /// The key that a token names in its header.
    fn verifying_key(&self, token: &str) -> Result<&DecodingKey, TokenError> {
        let header = jsonwebtoken::decode_header(token).map_err(|_| TokenError::Malformed)?;
        let key = self.verifying.iter().find(|(id, _)| header.kid.as_ref() == Some(id));
        key.map(|(_, key)| key).ok_or(TokenError::UnknownKey)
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
        let key = self.verifying_key(token)?;
        // Expiry is checked below, with the injected clock.
        let mut validation = Validation::new(Algorithm::ES256);
        validation.validate_exp = false;
        validation.set_audience(audiences);
        validation.set_issuer(&[issuer]);
        let wire = jsonwebtoken::decode::<WireClaims>(token, key, &validation)?.claims;
        let now = now.as_second();
        if wire.exp <= now {
            return Err(TokenError::Expired);
        }
        if wire.nbf > now + 60 {
            return Err(TokenError::NotYetValid);
        }
        TokenClaims::from_wire(wire)
    }
}

/// The DER content of a PEM block.
fn pem_body(pem: &[u8]) -> Result<Vec<u8>, KeyError> {
    let text = std::str::from_utf8(pem).map_err(|_| KeyError("not PEM".into()))?;
    let body: String = text.lines().map(str::trim).filter(|line| !line.starts_with("-----")).collect();
    STANDARD.decode(body).map_err(|error| KeyError(format!("not PEM: {error}")))
}

fn key_id(public: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(ring::digest::digest(&ring::digest::SHA256, public))
}

/// The claims of a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TokenClaims {
    pub(crate) issuer: String,
    pub(crate) audiences: Vec<String>,
    pub(crate) issued: Timestamp,
    pub(crate) expires: Timestamp,
    pub(crate) id: String,
    pub(crate) namespace: String,
    pub(crate) account: String,
    pub(crate) account_uid: String,
    pub(crate) pod: Option<ObjectClaim>,
    /// The node of that pod. The token outlives the Node, but not a lock of its name.
    pub(crate) node: Option<ObjectClaim>,
}

/// An object that a token names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ObjectClaim {
    pub(crate) name: String,
    pub(crate) uid: String,
}

#[derive(Serialize, Deserialize)]
struct WireClaims {
    aud: Vec<String>,
    exp: i64,
    iat: i64,
    iss: String,
    jti: String,
    nbf: i64,
    sub: String,
    #[serde(rename = "kubernetes.io")]
    kubernetes: WireKubernetes,
}

#[derive(Serialize, Deserialize)]
struct WireKubernetes {
    namespace: String,
    serviceaccount: ObjectClaim,
    #[serde(skip_serializing_if = "Option::is_none")]
    pod: Option<ObjectClaim>,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<ObjectClaim>,
}

impl TokenClaims {
    fn to_wire(&self) -> WireClaims {
        WireClaims {
            aud: self.audiences.clone(),
            exp: self.expires.as_second(),
            iat: self.issued.as_second(),
            iss: self.issuer.clone(),
            jti: self.id.clone(),
            nbf: self.issued.as_second(),
            sub: format!("system:serviceaccount:{}:{}", self.namespace, self.account),
            kubernetes: WireKubernetes {
                namespace: self.namespace.clone(),
                serviceaccount: ObjectClaim { name: self.account.clone(), uid: self.account_uid.clone() },
                pod: self.pod.clone(),
                node: self.node.clone(),
            },
        }
    }

    fn from_wire(wire: WireClaims) -> Result<Self, TokenError> {
        let time = |second| Timestamp::from_second(second).map_err(|_| TokenError::TimeOutOfRange);
        Ok(Self {
            issuer: wire.iss,
            audiences: wire.aud,
            issued: time(wire.iat)?,
            expires: time(wire.exp)?,
            id: wire.jti,
            namespace: wire.kubernetes.namespace,
            account: wire.kubernetes.serviceaccount.name,
            account_uid: wire.kubernetes.serviceaccount.uid,
            pod: wire.kubernetes.pod,
            node: wire.kubernetes.node,
        })
    }
}
