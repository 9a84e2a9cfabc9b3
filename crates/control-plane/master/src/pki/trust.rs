//! The CAs against which a port verifies its peers. They can be replaced while the port serves.

use std::sync::{Arc, RwLock};

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DistinguishedName, Error, RootCertStore};
use xebec_transport::tls;

use crate::error::MasterError;

/// Replaceable CAs. The default has none yet, and refuses every certificate.
///
/// Intermediate certificates are ignored. Otherwise whoever has the key of a replaced CA could make one with the name of
/// the present CA, and the issuer in a certificate would say nothing.
#[derive(Debug, Default)]
pub(crate) struct TrustedAuthorities(RwLock<Option<Verifiers>>);

#[derive(Clone, Debug)]
struct Verifiers {
    clients: Arc<dyn ClientCertVerifier>,
    servers: Arc<WebPkiServerVerifier>,
}

impl TrustedAuthorities {
    pub(crate) fn from_pem(bundle: &str) -> Result<Arc<Self>, MasterError> {
        let trust = Self::default();
        trust.replace(bundle).map(|()| Arc::new(trust))
    }

    /// Replaces the CAs for new connections.
    pub(crate) fn replace(&self, bundle: &str) -> Result<(), MasterError> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(bundle.as_bytes()).flatten());
        let roots = Arc::new(roots);
        let clients = WebPkiClientVerifier::builder_with_provider(roots.clone(), tls::provider()).build();
        let servers = WebPkiServerVerifier::builder_with_provider(roots, tls::provider()).build();
        let verifiers = clients.and_then(|clients| Ok(Verifiers { clients, servers: servers? }));
        let verifiers = verifiers.map_err(|error| MasterError::Certificate(error.to_string()))?;
        *self.0.write().expect("lock is not poisoned") = Some(verifiers);
        Ok(())
    }

    fn verifiers(&self) -> Result<Verifiers, Error> {
        self.0.read().expect("lock is not poisoned").clone().ok_or(CertificateError::UnknownIssuer.into())
    }
}

impl ClientCertVerifier for TrustedAuthorities {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.verifiers()?.clients.verify_client_cert(end_entity, &[], now)
    }

    xebec_transport::signature_methods!();
}

impl ServerCertVerifier for TrustedAuthorities {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verifiers()?.servers.verify_server_cert(end_entity, &[], server_name, ocsp_response, now)
    }

    xebec_transport::signature_methods!();
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
    use xebec_apiserver::clock::{Clock as _, SystemClock};

    use super::*;
    use crate::pki::{CertificateAuthority, certificate_der};

    #[test]
    fn no_intermediate_speaks_for_a_ca() {
        let ca = CertificateAuthority::create("old", SystemClock.now()).expect("a CA");
        let issuer = Issuer::from_ca_cert_pem(ca.certificate(), KeyPair::from_pem(ca.key()).expect("a key"));
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let intermediate = params.signed_by(&key, &issuer.expect("an issuer")).expect("signed");
        let forger = CertificateAuthority::load(&intermediate.pem(), &key.serialize_pem()).expect("a CA");
        let trust = TrustedAuthorities::from_pem(ca.certificate()).expect("valid");
        let is_accepted = |issuer: &CertificateAuthority| {
            let (_, pem) =
                issuer.issue(&crate::admin::certificate_purpose(), SystemClock.now()).expect("issued");
            let der = certificate_der(&pem).expect("a certificate").into();
            trust.verify_client_cert(&der, std::slice::from_ref(intermediate.der()), UnixTime::now()).is_ok()
        };
        assert_eq!([&ca, &forger].map(is_accepted), [true, false]);
    }
}
