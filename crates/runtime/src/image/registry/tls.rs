//! The TLS settings of a registry: the host's roots, an own CA, and a client certificate.

use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use xebec_api::text_file;

use super::config::TlsConfig;

/// Reads the files of `config`. Blocks on disk I/O.
pub(super) fn client_config(config: &TlsConfig) -> Result<ClientConfig, String> {
    let provider = crypto::ring::default_provider();
    let own_roots = match &config.ca_file {
        Some(path) => read_pem("ca_file", path)?,
        None => Vec::new(),
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    roots.add_parsable_certificates(own_roots.iter().cloned());
    let algorithms = provider.signature_verification_algorithms;
    let verifier = RegistryVerifier { roots, own_roots, algorithms, skip: config.insecure_skip_verify };
    let builder = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .expect("ring supports the default versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    match (&config.cert_file, &config.key_file) {
        (None, None) => Ok(builder.with_no_client_auth()),
        (Some(cert_file), Some(key_file)) => {
            let key: PrivateKeyDer<'_> = read_pem("key_file", key_file)?.swap_remove(0);
            builder
                .with_client_auth_cert(read_pem("cert_file", cert_file)?, key)
                .map_err(|error| format!("tls.cert_file and tls.key_file are not a usable pair: {error}"))
        }
        _ => Err("set both tls.cert_file and tls.key_file, or neither".into()),
    }
}

/// Returns at least one item.
fn read_pem<T: PemObject>(field: &str, path: &Path) -> Result<Vec<T>, String> {
    let text = fs::read(path).and_then(|bytes| text_file::to_utf8(bytes).map_err(io::Error::other));
    let text = text.map_err(|error| format!("reading tls.{field} {}: {error}", path.display()))?;
    match T::pem_slice_iter(&text).collect::<Result<Vec<T>, _>>() {
        Ok(items) if !items.is_empty() => Ok(items),
        _ => Err(format!("tls.{field} {} has no matching PEM section", path.display())),
    }
}

/// Verifies as rustls does, but like Go also accepts a certificate that is itself in `ca_file`.
/// Most guides create one with `openssl req -x509`, which marks it as a CA, and rustls refuses a CA
/// as a server.
#[derive(Debug)]
struct RegistryVerifier {
    roots: RootCertStore,
    own_roots: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
    skip: bool,
}

impl ServerCertVerifier for RegistryVerifier {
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
        let parsed = ParsedCertificate::try_from(end_entity)?;
        let algorithms = self.algorithms.all;
        match verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, algorithms)
        {
            // The validity period is checked first, and has its own errors.
            Err(Error::InvalidCertificate(CertificateError::Other(_) | CertificateError::UnknownIssuer))
                if self.own_roots.contains(end_entity) => {}
            verified => verified?,
        }
        verify_server_name(&parsed, server_name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
