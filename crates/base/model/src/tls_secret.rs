//! Reads the certificate chain and key of a Secret of type `kubernetes.io/tls`.
//!
//! It checks only the form. `xebec-user-certificates` checks that the key is usable and matches the certificate.
//! Errors never contain data of the Secret.

use std::collections::BTreeSet;

use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use xebec_apimachinery::object::Object;
use xebec_files::pem::{self, PemError};

use crate::{ingress, ingress_tls, secret};

/// The `type` of such a Secret.
pub const TLS_SECRET_TYPE: &str = "kubernetes.io/tls";

/// The certificate chain, and the key of its first certificate.
pub type CertificateAndKey = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

/// The Secrets that an Ingress refers to, by namespace and name.
#[must_use]
pub fn tls_secret_names(ingress: &Object) -> BTreeSet<(&str, &str)> {
    let names = ingress::spec::TLS.get(ingress).filter_map(|tls| ingress_tls::SECRET_NAME.find(tls));
    names.map(|name| (ingress.namespace(), name)).collect()
}

/// Why a Secret cannot be used for TLS.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TlsSecretError {
    /// The field is missing or empty.
    #[error("{0} is missing or empty")]
    Empty(&'static str),
    /// The field has no block of the required kind.
    #[error("{field} has no PEM block {label:?}")]
    NoBlock {
        /// The field of the Secret.
        field: &'static str,
        /// The required PEM label.
        label: &'static str,
    },
    /// The key is encrypted.
    #[error("{0} is encrypted: remove its passphrase")]
    Encrypted(&'static str),
    /// A block has no end.
    #[error("a PEM block in {0} has no END line")]
    Unfinished(&'static str),
    /// A block is damaged.
    #[error("a PEM block in {0} is damaged")]
    Damaged(&'static str),
}

/// Reads `tls.crt` and `tls.key`.
///
/// # Errors
/// The first problem.
pub fn read(secret: &Object) -> Result<CertificateAndKey, TlsSecretError> {
    let chain = read_field(secret, "tls.crt", "CERTIFICATE", pem::certificates)?;
    let key = read_field(secret, "tls.key", "PRIVATE KEY", pem::key)?;
    Ok((chain, key))
}

fn read_field<T>(
    secret: &Object,
    field: &'static str,
    label: &'static str,
    read: impl Fn(&[u8]) -> Result<T, PemError>,
) -> Result<T, TlsSecretError> {
    let bytes = secret::DATA.get(secret).get(field).unwrap_or_default();
    if bytes.is_empty() {
        return Err(TlsSecretError::Empty(field));
    }
    read(&bytes).map_err(|error| match error {
        PemError::NoBlock => TlsSecretError::NoBlock { field, label },
        PemError::Encrypted => TlsSecretError::Encrypted(field),
        PemError::Unfinished => TlsSecretError::Unfinished(field),
        PemError::Damaged => TlsSecretError::Damaged(field),
    })
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use xebec_json::json;

    use super::*;

    fn block(label: &str) -> String {
        format!("-----BEGIN {label}-----\nMAA=\n-----END {label}-----\n")
    }

    fn read_error(certificate: &str, key: &str) -> String {
        let value =
            json!({"data": {"tls.crt": STANDARD.encode(certificate), "tls.key": STANDARD.encode(key)}});
        let secret = Object::from_json(value.to_string().as_bytes()).expect("a map");
        read(&secret).err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn errors_name_the_field() {
        let certificate = block("CERTIFICATE");
        let key = block("PRIVATE KEY");
        assert_eq!(read_error(&certificate, &key), "");
        assert_eq!(read_error("", &key), "tls.crt is missing or empty");
        assert_eq!(read_error("text", &key), "tls.crt has no PEM block \"CERTIFICATE\"");
        assert_eq!(read_error(&key, &certificate), "tls.crt has no PEM block \"CERTIFICATE\"");
        assert_eq!(read_error(&certificate, &certificate), "tls.key has no PEM block \"PRIVATE KEY\"");
        let encrypted = block("ENCRYPTED PRIVATE KEY");
        assert_eq!(read_error(&certificate, &encrypted), "tls.key is encrypted: remove its passphrase");
        let truncated = certificate.replace("-----END", "");
        assert_eq!(read_error(&truncated, &key), "a PEM block in tls.crt has no END line");
        let corrupt = key.replace("MAA", "!!!");
        assert_eq!(read_error(&certificate, &corrupt), "a PEM block in tls.key is damaged");
        let half = [certificate.as_str(), &truncated].concat();
        assert_eq!(
            read_error(&half, &key),
            "a PEM block in tls.crt has no END line",
            "the whole chain is checked"
        );
    }
}
