//! Verifies the ECDSA signatures that ring cannot: those of P-521 keys, and those over SHA-512.
//!
//! Certificates and TLS 1.2 combine any curve with any hash. TLS 1.3 allows only the first algorithm
//! of each scheme.

use std::sync::LazyLock;

use p521::ecdsa::signature::hazmat::PrehashVerifier as _;
use ring::digest::{self, SHA256, SHA384, SHA512};
use rustls::SignatureScheme;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::alg_id::{
    ECDSA_P256, ECDSA_P384, ECDSA_P521, ECDSA_SHA256, ECDSA_SHA384, ECDSA_SHA512,
};
use rustls::pki_types::{AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm};

type DynAlgorithm = &'static dyn SignatureVerificationAlgorithm;

static P521_SHA256: EcdsaAlgorithm =
    EcdsaAlgorithm { curve: EllipticCurve::P521, hash: &SHA256, signature_id: ECDSA_SHA256 };
static P521_SHA384: EcdsaAlgorithm =
    EcdsaAlgorithm { curve: EllipticCurve::P521, hash: &SHA384, signature_id: ECDSA_SHA384 };
static P521_SHA512: EcdsaAlgorithm =
    EcdsaAlgorithm { curve: EllipticCurve::P521, hash: &SHA512, signature_id: ECDSA_SHA512 };
static P384_SHA512: EcdsaAlgorithm =
    EcdsaAlgorithm { curve: EllipticCurve::P384, hash: &SHA512, signature_id: ECDSA_SHA512 };
static P256_SHA512: EcdsaAlgorithm =
    EcdsaAlgorithm { curve: EllipticCurve::P256, hash: &SHA512, signature_id: ECDSA_SHA512 };

static ADDED: [(SignatureScheme, DynAlgorithm); 5] = [
    (SignatureScheme::ECDSA_NISTP256_SHA256, &P521_SHA256),
    (SignatureScheme::ECDSA_NISTP384_SHA384, &P521_SHA384),
    (SignatureScheme::ECDSA_NISTP521_SHA512, &P521_SHA512),
    (SignatureScheme::ECDSA_NISTP521_SHA512, &P384_SHA512),
    (SignatureScheme::ECDSA_NISTP521_SHA512, &P256_SHA512),
];

/// The algorithms that verify signatures: ring's, followed by ECDSA with P-521 or SHA-512.
#[must_use]
pub fn signature_algorithms() -> WebPkiSupportedAlgorithms {
    static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
        let ring = crate::provider::ring_provider().signature_verification_algorithms;
        let mut all = ring.all.to_vec();
        let mut by_scheme: Vec<_> =
            ring.mapping.iter().map(|(scheme, all)| (*scheme, all.to_vec())).collect();
        for (scheme, algorithm) in ADDED {
            all.push(algorithm);
            match by_scheme.iter_mut().find(|(known, _)| *known == scheme) {
                Some((_, algorithms)) => algorithms.push(algorithm),
                None => by_scheme.push((scheme, vec![algorithm])),
            }
        }
        // rustls wants static slices. They are built once.
        let mapping: Vec<_> = by_scheme.into_iter().map(|(scheme, all)| (scheme, &*all.leak())).collect();
        WebPkiSupportedAlgorithms { all: all.leak(), mapping: mapping.leak() }
    });
    *ALGORITHMS
}

#[derive(Debug)]
enum EllipticCurve {
    P256,
    P384,
    P521,
}

/// A curve, a hash, and the identifier of signatures with that hash.
#[derive(Debug)]
struct EcdsaAlgorithm {
    curve: EllipticCurve,
    hash: &'static digest::Algorithm,
    signature_id: AlgorithmIdentifier,
}

impl SignatureVerificationAlgorithm for EcdsaAlgorithm {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let hash = digest::digest(self.hash, message);
        macro_rules! verify_with {
            ($key:ty, $signature:ty) => {
                <$key>::from_sec1_bytes(key)
                    .and_then(|key| key.verify_prehash(hash.as_ref(), &<$signature>::from_der(signature)?))
            };
        }
        let verified = match self.curve {
            EllipticCurve::P256 => verify_with!(p256::ecdsa::VerifyingKey, p256::ecdsa::Signature),
            EllipticCurve::P384 => verify_with!(p384::ecdsa::VerifyingKey, p384::ecdsa::Signature),
            EllipticCurve::P521 => verify_with!(p521::ecdsa::VerifyingKey, p521::ecdsa::Signature),
        };
        verified.map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        match self.curve {
            EllipticCurve::P256 => ECDSA_P256,
            EllipticCurve::P384 => ECDSA_P384,
            EllipticCurve::P521 => ECDSA_P521,
        }
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.signature_id
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake;

    #[test]
    fn a_signature_holds_only_for_its_message() {
        let pair = crate::key_pair_of_secret(&fake::P521.secret()).expect("a usable pair");
        let signer = pair.key.choose_scheme(&[SignatureScheme::ECDSA_NISTP521_SHA512]).expect("a signer");
        let signature = signer.sign(b"one").expect("signed");
        let (_, certificate) = x509_parser::parse_x509_certificate(&pair.cert[0]).expect("a certificate");
        let key = &certificate.public_key().subject_public_key.data;
        assert!(P521_SHA512.verify_signature(key, b"one", &signature).is_ok());
        assert!(P521_SHA512.verify_signature(key, b"two", &signature).is_err());
        assert!(P521_SHA256.verify_signature(key, b"one", &signature).is_err());
        assert!(P256_SHA512.verify_signature(key, b"one", &signature).is_err());
        assert!(P521_SHA512.verify_signature(key, b"one", &[]).is_err());
    }
}
