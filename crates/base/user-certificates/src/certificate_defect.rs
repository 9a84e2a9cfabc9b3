//! Finds out why a server's certificate cannot be verified, where rustls only has an error code.
//!
//! A defect explains a refusal. Nothing here makes a certificate trusted.

use rustls::pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::oid_registry::{OID_PKCS1_MD5WITHRSAENC, OID_PKCS1_SHA1WITHRSA, Oid};
use x509_parser::parse_x509_certificate;
use x509_parser::x509::X509Version;

use crate::key_type::KeyType;

/// What is wrong with a server's certificate, and the cure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CertificateDefect {
    /// It has the first format, which has no extensions.
    #[error("it is X.509 version 1, which cannot name a host: issue it again with a subjectAltName")]
    VersionOne,
    /// It has at most a Common Name.
    #[error("it has no subjectAltName, and a Common Name does not count: issue it again with one")]
    NoAlternativeName,
    /// It is a CA that another CA signed.
    #[error("it is marked as a CA: issue it again with basicConstraints=CA:FALSE")]
    MarkedAsCa,
    /// It signed itself, and is not trusted.
    #[error("it is self-signed")]
    SelfSigned,
    /// A signature in its chain uses a broken hash.
    #[error("its chain is signed with SHA-1 or MD5: sign it again with SHA-256")]
    WeakSignature,
    /// It, or a CA above it, has a key that cannot be verified.
    #[error("its chain has {0}: use ECDSA P-256, or RSA of 2048 to 8192 bits")]
    UnsupportedKey(KeyType),
}

impl CertificateDefect {
    /// The first defect of a server's certificate that was refused. `issuers` may have signed it.
    #[must_use]
    pub fn find<'a>(
        server: &'a CertificateDer<'a>,
        issuers: impl IntoIterator<Item = &'a CertificateDer<'a>>,
    ) -> Option<Self> {
        let server = parse(server)?;
        if server.version() == X509Version::V1 {
            return Some(Self::VersionOne);
        }
        if matches!(server.subject_alternative_name(), Ok(None)) {
            return Some(Self::NoAlternativeName);
        }
        let is_ca =
            server.is_ca().then(|| if is_self_issued(&server) { Self::SelfSigned } else { Self::MarkedAsCa });
        let mut issuers: Vec<_> = issuers.into_iter().filter_map(parse).collect();
        let mut certificate = server;
        loop {
            if let Some(defect) = unsupported_key(&certificate).or_else(|| weak_signature(&certificate)) {
                return Some(defect);
            }
            let is_issuer =
                |other: &X509Certificate<'_>| other.subject().as_raw() == certificate.issuer().as_raw();
            match issuers.iter().position(is_issuer) {
                Some(index) => certificate = issuers.swap_remove(index),
                None => return is_ca,
            }
        }
    }

    /// The defect of a certificate whose key cannot prove anything in a handshake.
    #[must_use]
    pub fn find_in_key(server: &CertificateDer<'_>) -> Option<Self> {
        unsupported_key(&parse(server)?)
    }
}

fn parse<'a>(der: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    parse_x509_certificate(der).ok().map(|(_, certificate)| certificate)
}

fn is_self_issued(certificate: &X509Certificate<'_>) -> bool {
    certificate.subject().as_raw() == certificate.issuer().as_raw()
}

fn unsupported_key(certificate: &X509Certificate<'_>) -> Option<CertificateDefect> {
    let key_type = KeyType::from_certificate(certificate);
    (!key_type.can_verify()).then_some(CertificateDefect::UnsupportedKey(key_type))
}

/// Nobody verifies the signature of a root.
fn weak_signature(certificate: &X509Certificate<'_>) -> Option<CertificateDefect> {
    let is_ecdsa_with_sha1 = |algorithm: &Oid<'_>| algorithm.to_id_string() == "1.2.840.10045.4.1";
    let algorithm = &certificate.signature_algorithm.algorithm;
    let is_weak = *algorithm == OID_PKCS1_SHA1WITHRSA
        || *algorithm == OID_PKCS1_MD5WITHRSAENC
        || is_ecdsa_with_sha1(algorithm);
    (is_weak && !is_self_issued(certificate)).then_some(CertificateDefect::WeakSignature)
}
