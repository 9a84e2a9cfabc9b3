//! Verifies servers against a file of CAs that is read for each connection, so that a process follows a new CA.

use std::path::PathBuf;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};

use super::root_store;

#[derive(Debug)]
pub(super) struct CaFileVerifier(pub(super) PathBuf);

impl ServerCertVerifier for CaFileVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let unusable = |why: String| rustls::Error::General(format!("{}: {why}", self.0.display()));
        let pem = std::fs::read(&self.0).map_err(|error| unusable(error.to_string()))?;
        let roots = root_store(&pem).map_err(|error| unusable(error.to_string()))?;
        let verifier =
            WebPkiServerVerifier::builder_with_provider(roots.into(), xebec_transport::tls::provider())
                .build();
        let verifier = verifier.map_err(|error| unusable(error.to_string()))?;
        verifier.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)
    }

    xebec_transport::signature_methods!();
}
