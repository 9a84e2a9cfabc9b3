//! A certificate chain with its private key, ready to be presented in a handshake.
//!
//! Only the key is judged. Whether to trust the certificate is for the peer to decide, so an old
//! format such as X.509 version 1 is no obstacle. Errors never contain data of the key.

use rustls::crypto::KeyProvider as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use x509_parser::parse_x509_certificate;
use xebec_apimachinery::object::Object;
use xebec_model::tls_secret::{self, TlsSecretError};

use crate::key_type::KeyType;
use crate::private_keys::PrivateKeys;

/// The maximum size of `tls.crt` and of `tls.key`. Every handshake holds a copy of the chain, and common
/// clients refuse a longer one.
pub const MAX_SECRET_FIELD_BYTES: usize = 96 * 1024;

/// Why a certificate and a key cannot be used. [`KeyPairError::cure`] says what to do.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyPairError {
    /// A field of the Secret is not the expected PEM.
    #[error(transparent)]
    Secret(#[from] TlsSecretError),
    /// A field of the Secret exceeds [`MAX_SECRET_FIELD_BYTES`].
    #[error("{0} is larger than {kib} KiB", kib = MAX_SECRET_FIELD_BYTES / 1024)]
    TooLarge(&'static str),
    /// The first certificate cannot be parsed.
    #[error("the certificate is not valid X.509")]
    DamagedCertificate,
    /// Keys of this type cannot sign.
    #[error("{0} is not supported")]
    UnsupportedKey(KeyType),
    /// The certificate has a supported type of key, but the private key cannot be loaded.
    #[error("the private key is damaged or in an unsupported form")]
    UnreadableKey,
    /// The key belongs to another certificate.
    #[error("the key does not match the certificate")]
    KeyMismatch,
}

impl KeyPairError {
    /// What to do, as a clause that starts with a verb.
    #[must_use]
    pub fn cure(&self) -> &'static str {
        match self {
            Self::Secret(_) => "store a PEM certificate chain in tls.crt and its PEM key in tls.key",
            Self::TooLarge(_) => "store only the key, its certificate and the intermediate certificates",
            Self::DamagedCertificate => "copy the certificate again",
            Self::UnsupportedKey(_) | Self::UnreadableKey => {
                "issue the certificate for a new key: ECDSA P-256, or RSA of 2048, 3072 or 4096 bits"
            }
            Self::KeyMismatch => "use the matching key, and put its certificate first in the chain",
        }
    }
}

/// Loads the key, and checks that it belongs to the first certificate.
///
/// # Errors
/// The key cannot sign, or belongs to another certificate.
pub fn key_pair(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<CertifiedKey, KeyPairError> {
    let pair = PrivateKeys.load_private_key(key).ok().map(|key| CertifiedKey::new(chain.clone(), key));
    let pair = match pair {
        Some(pair) if pair.keys_match().is_ok() => return Ok(pair),
        other => other,
    };
    // rustls parses only version 3, and does not say why it refuses a key.
    let parsed = chain.first().and_then(|first| parse_x509_certificate(first).ok());
    let (_, certificate) = parsed.ok_or(KeyPairError::DamagedCertificate)?;
    let matches =
        |pair: &CertifiedKey| pair.key.public_key().as_deref() == Some(certificate.public_key().raw);
    match (pair, KeyType::from_certificate(&certificate)) {
        (Some(pair), _) if matches(&pair) => Ok(pair),
        (Some(_), _) => Err(KeyPairError::KeyMismatch),
        (None, key_type) if key_type.can_sign() => Err(KeyPairError::UnreadableKey),
        (None, key_type) => Err(KeyPairError::UnsupportedKey(key_type)),
    }
}

/// The pair in a Secret of type `kubernetes.io/tls`.
///
/// # Errors
/// The first problem.
pub fn key_pair_of_secret(secret: &Object) -> Result<CertifiedKey, KeyPairError> {
    let size = |field| base64::decoded_len_estimate(xebec_model::secret::DATA.get(secret).text(field).len());
    if let Some(field) =
        ["tls.crt", "tls.key"].into_iter().find(|field| size(*field) > MAX_SECRET_FIELD_BYTES)
    {
        return Err(KeyPairError::TooLarge(field));
    }
    let (chain, key) = tls_secret::read(secret)?;
    key_pair(chain, key)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::fake::{self, tls_secret};

    #[test]
    fn every_key_that_can_sign_is_loaded() {
        for sample in [fake::P521, fake::P521_ISSUER, fake::VERSION_1, fake::WITHOUT_NAMES, fake::SHA1] {
            assert_eq!(key_pair_of_secret(&sample.secret()).err(), None, "{}", sample.pem);
        }
        for (sample, label) in [(fake::P521_ISSUER, "EC"), (fake::VERSION_1, "RSA")] {
            let mislabeled = sample.pem.replace("PRIVATE KEY", &format!("{label} PRIVATE KEY"));
            assert_eq!(key_pair_of_secret(&tls_secret(sample.pem, &mislabeled)).err(), None, "{label}");
        }
    }

    #[test]
    fn other_pairs_name_the_cause() {
        let empty = |label: &str| format!("-----BEGIN {label}-----\nMAA=\n-----END {label}-----\n");
        let secrets = [
            fake::RSA_1024.secret(),
            fake::RSA_8192.secret(),
            fake::SECP256K1.secret(),
            tls_secret(fake::P521.pem, fake::P521_ISSUER.pem),
            tls_secret(fake::VERSION_1.pem, fake::P521.pem),
            tls_secret(fake::P521.pem, &empty("PRIVATE KEY")),
            tls_secret(&empty("CERTIFICATE"), fake::P521.pem),
            tls_secret(&fake::P521.pem.repeat(200), fake::P521.pem),
            tls_secret(fake::P521.pem, "text"),
        ];
        let cause = |secret: &Object| format!("{}\n", key_pair_of_secret(secret).expect_err("refused"));
        expect![[r#"
            an RSA key of 1024 bits is not supported
            an RSA key of 8192 bits is not supported
            a key on a curve other than P-256, P-384 and P-521 is not supported
            the key does not match the certificate
            the key does not match the certificate
            the private key is damaged or in an unsupported form
            the certificate is not valid X.509
            tls.crt is larger than 96 KiB
            tls.key has no PEM block "PRIVATE KEY"
        "#]]
        .assert_eq(&secrets.iter().map(cause).collect::<String>());
    }
}
