//! The listeners for HTTP and HTTPS.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rustls::ServerConfig;
use rustls::server::ResolvesServerCert;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::downstream::connection::{ConnectionContext, serve};
use crate::downstream::proxy_protocol::{ProxyHeader, read_header};
use crate::downstream::transport::Transport;
use crate::guard::HEAD_TIMEOUT;
use crate::keepalive::enable_keepalive;
use crate::request_handler::{ClientInfo, RequestHandler};

/// The accept backlog.
const BACKLOG: u32 = 4096;
/// How long to wait after `accept` failed, mostly for lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// A listener and what its connections need.
pub(crate) struct Listener {
    pub(crate) socket: TcpListener,
    /// Set for HTTPS.
    pub(crate) tls: Option<TlsAcceptor>,
    pub(crate) context: ConnectionContext,
    /// Limits the connections of all listeners.
    pub(crate) slots: Arc<Semaphore>,
    pub(crate) connections: TaskTracker,
    /// Aborts all connections.
    pub(crate) abort: CancellationToken,
}

/// Opens a socket, even if connections of an earlier process still exist.
pub(crate) fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_reuseaddr(true)?;
    enable_keepalive(&socket);
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// TLS 1.2 and 1.3 with these certificates, preferring HTTP/2.
pub(crate) fn acceptor(certificates: Arc<dyn ResolvesServerCert>) -> Result<TlsAcceptor, rustls::Error> {
    let provider = Arc::new(xebec_tls::provider());
    let config = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    let mut config = config.with_no_client_auth().with_cert_resolver(certificates);
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(TlsAcceptor::from(Arc::new(config)))
}

impl Listener {
    /// Accepts until `stop`.
    pub(crate) async fn run(self, stop: CancellationToken) {
        let next = async || {
            let slot = Arc::clone(&self.slots).acquire_owned().await.map_err(io::Error::other)?;
            Ok::<_, io::Error>((self.socket.accept().await?, slot))
        };
        while let Some(accepted) = stop.run_until_cancelled(next()).await {
            match accepted {
                Ok(((stream, peer), slot)) => {
                    // An IPv6 socket shows IPv4 clients in another form.
                    let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
                    let (tls, context, abort) = (self.tls.clone(), self.context.clone(), self.abort.clone());
                    self.connections.spawn(async move {
                        let connection = async {
                            let accepted = Box::pin(accept_client(stream, peer, tls, &context.handler)).await;
                            if let Some((transport, client)) = accepted {
                                serve(context, transport, client).await;
                            }
                        };
                        abort.run_until_cancelled_owned(connection).await;
                        drop(slot);
                    });
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }
}

/// Finds out who the client is, and sets up its transport. Only a trusted peer may name another
/// client with the PROXY protocol.
async fn accept_client(
    mut stream: TcpStream,
    peer: SocketAddr,
    tls: Option<TlsAcceptor>,
    handler: &RequestHandler,
) -> Option<(Transport, ClientInfo)> {
    let is_trusted = |address| handler.table.load().trusted_proxies.contains(address);
    let mut sender = Some(peer.ip());
    if is_trusted(peer.ip()) {
        let header = timeout(HEAD_TIMEOUT, read_header(&mut stream)).await.ok()?;
        let header =
            header.inspect_err(|error| tracing::debug!(%peer, %error, "cannot read the PROXY header"));
        if let Some(ProxyHeader { client }) = header.ok()? {
            sender = client;
        }
    }
    let client = ClientInfo::new(sender.unwrap_or(peer.ip()), tls.is_some());
    let transport = accept_transport(stream, peer, tls).await?;
    Some((transport, ClientInfo { load_balancer: sender.filter(|address| is_trusted(*address)), ..client }))
}

/// Performs the TLS handshake, if TLS is enabled.
async fn accept_transport(
    stream: TcpStream,
    peer: SocketAddr,
    tls: Option<TlsAcceptor>,
) -> Option<Transport> {
    if let Err(error) = stream.set_nodelay(true) {
        tracing::debug!(%error, "cannot set TCP_NODELAY");
    }
    let Some(tls) = tls else { return Some(Transport::Left(stream)) };
    match timeout(HEAD_TIMEOUT, tls.accept(stream)).await {
        Ok(Ok(stream)) => Some(Transport::Right(Box::new(stream))),
        Ok(Err(error)) => {
            tracing::debug!(%peer, %error, "the TLS handshake failed");
            None
        }
        Err(_) => None,
    }
}
