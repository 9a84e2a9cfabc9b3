//! Describes a failed TLS handshake with the server of someone else: one short cause, and its cure.

use std::io;

use rustls::{AlertDescription, CertificateError, Error};
use xebec_user_certificates::CertificateDefect;

const KEY_TYPES: &str = "an RSA, ECDSA (P-256, P-384, P-521) or Ed25519 key";

/// Describes an error. `ca_setting` is where the user names the CA to trust, such as `caBundle`.
#[must_use]
pub fn describe(error: &Error, ca_setting: &str) -> String {
    match error {
        Error::InvalidCertificate(error) => {
            format!("invalid peer certificate: {}", describe_certificate(error, ca_setting))
        }
        Error::AlertReceived(AlertDescription::HandshakeFailure | AlertDescription::InsufficientSecurity) => {
            format!(
                "the server refused the handshake: give it {KEY_TYPES}, enable ECDHE with AES-GCM, and check \
                 whether it wants a client certificate"
            )
        }
        Error::AlertReceived(AlertDescription::ProtocolVersion) | Error::PeerIncompatible(_) => {
            format!("{error}: enable TLS 1.2 or 1.3 on the server")
        }
        Error::AlertReceived(
            AlertDescription::CertificateRequired
            | AlertDescription::BadCertificate
            | AlertDescription::UnknownCA,
        ) => format!("{error}: configure a client certificate that the server trusts"),
        _ => error.to_string(),
    }
}

/// Like [`describe`], for the error of a connection, which may also be one of the network.
#[must_use]
pub fn describe_io(error: &io::Error, ca_setting: &str) -> String {
    let tls = error.get_ref().and_then(|inner| inner.downcast_ref());
    tls.map_or_else(|| error.to_string(), |tls| describe(tls, ca_setting))
}

fn describe_certificate(error: &CertificateError, ca_setting: &str) -> String {
    match error {
        CertificateError::Other(other) => match other.0.downcast_ref::<CertificateDefect>() {
            Some(defect @ CertificateDefect::SelfSigned) => format!("{defect}: put it into {ca_setting}"),
            Some(defect) => defect.to_string(),
            None => format!("{other}: check its chain with `openssl verify -x509_strict`"),
        },
        CertificateError::UnknownIssuer | CertificateError::BadSignature => format!(
            "it is signed by an unknown authority: put its CA into {ca_setting}, and let the server send \
             its intermediate certificates"
        ),
        // rustls would list every name of the certificate.
        CertificateError::NotValidForNameContext { expected, .. } => {
            format!("it is not valid for {}: add that name to its subjectAltName", expected.to_str())
        }
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            "it has expired: renew it".to_owned()
        }
        CertificateError::NotValidYetContext { .. } => "it is not valid yet: check the clocks".to_owned(),
        CertificateError::InvalidPurposeContext { .. } => {
            "it is not meant for servers: issue it again with extendedKeyUsage=serverAuth".to_owned()
        }
        // rustls would list every supported algorithm, in bytes.
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            format!("its signature algorithm is not supported: sign it with SHA-256 and {KEY_TYPES}")
        }
        _ => error.to_string(),
    }
}
