//! One rustls provider and TLS 1.3 for the whole process.

use std::sync::Arc;

use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::SingleCertAndKey;
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint, Uri};
use xebec_user_certificates::KeyPairError;
pub use xebec_user_certificates::signature_algorithms;

/// Installs the process's provider. Later calls change nothing.
pub fn install_provider() {
    // An error means that a provider is already installed.
    let _ = CryptoProvider::install_default(xebec_user_certificates::provider());
}

/// The provider for every TLS configuration of this process.
#[must_use]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(xebec_user_certificates::provider())
}

/// Implements the methods with which a `ServerCertVerifier` or a `ClientCertVerifier` checks that the peer has
/// the key of its certificate. `skip_if` names a field of the verifier that turns this check off.
#[macro_export]
macro_rules! signature_methods {
    ($(skip_if: $skip:ident)?) => {
        $crate::signature_methods!(@method verify_tls12_signature $($skip)?);
        $crate::signature_methods!(@method verify_tls13_signature $($skip)?);

        fn supported_verify_schemes(&self) -> Vec<::rustls::SignatureScheme> {
            $crate::tls::signature_algorithms().supported_schemes()
        }
    };
    (@method $verify:ident $($skip:ident)?) => {
        fn $verify(
            &self,
            message: &[u8],
            certificate: &::rustls::pki_types::CertificateDer<'_>,
            signature: &::rustls::DigitallySignedStruct,
        ) -> Result<::rustls::client::danger::HandshakeSignatureValid, ::rustls::Error> {
            $(if self.$skip {
                return Ok(::rustls::client::danger::HandshakeSignatureValid::assertion());
            })?
            ::rustls::crypto::$verify(message, certificate, signature, &$crate::tls::signature_algorithms())
        }
    };
}

/// A client certificate that a user provides. Unlike rustls' `with_client_auth_cert`, this accepts X.509
/// version 1, which `openssl x509 -req` writes and servers accept.
///
/// # Errors
/// The key cannot sign, or belongs to another certificate.
pub fn client_identity(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<Arc<SingleCertAndKey>, KeyPairError> {
    Ok(Arc::new(xebec_user_certificates::key_pair(chain, key)?.into()))
}

/// Connects gRPC channels with a rustls configuration. Unlike with tonic's own TLS, the client
/// certificate can change between connections.
#[derive(Clone)]
pub struct Connector(Arc<ClientConfig>);

impl Connector {
    /// Creates a connector for HTTP/2.
    #[must_use]
    pub fn new(mut config: ClientConfig) -> Self {
        config.alpn_protocols = vec![b"h2".to_vec()];
        Self(Arc::new(config))
    }

    /// A channel that connects on first use. The endpoint's scheme must be `http`, because this
    /// connector adds TLS itself.
    #[must_use]
    pub fn lazy(&self, endpoint: &Endpoint) -> Channel {
        let config = self.0.clone();
        endpoint.connect_with_connector_lazy(tower::service_fn(move |uri| dial(uri, config.clone())))
    }

    /// Connects a channel immediately.
    ///
    /// # Errors
    /// If the server cannot be reached, or the TLS handshake fails.
    pub async fn connect(&self, endpoint: &Endpoint) -> Result<Channel, tonic::transport::Error> {
        let config = self.0.clone();
        endpoint.connect_with_connector(tower::service_fn(move |uri| dial(uri, config.clone()))).await
    }
}

async fn dial(uri: Uri, config: Arc<ClientConfig>) -> std::io::Result<TokioIo<TlsStream<TcpStream>>> {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
    let tcp = TcpStream::connect((host.as_str(), uri.port_u16().unwrap_or(443))).await?;
    tcp.set_nodelay(true)?;
    let name = ServerName::try_from(host).map_err(std::io::Error::other)?;
    Ok(TokioIo::new(tokio_rustls::TlsConnector::from(config).connect(name, tcp).await?))
}
