//! The TLS settings of outbound connections: whom the master trusts, and how it identifies itself.

use std::sync::{Arc, LazyLock};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;
use xebec_files::pem;
use xebec_transport::bundle_verifier::BundleVerifier;
use xebec_transport::handshake_failure;
use xebec_transport::tls::client_identity;

use super::OutboundError;
use super::destination::ByteStream;

static HOST_ROOTS: LazyLock<BundleVerifier> =
    LazyLock::new(|| BundleVerifier::new(Vec::new(), rustls_native_certs::load_native_certs().certs));

/// How the master identifies itself. Empty fields are not sent.
#[derive(Clone, Default)]
pub(crate) struct ClientCredentials {
    pub(crate) certificate_pem: Vec<u8>,
    pub(crate) key_pem: Vec<u8>,
    pub(crate) token: String,
}

/// The certificates that a server may present.
pub(crate) struct ServerTrust(BundleVerifier);

impl ServerTrust {
    /// Trusts a PEM bundle, or the host's roots if it is empty.
    pub(crate) fn from_pem(bundle: &[u8]) -> Result<Self, OutboundError> {
        if bundle.is_empty() {
            return Ok(Self(HOST_ROOTS.clone()));
        }
        let bundle = pem::certificates(bundle)
            .map_err(|error| OutboundError(format!("unable to load root certificates: {error}")))?;
        Ok(Self(BundleVerifier::new(bundle, Vec::new())))
    }

    /// Trusts the `caBundle` field of an object.
    pub(crate) fn from_ca_bundle(base64: &str) -> Result<Self, OutboundError> {
        let bundle = STANDARD.decode(base64.replace(['\r', '\n'], ""));
        Self::from_pem(&bundle.map_err(|error| OutboundError(format!("caBundle must be base64: {error}")))?)
    }

    /// Trusts every server.
    pub(crate) fn insecure() -> Self {
        Self(BundleVerifier::insecure())
    }
}

/// Adds TLS to connections.
pub(super) struct ClientTls {
    connector: TlsConnector,
    server_name: ServerName<'static>,
}

impl ClientTls {
    pub(super) fn new(
        host: &str,
        trust: ServerTrust,
        credentials: &ClientCredentials,
    ) -> Result<Self, OutboundError> {
        let server_name = ServerName::try_from(host.to_owned())
            .map_err(|_| OutboundError(format!("host {host:?} must be a DNS name or an IP address")))?;
        let builder = trust.0.into_config();
        let config = if credentials.certificate_pem.is_empty() {
            builder.with_no_client_auth()
        } else {
            let chain = pem::certificates(&credentials.certificate_pem).map_err(unusable_identity)?;
            let key = pem::key(&credentials.key_pem).map_err(unusable_identity)?;
            let identity = client_identity(chain, key)
                .map_err(|error| unusable_identity(format!("{error}: {}", error.cure())))?;
            builder.with_client_cert_resolver(identity)
        };
        Ok(Self { connector: Arc::new(config).into(), server_name })
    }

    pub(super) async fn secure(
        &self,
        stream: Box<dyn ByteStream>,
    ) -> Result<Box<dyn ByteStream>, OutboundError> {
        match self.connector.connect(self.server_name.clone(), stream).await {
            Ok(stream) => Ok(Box::new(stream)),
            Err(error) => {
                Err(OutboundError(format!("tls: {}", handshake_failure::describe_io(&error, "caBundle"))))
            }
        }
    }
}

fn unusable_identity(error: impl std::fmt::Display) -> OutboundError {
    OutboundError(format!("the client certificate and key are not a usable pair: {error}"))
}
