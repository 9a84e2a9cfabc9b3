//! TLS connections of probes. A pod's certificate is not verified, as in the kubelet.

use std::io;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use xebec_transport::bundle_verifier::BundleVerifier;

/// A server of another protocol may wait for more bytes, and never answer.
const GREETING_TIMEOUT: Duration = Duration::from_millis(700);

/// For HTTP/1.1, which needs no application protocol.
pub(super) static HTTP1: LazyLock<TlsConnector> = LazyLock::new(|| build_connector(Vec::new()));
/// For gRPC.
pub(super) static HTTP2: LazyLock<TlsConnector> = LazyLock::new(|| build_connector(vec![b"h2".to_vec()]));

pub(super) async fn connect(tls: &TlsConnector, host: &str, port: u16) -> io::Result<TlsStream<TcpStream>> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    tls.connect(name, TcpStream::connect((host, port)).await?).await
}

/// Whether a server answers a greeting in TLS. One that refuses it with an alert speaks TLS too.
pub(crate) async fn speaks_tls(stream: TcpStream, server: IpAddr) -> bool {
    match timeout(GREETING_TIMEOUT, HTTP1.connect(server.into(), stream)).await {
        Ok(Ok(_)) => true,
        Ok(Err(error)) => {
            let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
            matches!(cause, Some(rustls::Error::AlertReceived(_) | rustls::Error::PeerIncompatible(_)))
        }
        Err(_) => false,
    }
}

fn build_connector(protocols: Vec<Vec<u8>>) -> TlsConnector {
    let mut config = BundleVerifier::insecure().into_config().with_no_client_auth();
    config.alpn_protocols = protocols;
    // Each probe tests a whole handshake, and an address may belong to another pod by the next one.
    config.resumption = Resumption::disabled();
    Arc::new(config).into()
}
