//! An HTTPS server on loopback, as the peer of webhook calls and proxied requests.

use std::sync::Arc;

use axum::Router;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{RootCertStore, ServerConfig};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_util::task::AbortOnDropHandle;
use xebec_json::{Value, json};
use xebec_transport::tls::provider;

use crate::outbound::ClientCredentials;

/// Serves until it is dropped. Its certificate is its own CA, as `openssl req -x509` makes them.
pub(crate) struct TlsServer {
    port: u16,
    ca_pem: String,
    _accepting: AbortOnDropHandle<()>,
}

impl TlsServer {
    pub(crate) async fn start(router: Router) -> Self {
        Self::listen(router, WebPkiClientVerifier::no_client_auth()).await
    }

    /// Starts a server that admits only the returned client.
    pub(crate) async fn start_mutual(router: Router) -> (Self, ClientCredentials) {
        let client = rcgen::generate_simple_self_signed(["client".to_owned()]).expect("a certificate");
        let mut roots = RootCertStore::empty();
        roots.add(client.cert.der().clone()).expect("a root");
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), provider()).build();
        let certificate_pem = client.cert.pem().into();
        let key_pem = client.signing_key.serialize_pem().into();
        let server = Self::listen(router, verifier.expect("a verifier")).await;
        (server, ClientCredentials { certificate_pem, key_pem, token: String::new() })
    }

    async fn listen(router: Router, clients: Arc<dyn ClientCertVerifier>) -> Self {
        let key = KeyPair::generate().expect("a key");
        let names = ["127.0.0.1", "localhost", "*.default.svc"].map(str::to_owned);
        let mut params = CertificateParams::new(names).expect("valid names");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = params.self_signed(&key).expect("a certificate");
        let config = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("supported versions")
            .with_client_cert_verifier(clients)
            .with_single_cert(
                vec![certificate.der().clone()],
                PrivatePkcs8KeyDer::from(key.serialize_der()).into(),
            )
            .expect("a matching key");
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let port = listener.local_addr().expect("bound").port();
        let accepting = tokio::spawn(accept(listener, Arc::new(config).into(), router));
        Self { port, ca_pem: certificate.pem(), _accepting: AbortOnDropHandle::new(accepting) }
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    pub(crate) fn url(&self, path: &str) -> String {
        format!("https://127.0.0.1:{}{path}", self.port)
    }

    pub(crate) fn ca_pem(&self) -> &str {
        &self.ca_pem
    }

    pub(crate) fn ca_bundle(&self) -> String {
        STANDARD.encode(&self.ca_pem)
    }

    /// The `clientConfig` of a webhook at this path.
    pub(crate) fn client_config(&self, path: &str) -> Value {
        json!({"url": self.url(path), "caBundle": self.ca_bundle()})
    }
}

async fn accept(listener: TcpListener, tls: TlsAcceptor, router: Router) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        let tls = tls.clone();
        let service = TowerToHyperService::new(router.clone());
        connections.spawn(async move {
            stream.set_nodelay(true).ok()?;
            let stream = TokioIo::new(tls.accept(stream).await.ok()?);
            let connection = hyper::server::conn::http1::Builder::new().serve_connection(stream, service);
            connection.with_upgrades().await.ok()
        });
    }
}
