//! Verifies servers against a CA bundle that a user provides: registries, webhooks and aggregated APIs.

use std::sync::Arc;

use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::{WantsClientCert, verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, ConfigBuilder, Error, OtherError, RootCertStore};
use xebec_user_certificates::CertificateDefect;

/// Verifies as rustls does, but like Go also accepts a certificate that is itself in the bundle.
/// Most guides create one with `openssl req -x509`, which marks it as a CA, and rustls refuses a CA
/// as a server. A refusal carries the [`CertificateDefect`], if there is one.
#[derive(Clone, Debug)]
pub struct BundleVerifier {
    roots: Arc<RootCertStore>,
    trusted: Arc<[CertificateDer<'static>]>,
    skip: bool,
}

impl BundleVerifier {
    /// Trusts the bundle, and the given roots of the host.
    #[must_use]
    pub fn new(bundle: Vec<CertificateDer<'static>>, host_roots: Vec<CertificateDer<'static>>) -> Self {
        let trusted: Arc<[_]> = bundle.into_iter().chain(host_roots).collect();
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().cloned());
        Self { roots: Arc::new(roots), trusted, skip: false }
    }

    /// Accepts every certificate. It does not check that the server has the certificate's key either:
    /// that would prove nothing, and fail for keys and formats that rustls does not know.
    #[must_use]
    pub fn insecure() -> Self {
        Self { skip: true, ..Self::new(Vec::new(), Vec::new()) }
    }

    /// Starts a configuration for TLS 1.2 and 1.3 with this verifier.
    #[must_use]
    pub fn into_config(self) -> ConfigBuilder<ClientConfig, WantsClientCert> {
        ClientConfig::builder_with_provider(Arc::new(xebec_user_certificates::client_provider()))
            .with_safe_default_protocol_versions()
            .expect("ring supports the default versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(self))
    }

    /// Verifies the issuer and the dates, but no name.
    ///
    /// # Errors
    /// If the bundle does not vouch for the certificate.
    pub fn verify_chain(
        &self,
        server: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let parsed = ParsedCertificate::try_from(server)?;
        let algorithms = xebec_user_certificates::signature_algorithms().all;
        match verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, algorithms)
        {
            // The validity period is checked first, and has its own errors.
            Err(Error::InvalidCertificate(error))
                if (is_vague(&error) || error == CertificateError::UnknownIssuer)
                    && self.trusted.contains(server) =>
            {
                Ok(())
            }
            verified => verified,
        }
    }
}

/// Whether an error is about the form of a chain, and does not tell a user what is wrong with it.
fn is_vague(error: &CertificateError) -> bool {
    matches!(
        error,
        CertificateError::Other(_)
            | CertificateError::BadSignature
            | CertificateError::UnsupportedSignatureAlgorithmContext { .. }
            | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. }
    )
}

fn refusal(defect: CertificateDefect) -> Error {
    CertificateError::Other(OtherError(Arc::new(defect))).into()
}

impl ServerCertVerifier for BundleVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.skip {
            return Ok(ServerCertVerified::assertion());
        }
        let defect = || CertificateDefect::find(end_entity, intermediates.iter().chain(self.trusted.iter()));
        self.verify_chain(end_entity, intermediates, now).map_err(|error| match &error {
            Error::InvalidCertificate(cause) if is_vague(cause) => defect().map_or(error, refusal),
            _ => error,
        })?;
        verify_server_name(&ParsedCertificate::try_from(end_entity)?, server_name).map_err(|error| {
            defect().filter(|defect| *defect == CertificateDefect::NoAlternativeName).map_or(error, refusal)
        })?;
        match CertificateDefect::find_in_key(end_entity) {
            Some(defect) => Err(refusal(defect)),
            None => Ok(ServerCertVerified::assertion()),
        }
    }

    crate::signature_methods!(skip_if: skip);
}

#[cfg(test)]
mod tests;
