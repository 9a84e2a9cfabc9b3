//! Judges the certificate that a client has presented, and describes it to the endpoint in `ssl-client-*`.

use std::sync::{Arc, Mutex, PoisonError};

use http::{HeaderName, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use rustls::pki_types::{CertificateDer, UnixTime};
use xebec_ingress_routes::access::{CertificateCheck, CertificateDemand};
use xebec_ingress_routes::{ErrorReason, field_value};
use xebec_user_certificates::distinguished_names;

use super::{AccessCheck, UNUSABLE_SECRET, remove_fields};
use crate::downstream::handshake::client_verifier;

const FIELDS: [&str; 4] =
    ["ssl-client-verify", "ssl-client-subject-dn", "ssl-client-issuer-dn", "ssl-client-cert"];
const NOT_VALID: ErrorReason =
    ErrorReason::new(StatusCode::BAD_REQUEST, "this host needs a valid client certificate");

/// A certificate whose key the client has.
#[derive(Debug)]
pub(crate) struct PresentedChain {
    certificate: CertificateDer<'static>,
    intermediates: Vec<CertificateDer<'static>>,
    /// The last verification, which the connection's next requests need not repeat.
    verdict: Mutex<Option<ChainVerdict>>,
}

#[derive(Debug)]
struct ChainVerdict {
    bundle: Arc<str>,
    depth: usize,
    is_valid: bool,
}

impl PresentedChain {
    pub(crate) fn new(chain: &[CertificateDer<'static>]) -> Option<Self> {
        let (certificate, intermediates) = chain.split_first()?;
        Some(Self {
            certificate: certificate.clone(),
            intermediates: intermediates.to_vec(),
            verdict: Mutex::default(),
        })
    }

    fn is_valid(&self, bundle: &Arc<str>, depth: usize) -> Result<bool, ErrorReason> {
        let mut verdict = self.verdict.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = &*verdict
            && known.bundle == *bundle
            && known.depth == depth
        {
            return Ok(known.is_valid);
        }
        let intermediates = self.intermediates.get(..depth).unwrap_or(&self.intermediates);
        let verifier = client_verifier(std::slice::from_ref(bundle)).map_err(|_| UNUSABLE_SECRET)?;
        let is_valid = verifier.verify_client_cert(&self.certificate, intermediates, UnixTime::now()).is_ok();
        *verdict = Some(ChainVerdict { bundle: Arc::clone(bundle), depth, is_valid });
        Ok(is_valid)
    }

    fn to_escaped_pem(&self) -> String {
        let text = pem::encode(&pem::Pem::new("CERTIFICATE", self.certificate.to_vec())).replace('\r', "");
        utf8_percent_encode(&text, const { &NON_ALPHANUMERIC.remove(b'-') }).to_string()
    }
}

impl AccessCheck<'_> {
    pub(super) fn check_certificate(&mut self, check: &CertificateCheck) -> Result<(), ErrorReason> {
        if self.client.has_tls() && self.client.arrival.validation.is_none() {
            return Err(ErrorReason::new(
                StatusCode::MISDIRECTED_REQUEST,
                "the handshake did not ask for a client certificate",
            ));
        }
        let bundle = self.credential(&check.issuers)?;
        let chain = self.client.certificate.as_deref();
        let is_valid = chain.map(|chain| chain.is_valid(&bundle, check.depth)).transpose()?;
        let verdict = match (is_valid, check.demand) {
            (Some(true), _) => "SUCCESS",
            (Some(false), CertificateDemand::Any) => "FAILED:unable to verify the certificate",
            (None, CertificateDemand::Any | CertificateDemand::ValidOrNone) => "NONE",
            _ => return Err(self.redirect(check.error_page.clone(), NOT_VALID)),
        };
        let (subject, issuer) = chain.and_then(|chain| distinguished_names(&chain.certificate)).unzip();
        let verified_subject = if is_valid == Some(true) { subject.as_deref() } else { None };
        if !check.allows_subject(verified_subject) {
            return Err(ErrorReason::new(
                StatusCode::FORBIDDEN,
                "the client certificate's subject is not allowed",
            ));
        }
        let names = FIELDS.map(HeaderName::from_static);
        remove_fields(&mut self.head.headers, &names);
        let pem = if check.is_passed_on { chain.map(PresentedChain::to_escaped_pem) } else { None };
        let values = [Some(verdict.to_owned()), subject, issuer, pem];
        self.head.headers.extend(
            names.into_iter().zip(values).filter_map(|(name, value)| Some((name, field_value(&value?)?))),
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{
        BasicConstraints, CertificateParams, CertificateRevocationListParams, CertifiedIssuer, DnType, IsCa,
        KeyIdMethod, KeyPair, RevokedCertParams, date_time_ymd,
    };

    use super::*;

    type Identity = CertifiedIssuer<'static, KeyPair>;

    fn issue(serial: u64, is_ca: bool, issuer: Option<&Identity>) -> Identity {
        let mut params = CertificateParams::default();
        let key = KeyPair::generate().expect("a key");
        params.distinguished_name.push(DnType::CommonName, serial.to_string());
        params.serial_number = Some(serial.into());
        params.is_ca = if is_ca { IsCa::Ca(BasicConstraints::Unconstrained) } else { IsCa::NoCa };
        match issuer {
            Some(issuer) => Identity::signed_by(params, key, issuer),
            None => Identity::self_signed(params, key),
        }
        .expect("a certificate")
    }

    #[test]
    fn the_depth_counts_intermediates() {
        let root = issue(1, true, None);
        let middle = issue(2, true, Some(&root));
        let chain =
            PresentedChain::new(&[issue(3, false, Some(&middle)).der().clone(), middle.der().clone()])
                .expect("a chain");
        assert_eq!(
            [1, 0, 2].map(|depth| chain.is_valid(&root.pem().into(), depth)),
            [Ok(true), Ok(false), Ok(true)]
        );
    }

    #[test]
    fn a_revocation_reaches_an_open_connection() {
        let root = issue(1, true, None);
        let past = date_time_ymd(2020, 1, 1);
        let chain = PresentedChain::new(&[issue(2, false, Some(&root)).der().clone()]).expect("a chain");
        let is_valid_without = |serial: u64| {
            let revoked = RevokedCertParams {
                serial_number: serial.into(),
                revocation_time: past,
                reason_code: None,
                invalidity_date: None,
            };
            let list = CertificateRevocationListParams {
                this_update: past,
                next_update: date_time_ymd(2200, 1, 1),
                crl_number: serial.into(),
                issuing_distribution_point: None,
                revoked_certs: vec![revoked],
                key_identifier_method: KeyIdMethod::Sha256,
            };
            let list = list.signed_by(&root).and_then(|list| list.pem()).expect("a list");
            chain.is_valid(&(root.pem() + &list).into(), 1)
        };
        assert_eq!([3, 2].map(is_valid_without), [Ok(true), Ok(false)]);
    }
}
