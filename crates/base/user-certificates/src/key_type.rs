//! The type of a certificate's key, and whether it can be used.

use std::fmt;

use x509_parser::certificate::X509Certificate;
use x509_parser::oid_registry::{
    OID_EC_P256, OID_KEY_TYPE_EC_PUBLIC_KEY, OID_NIST_EC_P384, OID_NIST_EC_P521, OID_PKCS1_RSAENCRYPTION,
    OID_SIG_ED25519,
};
use x509_parser::public_key::PublicKey;

/// The type of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyType {
    /// RSA with this number of bits.
    Rsa(usize),
    /// ECDSA on P-256, P-384 or P-521, or Ed25519.
    KnownCurve,
    /// ECDSA on another curve, or with the curve's parameters in place of its name.
    OtherCurve,
    /// For example DSA, Ed448, or RSA restricted to PSS.
    OtherAlgorithm,
}

impl KeyType {
    pub(crate) fn from_certificate(certificate: &X509Certificate<'_>) -> Self {
        let key = certificate.public_key();
        let algorithm = &key.algorithm.algorithm;
        if *algorithm == OID_KEY_TYPE_EC_PUBLIC_KEY {
            let curve = key.algorithm.parameters.as_ref().and_then(|curve| curve.as_oid().ok());
            let is_known =
                curve.is_some_and(|curve| [OID_EC_P256, OID_NIST_EC_P384, OID_NIST_EC_P521].contains(&curve));
            return if is_known { Self::KnownCurve } else { Self::OtherCurve };
        }
        match key.parsed() {
            Ok(PublicKey::RSA(rsa)) if *algorithm == OID_PKCS1_RSAENCRYPTION => {
                Self::Rsa(8 * rsa.modulus.iter().skip_while(|byte| **byte == 0).count())
            }
            _ if *algorithm == OID_SIG_ED25519 => Self::KnownCurve,
            _ => Self::OtherAlgorithm,
        }
    }

    /// Whether the signatures of such a key can be verified.
    pub(crate) fn can_verify(self) -> bool {
        matches!(self, Self::KnownCurve | Self::Rsa(2048..=8192))
    }

    /// Whether such a key can sign.
    pub(crate) fn can_sign(self) -> bool {
        matches!(self, Self::KnownCurve | Self::Rsa(2048 | 3072 | 4096))
    }
}

impl fmt::Display for KeyType {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rsa(bits) => write!(formatter, "an RSA key of {bits} bits"),
            Self::KnownCurve => formatter.write_str("an elliptic key"),
            Self::OtherCurve => formatter.write_str("a key on a curve other than P-256, P-384 and P-521"),
            Self::OtherAlgorithm => formatter.write_str("a key other than plain RSA, ECDSA and Ed25519"),
        }
    }
}
