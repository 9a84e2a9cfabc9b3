//! The Secret `kube-system/acme`, which names the CA and the account.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use instant_acme::{ChallengeType, ExternalAccountKey};
use rustls::pki_types::CertificateDer;
use xebec_api::object::Object;
use xebec_model::secret;

use super::{fingerprint, secret_text};

const KEYS: [&str; 6] = ["directory", "email", "eab-key-id", "eab-hmac-key", "ca.crt", "challenge"];

#[derive(Debug, thiserror::Error)]
pub(super) enum SettingsError {
    #[error(
        "the cluster has no CA: run `xctl create secret generic acme -n kube-system --from-literal directory=URL`"
    )]
    Missing,
    #[error("the key {0} of secret kube-system/acme must be {1}")]
    Invalid(&'static str, &'static str),
    #[error("secret kube-system/acme has the unknown key {0:?}: use {keys}", keys = KEYS.join(", "))]
    UnknownKey(String),
}

pub(super) struct AcmeSettings {
    pub(super) directory: String,
    pub(super) contact: Option<String>,
    pub(super) external_account: Option<ExternalAccountKey>,
    /// Trusted for the CA's API. Without any, the host's roots are.
    pub(super) roots: Vec<CertificateDer<'static>>,
    /// Attempts take turns with these.
    pub(super) challenges: Vec<ChallengeType>,
    pub(super) account_fingerprint: String,
    /// The Secret's resource version.
    pub(super) version: String,
}

impl AcmeSettings {
    pub(super) fn from_secret(secret: Option<&Object>) -> Result<Self, SettingsError> {
        use SettingsError::{Invalid, Missing, UnknownKey};
        let secret = secret.ok_or(Missing)?;
        if let Some((key, _)) = secret::DATA.get(secret).find(|(key, _)| !KEYS.contains(key)) {
            return Err(UnknownKey(key.to_owned()));
        }
        let [directory, email, key_id, hmac_key, roots, challenge] = KEYS.map(|key| secret_text(secret, key));
        let account_fingerprint = fingerprint(&format!("{directory} {key_id}"));
        if !directory.starts_with("https://") || directory.parse::<http::Uri>().is_err() {
            return Err(Invalid("directory", "a URL with https"));
        }
        let hmac_key = BASE64_URL_SAFE_NO_PAD
            .decode(hmac_key.trim_end_matches('='))
            .ok()
            .filter(|key| key.is_empty() == key_id.is_empty());
        let hmac_key = hmac_key.ok_or(Invalid("eab-hmac-key", "in base64url, and come with eab-key-id"))?;
        Ok(Self {
            directory,
            contact: (!email.is_empty()).then(|| format!("mailto:{email}")),
            external_account: (!key_id.is_empty()).then(|| ExternalAccountKey::new(key_id, &hmac_key)),
            roots: match roots.as_bytes() {
                [] => Vec::new(),
                text => xebec_files::pem::certificates(text).map_err(|_| Invalid("ca.crt", "in PEM"))?,
            },
            challenges: match challenge.to_ascii_lowercase().as_str() {
                "" => vec![ChallengeType::Http01, ChallengeType::TlsAlpn01],
                "http-01" => vec![ChallengeType::Http01],
                "tls-alpn-01" => vec![ChallengeType::TlsAlpn01],
                _ => return Err(Invalid("challenge", "http-01 or tls-alpn-01")),
            },
            account_fingerprint,
            version: secret.resource_version().to_owned(),
        })
    }
}
