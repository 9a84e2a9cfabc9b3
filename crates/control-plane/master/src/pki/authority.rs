//! The cluster's CA. Its key is stored encrypted in the replicated store, so every master can issue
//! certificates.

use std::net::IpAddr;
use std::time::Duration;

use jiff::Timestamp;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose, PublicKeyData as _, SanType,
    SerialNumber,
};
use rustls::pki_types::UnixTime;
use rustls::server::WebPkiClientVerifier;
use x509_parser::prelude::{FromDer as _, ParsedExtension, X509Certificate};
use xebec_apiserver::User;
use xebec_apiserver::authentication::certificate_revocation::serial_number;

use crate::error::MasterError;

/// The validity of the CA, in days.
const CA_DAYS: i64 = 3650;
/// Masters renew their certificates every day and at every start.
const MASTER_DAYS: i64 = 7;
/// Agents and other clients renew in time, or join again with a token.
const CLIENT_DAYS: i64 = 30;
/// Nothing renews the copies of an admin's kubeconfig.
const ADMIN_DAYS: i64 = 365;
/// The tolerated difference between clocks.
pub(super) const SKEW_SECONDS: i64 = 300;
/// The group in a master's peer certificate.
pub(crate) const MASTERS_GROUP: &str = "xebec:masters";

/// A CA of the cluster.
#[derive(Clone, PartialEq)]
pub(crate) struct CertificateAuthority {
    certificate_pem: String,
    certificate_der: Vec<u8>,
    key_pem: String,
}

/// The subject and the use of a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CertificatePurpose {
    /// A client: a user or a component.
    Client {
        /// The common name.
        name: String,
        /// The organizations.
        groups: Vec<String>,
    },
    /// The server certificate of a master's client port.
    Serving {
        /// The common name.
        name: String,
        /// DNS names and IP addresses.
        names: Vec<String>,
    },
    /// The certificate of a master for connections to other masters, as server and as client.
    Peer {
        /// The master's name.
        name: String,
        /// DNS names and IP addresses.
        names: Vec<String>,
    },
}

impl CertificateAuthority {
    /// Creates a new CA.
    ///
    /// # Errors
    /// [`MasterError::Certificate`].
    pub(crate) fn create(name: &str, now: Timestamp) -> Result<Self, MasterError> {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(DnType::CommonName, format!("xebec-ca-{name}"));
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        set_validity_and_serial(&mut params, now, CA_DAYS);
        Self::load(&params.self_signed(&key)?.pem(), &key.serialize_pem())
    }

    /// Loads the CA from PEM texts.
    ///
    /// # Errors
    /// [`MasterError::Certificate`].
    pub(crate) fn load(certificate_pem: &str, key_pem: &str) -> Result<Self, MasterError> {
        let der = certificate_der(certificate_pem)?;
        Ok(Self {
            certificate_pem: certificate_pem.to_owned(),
            certificate_der: der,
            key_pem: key_pem.to_owned(),
        })
    }

    /// The CA's certificate, PEM.
    #[must_use]
    pub(crate) fn certificate(&self) -> &str {
        &self.certificate_pem
    }

    /// The CA's key, PEM.
    #[must_use]
    pub(crate) fn key(&self) -> &str {
        &self.key_pem
    }

    /// The hash that join tokens contain.
    #[must_use]
    pub(crate) fn hash(&self) -> String {
        xebec_transport::pinned::hash(&self.certificate_der)
    }

    /// Signs a certificate request. Uses only the request's public key. The subject comes from
    /// `purpose`.
    ///
    /// # Errors
    /// [`MasterError::Certificate`] if the request or its signature is invalid.
    pub(crate) fn sign(
        &self,
        csr_pem: &str,
        purpose: &CertificatePurpose,
        now: Timestamp,
    ) -> Result<String, MasterError> {
        let request = read_request(csr_pem)?;
        let params = params(purpose, now)?;
        let issuer = self.issuer()?;
        Ok(params.signed_by(&request.public_key, &issuer)?.pem())
    }

    /// The user of a certificate that this CA issued, even if it has expired. `None` for other
    /// certificates.
    #[must_use]
    pub(crate) fn user_ignoring_expiry(&self, certificate_pem: &str) -> Option<User> {
        let der = certificate_der(certificate_pem).ok()?;
        let (_, certificate) = X509Certificate::from_der(&der).ok()?;
        let last_second = u64::try_from(certificate.validity().not_after.timestamp()).ok()?.checked_sub(1)?;
        let mut roots = rustls::RootCertStore::empty();
        roots.add(self.certificate_der.clone().into()).ok()?;
        let verifier =
            WebPkiClientVerifier::builder_with_provider(roots.into(), xebec_transport::tls::provider());
        let when = UnixTime::since_unix_epoch(Duration::from_secs(last_second));
        verifier.build().ok()?.verify_client_cert(&der.clone().into(), &[], when).ok()?;
        xebec_apiserver::authentication::certificate(&der).ok()
    }

    /// Generates a key and its certificate, both PEM.
    ///
    /// # Errors
    /// [`MasterError::Certificate`].
    pub(crate) fn issue(
        &self,
        purpose: &CertificatePurpose,
        now: Timestamp,
    ) -> Result<(String, String), MasterError> {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let certificate = params(purpose, now)?.signed_by(&key, &self.issuer()?)?;
        Ok((key.serialize_pem(), certificate.pem()))
    }

    /// The CA's certificate, DER.
    pub(crate) fn der(&self) -> &[u8] {
        &self.certificate_der
    }

    /// The CA's name, DER.
    pub(super) fn subject(&self) -> Result<Vec<u8>, MasterError> {
        let parsed = X509Certificate::from_der(&self.certificate_der);
        let (_, certificate) = parsed.map_err(|error| MasterError::Certificate(error.to_string()))?;
        Ok(certificate.subject().as_raw().to_vec())
    }

    /// The CA's subject key identifier, which the certificates that it issues repeat.
    pub(super) fn key_identifier(&self) -> Option<&[u8]> {
        let (_, certificate) = X509Certificate::from_der(&self.certificate_der).ok()?;
        certificate.iter_extensions().find_map(|extension| match extension.parsed_extension() {
            ParsedExtension::SubjectKeyIdentifier(identifier) => Some(identifier.0),
            _ => None,
        })
    }

    /// Panics unless OpenSSL accepts a certificate of this CA by the rules of RFC 5280.
    #[cfg(test)]
    pub(crate) fn assert_passes_strict_check(&self, certificate_pem: &str) {
        let dir = tempfile::tempdir().expect("a folder");
        std::fs::write(dir.path().join("ca"), &self.certificate_pem).expect("written");
        std::fs::write(dir.path().join("leaf"), certificate_pem).expect("written");
        let mut openssl = std::process::Command::new("openssl");
        openssl.current_dir(&dir).args("verify -x509_strict -no_check_time -CAfile ca leaf".split(' '));
        let output = openssl.output().expect("openssl runs");
        assert!(output.status.success(), "{output:?}");
    }

    fn issuer(&self) -> Result<Issuer<'static, KeyPair>, MasterError> {
        let key = KeyPair::from_pem(&self.key_pem)?;
        Ok(Issuer::from_ca_cert_pem(&self.certificate_pem, key)?)
    }
}

/// The public key of a certificate request, DER. The request's signature proves that the sender has
/// the private key.
///
/// # Errors
/// [`MasterError::Certificate`] if the request or its signature is invalid.
pub(crate) fn requested_key(csr_pem: &str) -> Result<Vec<u8>, MasterError> {
    Ok(read_request(csr_pem)?.public_key.subject_public_key_info())
}

fn read_request(csr_pem: &str) -> Result<CertificateSigningRequestParams, MasterError> {
    CertificateSigningRequestParams::from_pem(csr_pem)
        .map_err(|error| MasterError::Certificate(format!("csr: {error}")))
}

/// Generates a key and a certificate request for it, both PEM.
///
/// # Errors
/// [`MasterError::Certificate`].
pub(crate) fn generate_key_and_csr() -> Result<(String, String), MasterError> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let csr = CertificateParams::default().serialize_request(&key)?;
    Ok((key.serialize_pem(), csr.pem()?))
}

fn params(purpose: &CertificatePurpose, now: Timestamp) -> Result<CertificateParams, MasterError> {
    let (name, groups, names, client, server) = match purpose {
        CertificatePurpose::Client { name, groups } => (name, groups.clone(), &[][..], true, false),
        CertificatePurpose::Serving { name, names } => (name, Vec::new(), names.as_slice(), false, true),
        CertificatePurpose::Peer { name, names } => {
            (name, vec![MASTERS_GROUP.to_owned()], names.as_slice(), true, true)
        }
    };
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name.as_str());
    for group in groups {
        params.distinguished_name.push(DnType::OrganizationName, group);
    }
    for name in names {
        params.subject_alt_names.push(match name.parse::<IpAddr>() {
            Ok(address) => SanType::IpAddress(address),
            Err(_) => SanType::DnsName(name.as_str().try_into()?),
        });
    }
    // Strict verifiers demand it, such as that of Python 3.13 and later.
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    if client {
        params.extended_key_usages.push(ExtendedKeyUsagePurpose::ClientAuth);
    }
    if server {
        params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
    }
    set_validity_and_serial(&mut params, now, days(purpose));
    Ok(params)
}

fn days(purpose: &CertificatePurpose) -> i64 {
    match purpose {
        CertificatePurpose::Serving { .. } | CertificatePurpose::Peer { .. } => MASTER_DAYS,
        CertificatePurpose::Client { groups, .. } if groups.iter().any(|group| group == "system:masters") => {
            ADMIN_DAYS
        }
        CertificatePurpose::Client { .. } => CLIENT_DAYS,
    }
}

fn set_validity_and_serial(params: &mut CertificateParams, now: Timestamp, days: i64) {
    let date = |seconds: i64| {
        let time = Timestamp::from_second(seconds).unwrap_or(now).to_zoned_datetime(jiff::tz::TimeZone::UTC);
        rcgen::date_time_ymd(i32::from(time.year()), time.month().unsigned_abs(), time.day().unsigned_abs())
    };
    // Whole days are precise enough. Starting a day early covers clock differences.
    params.not_before = date(now.as_second() - SKEW_SECONDS - 86_400);
    params.not_after = date(now.as_second() + days * 86_400);
    params.serial_number = Some(SerialNumber::from_slice(&serial_number(now, rand::random())));
}

pub(crate) fn certificate_der(certificate_pem: &str) -> Result<Vec<u8>, MasterError> {
    use rustls::pki_types::CertificateDer;
    use rustls::pki_types::pem::PemObject;
    let der = CertificateDer::from_pem_slice(certificate_pem.as_bytes());
    der.map(|der| der.to_vec()).map_err(|error| MasterError::Certificate(error.to_string()))
}

/// Splits a bundle into its certificates.
pub(crate) fn pem_certificates(bundle: &str) -> Vec<String> {
    bundle.split_inclusive("-----END CERTIFICATE-----\n").map(str::to_owned).collect()
}

/// When a certificate (DER) expires, in seconds since 1970.
pub(crate) fn expires_at(der: &[u8]) -> Option<i64> {
    Some(X509Certificate::from_der(der).ok()?.1.validity().not_after.timestamp())
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use rustls::pki_types::CertificateDer;

    use super::*;

    const NOW: i64 = 1_800_000_000;
    const DAY: i64 = 86_400;

    fn now() -> Timestamp {
        Timestamp::from_second(NOW).expect("a time")
    }

    fn at(days: i64) -> UnixTime {
        let seconds = u64::try_from(NOW + days * DAY).expect("after 1970");
        UnixTime::since_unix_epoch(Duration::from_secs(seconds))
    }

    fn node() -> CertificatePurpose {
        CertificatePurpose::Client { name: "system:node:n1".into(), groups: vec!["system:nodes".into()] }
    }

    /// Verifies a client certificate as a port of this CA does.
    fn verify_client(ca: &CertificateAuthority, pem: &str, when: UnixTime) -> Result<(), String> {
        let mut roots = rustls::RootCertStore::empty();
        roots.add(ca.certificate_der.clone().into()).expect("a CA");
        let verifier =
            WebPkiClientVerifier::builder_with_provider(roots.into(), xebec_transport::tls::provider());
        let verifier = verifier.build().expect("a verifier");
        let der = CertificateDer::from(certificate_der(pem).expect("a certificate"));
        let verified = verifier.verify_client_cert(&der, &[], when);
        verified.map(drop).map_err(|error| error.to_string().split(':').take(2).collect::<Vec<_>>().join(":"))
    }

    #[test]
    fn certificates_contain_only_their_purpose() {
        let ca = CertificateAuthority::create("c-1", now()).expect("a CA");
        let names = || vec!["10.0.0.1".to_owned(), "m1".to_owned()];
        let purposes = [
            node(),
            CertificatePurpose::Client { name: "xebec-admin".into(), groups: vec!["system:masters".into()] },
            CertificatePurpose::Serving { name: "m1".into(), names: names() },
            CertificatePurpose::Peer { name: "m1".into(), names: names() },
        ];
        let mut output = String::new();
        for purpose in purposes {
            let (_, pem) = ca.issue(&purpose, now()).expect("issued");
            ca.assert_passes_strict_check(&pem);
            let der = certificate_der(&pem).expect("a certificate");
            let (_, certificate) = X509Certificate::from_der(&der).expect("parses");
            let usage = certificate.extended_key_usage().expect("well formed").expect("exists").value;
            let names = certificate.subject_alternative_name().expect("well formed");
            let days = (certificate.validity().not_after.timestamp() - NOW + DAY) / DAY;
            output += &format!(
                "{} client={} server={} names={} days={days} ca={}\n",
                certificate.subject(),
                usage.client_auth,
                usage.server_auth,
                names.map_or(0, |names| names.value.general_names.len()),
                certificate.is_ca(),
            );
        }
        expect![[r#"
            CN=system:node:n1, O=system:nodes client=true server=false names=0 days=30 ca=false
            CN=xebec-admin, O=system:masters client=true server=false names=0 days=365 ca=false
            CN=m1 client=false server=true names=2 days=7 ca=false
            CN=m1, O=xebec:masters client=true server=true names=2 days=7 ca=false
        "#]]
        .assert_eq(&output);
    }

    #[test]
    fn certificate_ignores_the_requested_subject() {
        let ca = CertificateAuthority::create("c-1", now()).expect("a CA");
        let key = KeyPair::generate().expect("a key");
        let mut requested = CertificateParams::default();
        requested.distinguished_name.push(DnType::CommonName, "xebec-admin");
        requested.distinguished_name.push(DnType::OrganizationName, "system:masters");
        let csr = requested.serialize_request(&key).expect("a request").pem().expect("PEM");
        let pem = ca.sign(&csr, &node(), now()).expect("signed");
        let user =
            xebec_apiserver::authentication::certificate(&certificate_der(&pem).expect("a certificate"))
                .expect("a user");
        assert_eq!((user.name.as_str(), user.groups[0].as_str()), ("system:node:n1", "system:nodes"));
        assert!(!user.groups.iter().any(|group| group == "system:masters"));
        let error = ca.sign("no request", &node(), now()).expect_err("refused").to_string();
        assert!(error.starts_with("certificates: csr: "), "{error}");
    }

    #[test]
    fn certificate_is_valid_only_for_its_ca_and_lifetime() {
        let [ours, foreign] = ["c-1", "c-1"].map(|id| CertificateAuthority::create(id, now()).expect("a CA"));
        let (_, pem) = ours.issue(&node(), now()).expect("issued");
        assert_eq!(verify_client(&ours, &pem, at(0)), Ok(()));
        assert_eq!(verify_client(&ours, &pem, at(29)), Ok(()));
        assert!(verify_client(&ours, &pem, at(32)).expect_err("expired").contains("expired"));
        assert!(verify_client(&ours, &pem, at(-3)).expect_err("early").contains("not valid yet"));
        assert!(verify_client(&foreign, &pem, at(0)).is_err(), "the same name, but another key");
        let (_, serving) = ours
            .issue(&CertificatePurpose::Serving { name: "m1".into(), names: vec![] }, now())
            .expect("issued");
        assert!(
            verify_client(&ours, &serving, at(0)).is_err(),
            "a server certificate cannot authenticate a client"
        );
        let reloaded = CertificateAuthority::load(ours.certificate(), ours.key()).expect("reads back");
        assert_eq!((reloaded.hash(), reloaded.issue(&node(), now()).is_ok()), (ours.hash(), true));
    }

    #[test]
    fn expired_certificate_still_identifies_its_user() {
        let [ours, foreign] = ["c-1", "c-1"].map(|id| CertificateAuthority::create(id, now()).expect("a CA"));
        let (key, csr) = generate_key_and_csr().expect("a key");
        let long_ago = Timestamp::from_second(NOW - 100 * DAY).expect("a time");
        let pem = ours.sign(&csr, &node(), long_ago).expect("signed");
        let user = ours.user_ignoring_expiry(&pem).expect("valid");
        let key = KeyPair::from_pem(&key).expect("reads back").subject_public_key_info();
        assert_eq!(requested_key(&csr).expect("a request"), key);
        let proven = xebec_apiserver::node_key::proven_by(&user);
        assert_eq!((user.node(), proven), (Some("n1"), Some(&*xebec_apiserver::node_key::fingerprint(&key))));
        assert_eq!(foreign.user_ignoring_expiry(&pem), None);
        assert_eq!(ours.user_ignoring_expiry("nothing"), None);
    }
}
