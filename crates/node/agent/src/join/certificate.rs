//! Decides when the node's certificate is renewed. Pure: [`super::renewal`] performs the renewal.

use jiff::Timestamp;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// The validity period of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CertificateValidity {
    pub(crate) not_before: Timestamp,
    pub(crate) not_after: Timestamp,
}

/// What to do about the node's certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CertificateAction {
    /// Renewal is not due yet.
    Keep,
    /// Renew it, with the current certificate as proof.
    Renew,
    /// It has expired: join again with a token.
    Rejoin,
}

impl CertificateValidity {
    /// Reads the period from a certificate in PEM.
    ///
    /// # Errors
    /// Why it cannot be read.
    pub(crate) fn from_pem(pem: &[u8]) -> Result<Self, String> {
        let der = CertificateDer::from_pem_slice(pem).map_err(|error| error.to_string())?;
        let (_, certificate) = X509Certificate::from_der(&der).map_err(|error| error.to_string())?;
        let validity = certificate.validity();
        let time = |seconds| Timestamp::from_second(seconds).map_err(|error| error.to_string());
        Ok(Self {
            not_before: time(validity.not_before.timestamp())?,
            not_after: time(validity.not_after.timestamp())?,
        })
    }

    /// A certificate is renewed after a third of its life, so that masters may be unreachable for a long time
    /// before it expires.
    pub(crate) fn required_action(self, now: Timestamp) -> CertificateAction {
        let lifetime = self.not_after.as_second() - self.not_before.as_second();
        let remaining = self.not_after.as_second() - now.as_second();
        if remaining <= 0 {
            CertificateAction::Rejoin
        } else if 3 * remaining < 2 * lifetime {
            CertificateAction::Renew
        } else {
            CertificateAction::Keep
        }
    }
}

/// Which of the CAs in a bundle a certificate names as its issuer. Both are PEM.
pub(crate) fn issuer_position(certificate: &[u8], bundle: &[u8]) -> Option<usize> {
    let der = CertificateDer::from_pem_slice(certificate).ok()?;
    let (_, certificate) = X509Certificate::from_der(&der).ok()?;
    let is_issuer = |ca: CertificateDer<'_>| {
        X509Certificate::from_der(&ca).is_ok_and(|(_, ca)| ca.subject() == certificate.issuer())
    };
    CertificateDer::pem_slice_iter(bundle).flatten().position(is_issuer)
}

/// Whether a bundle in PEM has the CA with the hash that a token pins.
pub(super) fn has_ca(bundle: &[u8], ca_hash: &str) -> bool {
    CertificateDer::pem_slice_iter(bundle).flatten().any(|ca| xebec_transport::pinned::hash(&ca) == ca_hash)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 86_400;

    fn day(days: i64) -> Timestamp {
        Timestamp::from_second(1_800_000_000 + days * DAY).expect("a time")
    }

    #[test]
    fn certificate_is_renewed_after_a_third_of_its_life() {
        let validity = CertificateValidity { not_before: day(0), not_after: day(30) };
        let cases = [
            // The node's clock is behind the master's.
            (-1, CertificateAction::Keep),
            (0, CertificateAction::Keep),
            (10, CertificateAction::Keep),
            (11, CertificateAction::Renew),
            (29, CertificateAction::Renew),
            (30, CertificateAction::Rejoin),
            (300, CertificateAction::Rejoin),
        ];
        for (days, expected) in cases {
            assert_eq!(validity.required_action(day(days)), expected, "day {days}");
        }
    }

    #[test]
    fn validity_is_read_from_the_certificate() {
        let mut params = rcgen::CertificateParams::default();
        params.not_before = rcgen::date_time_ymd(2027, 1, 1);
        params.not_after = rcgen::date_time_ymd(2027, 1, 31);
        let key = rcgen::KeyPair::generate().expect("a key");
        let pem = params.self_signed(&key).expect("signed").pem();
        let time = |text: &str| text.parse::<Timestamp>().expect("a time");
        let not_before = time("2027-01-01T00:00:00Z");
        let not_after = time("2027-01-31T00:00:00Z");
        assert_eq!(
            CertificateValidity::from_pem(pem.as_bytes()),
            Ok(CertificateValidity { not_before, not_after })
        );
        assert!(CertificateValidity::from_pem(b"no certificate").is_err());
    }
}
