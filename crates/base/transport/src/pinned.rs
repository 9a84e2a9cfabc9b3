//! Connects to a cluster when only the hash of its CA is known, from a join token. The server's
//! chain must contain a CA with this hash, and a certificate that this CA signed for the address.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, Error, RootCertStore};
use sha2::{Digest, Sha256};
use tonic::transport::{Channel, Endpoint};

use crate::tls;

/// Why there is no connection to the cluster.
#[derive(Debug, thiserror::Error)]
pub enum PinnedConnectError {
    /// Another cluster answered. Retrying does not help.
    #[error("the token belongs to a different cluster: the CA hash does not match")]
    OtherCluster,
    /// The address cannot be reached, or its certificate is invalid.
    #[error(transparent)]
    Transport(#[from] tonic::transport::Error),
}

/// The SHA-256 hash of a DER certificate, in lower-case hex.
#[must_use]
pub fn hash(certificate: &[u8]) -> String {
    hex::encode(Sha256::digest(certificate))
}

/// Connects to `address` (host:port) of the cluster whose CA has this hash.
///
/// # Errors
/// If the address cannot be reached, or belongs to another cluster.
pub async fn connect(address: &str, ca_hash: &str) -> Result<Channel, PinnedConnectError> {
    let verifier = Arc::new(PinnedCaVerifier { ca_hash: ca_hash.to_owned(), saw_other_ca: false.into() });
    let config = ClientConfig::builder_with_provider(tls::provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .expect("ring supports TLS 1.3")
        .dangerous()
        .with_custom_certificate_verifier(verifier.clone())
        .with_no_client_auth();
    let endpoint =
        Endpoint::from_shared(format!("http://{address}"))?.connect_timeout(Duration::from_secs(3));
    match tls::Connector::new(config).connect(&endpoint).await {
        Err(_) if verifier.saw_other_ca.load(Ordering::Relaxed) => Err(PinnedConnectError::OtherCluster),
        connected => Ok(connected?),
    }
}

#[derive(Debug)]
struct PinnedCaVerifier {
    ca_hash: String,
    /// The layers above rustls hide the type of its errors.
    saw_other_ca: AtomicBool,
}

impl PinnedCaVerifier {
    fn verifier(&self, chain: &[CertificateDer<'_>]) -> Result<Arc<WebPkiServerVerifier>, Error> {
        let ca = chain.iter().find(|certificate| hash(certificate) == self.ca_hash);
        self.saw_other_ca.store(ca.is_none(), Ordering::Relaxed);
        let ca = ca.ok_or_else(|| Error::General(PinnedConnectError::OtherCluster.to_string()))?;
        let mut roots = RootCertStore::empty();
        roots.add(ca.clone().into_owned())?;
        let builder = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), tls::provider());
        builder.build().map_err(|error| Error::General(error.to_string()))
    }
}

impl ServerCertVerifier for PinnedCaVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verifier = self.verifier(intermediates)?;
        verifier.verify_server_cert(end_entity, &[], server_name, ocsp_response, now)
    }

    crate::signature_methods!();
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, Certificate, CertificateParams, IsCa, Issuer, KeyPair};
    use tonic::transport::server::TcpIncoming;
    use tonic::transport::{Identity, Server, ServerTlsConfig};

    use super::*;
    use crate::error::with_causes;

    struct TestCa {
        certificate: Certificate,
        issuer: Issuer<'static, KeyPair>,
    }

    fn generate_ca() -> TestCa {
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = params.self_signed(&key).expect("signed");
        TestCa { certificate, issuer: Issuer::new(params, key) }
    }

    /// Starts a server on loopback with a certificate that `signer` issued for `host`, followed by
    /// the certificate of `presented`. Returns its address.
    fn serve(host: &str, signer: &TestCa, presented: &TestCa) -> String {
        tls::install_provider();
        let key = KeyPair::generate().expect("a key");
        let params = CertificateParams::new(vec![host.to_owned()]).expect("a valid name");
        let certificate = params.signed_by(&key, &signer.issuer).expect("signed");
        let chain = certificate.pem() + &presented.certificate.pem();
        let config = ServerTlsConfig::new().identity(Identity::from_pem(chain, key.serialize_pem()));
        let incoming = TcpIncoming::bind(([127, 0, 0, 1], 0).into()).expect("a free port");
        let address = incoming.local_addr().expect("bound").to_string();
        let mut server = Server::builder().tls_config(config).expect("a valid TLS configuration");
        let (_, health) = tonic_health::server::health_reporter();
        tokio::spawn(server.add_service(health).serve_with_incoming(incoming));
        address
    }

    async fn connect_pinned(address: &str, ca: &TestCa) -> Result<(), String> {
        connect(address, &hash(ca.certificate.der())).await.map(drop).map_err(|error| with_causes(&error))
    }

    #[tokio::test]
    async fn only_the_pinned_ca_is_trusted() {
        let ca = generate_ca();
        let foreign_ca = generate_ca();
        let address = serve("127.0.0.1", &ca, &ca);
        assert_eq!(connect_pinned(&address, &ca).await, Ok(()));
        let error = connect_pinned(&address, &foreign_ca).await.expect_err("the hash differs");
        assert_eq!(error, PinnedConnectError::OtherCluster.to_string());
    }

    #[tokio::test]
    async fn the_pinned_ca_must_have_signed_the_certificate_for_the_address() {
        let ca = generate_ca();
        let foreign_ca = generate_ca();
        for address in [serve("127.0.0.1", &foreign_ca, &ca), serve("other.test", &ca, &ca)] {
            let error = connect_pinned(&address, &ca).await.expect_err("the certificate is invalid");
            assert!(error.contains("invalid peer certificate"), "{error}");
        }
    }
}
