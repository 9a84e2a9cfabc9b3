//! TLS to an endpoint. Rules share a connection only if they demand the same of the endpoint, and present the same
//! certificate.

use std::hash::{Hash, Hasher};
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};

use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use xebec_ingress_routes::{EndpointVerification, ExternalServer};
use xebec_transport::bundle_verifier::BundleVerifier;
use xebec_user_certificates::{ca_certificates, has_alternative_name};

use super::endpoint_stream::EndpointStream;

static UNVERIFIED: LazyLock<ClientConfig> =
    LazyLock::new(|| BundleVerifier::insecure().into_config().with_no_client_auth());

#[derive(Clone, Debug, Default)]
pub(crate) struct EndpointTls {
    /// What the endpoint must prove. `None` accepts any certificate, as ingress-nginx does: pods usually make
    /// their own.
    pub(crate) verification: Option<Arc<EndpointVerification>>,
    pub(crate) client_certificate: Option<Arc<CertifiedKey>>,
    /// Its name goes into the handshake.
    pub(crate) external_server: Option<Arc<ExternalServer>>,
}

impl PartialEq for EndpointTls {
    fn eq(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|it| it.client_certificate.as_ref().map(Arc::as_ptr));
        own == others
            && self.verification == other.verification
            && self.external_server == other.external_server
    }
}

impl Eq for EndpointTls {}

impl Hash for EndpointTls {
    /// Leaves out the bundles, which are long.
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.verification.as_ref().map(|it| &it.server_name).hash(hasher);
    }
}

impl EndpointTls {
    pub(super) async fn connect(
        &self,
        stream: EndpointStream,
        address: IpAddr,
        is_http2: bool,
    ) -> io::Result<TlsStream<EndpointStream>> {
        let mut config = UNVERIFIED.clone();
        let mut name = match &self.external_server {
            Some(server) => ServerName::try_from(server.host.clone()).map_err(io::Error::other)?,
            None => ServerName::from(address),
        };
        if is_http2 {
            config.alpn_protocols.push(b"h2".to_vec());
        }
        if let Some(demands) = self.verification.clone() {
            name = demands.server_name.clone().try_into().map_err(io::Error::other)?;
            let issuers = BundleVerifier::new(
                demands.bundles.iter().flat_map(|it| ca_certificates(it)).collect(),
                Vec::new(),
            );
            config.dangerous().set_certificate_verifier(Arc::new(EndpointVerifier { issuers, demands }));
            config.resumption = Resumption::disabled();
            if let Some(certificate) = self.client_certificate.clone() {
                config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(certificate));
            }
        }
        TlsConnector::from(Arc::new(config)).connect(name, stream).await
    }
}

#[derive(Debug)]
struct EndpointVerifier {
    issuers: BundleVerifier,
    demands: Arc<EndpointVerification>,
}

impl ServerCertVerifier for EndpointVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        self.issuers.verify_chain(end_entity, intermediates, now)?;
        let parsed = ParsedCertificate::try_from(end_entity)?;
        let mut names =
            self.demands.host_names.iter().filter_map(|name| ServerName::try_from(name.as_str()).ok());
        if names.any(|name| verify_server_name(&parsed, &name).is_ok())
            || has_alternative_name(end_entity, &self.demands.host_names, &self.demands.uris)
        {
            return Ok(ServerCertVerified::assertion());
        }
        Err(CertificateError::NotValidForName.into())
    }

    xebec_transport::signature_methods!();
}
