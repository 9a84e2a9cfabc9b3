//! TLS listeners. Handshakes run concurrently, limited in number and time.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::task::Poll;
use std::time::Duration;

use nix::sys::socket::{setsockopt, sockopt};
use procfs::net::TcpState;
use rustls::client::Resumption;
use rustls::server::danger::ClientCertVerifier;
use rustls::{ClientConfig, ServerConfig};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::Instant;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::ip::IpFamily;
use xebec_transport::tls;

use crate::error::MasterError;
use crate::pki::{MasterPort, PortTls};
use crate::ports::master_verifier::MasterVerifier;

const BACKLOG: u32 = 1024;
/// The number of concurrent handshakes on a port.
pub(crate) const MAX_HANDSHAKES: usize = 256;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The handshake timeout while others wait for a slot.
const CONTENDED_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a refused client may take to read the TLS alert.
const ALERT_TIMEOUT: Duration = Duration::from_secs(1);

/// A handshake in progress.
struct PendingHandshake {
    since: Instant,
    /// Cancels the handshake when its slot is needed. Dangling once the handshake is over.
    cancellation: Weak<CancellationToken>,
}

/// Connections with a completed handshake.
pub(crate) type Incoming = ReceiverStream<std::io::Result<TlsStream<TcpStream>>>;

/// Binds a port.
///
/// # Errors
/// [`MasterError::Listen`], with the name of the configuration field.
pub(crate) async fn bind(field: &'static str, address: &str) -> Result<TcpListener, MasterError> {
    let listen = |source| MasterError::Listen { field, address: address.to_owned(), source };
    let parsed: SocketAddr = address.parse().map_err(|error| listen(std::io::Error::other(error)))?;
    let socket = open_socket(IpFamily::of(parsed.ip())).map_err(listen)?;
    match socket.bind(parsed) {
        // Another master of this host may listen on all addresses. It yields those that are not its own.
        Err(error)
            if error.kind() == std::io::ErrorKind::AddrInUse && has_exact_listener(parsed) == Some(false) =>
        {
            socket.set_reuseport(true).map_err(listen)?;
            socket.bind(parsed).map_err(listen)?;
        }
        outcome => outcome.map_err(listen)?,
    }
    socket.listen(BACKLOG).map_err(listen)
}

/// Whether a socket listens on exactly this address. `None` if the kernel does not say.
fn has_exact_listener(address: SocketAddr) -> Option<bool> {
    let sockets = if address.is_ipv4() { procfs::net::tcp() } else { procfs::net::tcp6() };
    Some(sockets.ok()?.iter().any(|it| it.state == TcpState::Listen && it.local_address == address))
}

/// Adds listeners on the same port for all other addresses. The first one stays, because clients may wait there.
pub(crate) fn extend_to_all_addresses(first: TcpListener) -> Vec<TcpListener> {
    let mut listeners = Vec::new();
    for family in IpFamily::BOTH {
        match bind_beside(&first, family) {
            Ok(listener) => listeners.push(listener),
            Err(error) => tracing::warn!(%error, "cannot listen on all addresses of {}", family.name()),
        }
    }
    listeners.push(first);
    listeners
}

fn bind_beside(first: &TcpListener, family: IpFamily) -> std::io::Result<TcpListener> {
    let all = SocketAddr::new(family.unspecified(), first.local_addr()?.port());
    // Two masters that share a port would each get half of its clients.
    if has_exact_listener(all) == Some(true) {
        return Err(std::io::ErrorKind::AddrInUse.into());
    }
    setsockopt(first, sockopt::ReusePort, &true)?;
    let socket = open_socket(family)?;
    socket.set_reuseport(true)?;
    if family == IpFamily::V6 {
        setsockopt(&socket, sockopt::Ipv6V6Only, &true)?;
    }
    socket.bind(all)?;
    socket.listen(BACKLOG)
}

fn open_socket(family: IpFamily) -> std::io::Result<TcpSocket> {
    let socket = if family == IpFamily::V4 { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_reuseaddr(true)?;
    Ok(socket)
}

/// The TLS configuration of a port. The peer port speaks TLS 1.3 and HTTP/2, and demands a master's
/// certificate. The client port also speaks TLS 1.2 and HTTP/1.1. Its clients may present any
/// certificate of the cluster or none, and are authorized later.
///
/// # Errors
/// [`MasterError::Certificate`].
pub(crate) fn server_config(
    PortTls { port, certificate, trust }: &PortTls,
) -> Result<ServerConfig, MasterError> {
    let is_client_port = *port == MasterPort::Client;
    let verifier: Arc<dyn ClientCertVerifier> =
        if is_client_port { trust.clone() } else { Arc::new(MasterVerifier(trust.clone())) };
    let latest = [&rustls::version::TLS13];
    let mut config = ServerConfig::builder_with_provider(tls::provider())
        .with_protocol_versions(if is_client_port { rustls::ALL_VERSIONS } else { &latest })?
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(certificate.clone());
    config.alpn_protocols = vec![b"h2".to_vec()];
    config.alpn_protocols.extend(is_client_port.then(|| b"http/1.1".to_vec()));
    Ok(config)
}

/// The TLS configuration for connections to other masters. It uses the certificate of this master's
/// peer port, so that both are renewed together.
///
/// # Errors
/// [`MasterError::Certificate`].
pub(crate) fn peer_connector(port: &PortTls) -> Result<tls::Connector, MasterError> {
    let mut config = ClientConfig::builder_with_provider(tls::provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(port.trust.clone())
        .with_client_cert_resolver(port.certificate.clone());
    // A resumed session would go on with the certificate that began it.
    config.resumption = Resumption::disabled();
    Ok(tls::Connector::new(config))
}

/// Accepts connections until `stop`, or until the receiver is dropped.
pub(crate) fn accept(
    mut listeners: Vec<TcpListener>,
    config: ServerConfig,
    stop: CancellationToken,
) -> (Incoming, impl Future<Output = ()>) {
    let (ready, incoming) = mpsc::channel(64);
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let task = async move {
        let slots = Arc::new(Semaphore::new(MAX_HANDSHAKES));
        let mut pending = VecDeque::new();
        loop {
            let accepted = async {
                let slot = acquire_handshake_slot(&slots, &mut pending).await;
                (slot, accept_any(&mut listeners).await)
            };
            let (slot, accepted) = tokio::select! {
                accepted = accepted => accepted,
                () = stop.cancelled() => return,
            };
            let (tcp, from) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    // For example too many open files. Open connections continue, so try again.
                    tracing::warn!(%error, "failed to accept a connection");
                    tokio::time::sleep(Duration::from_millis(50)).await;
                    continue;
                }
            };
            let acceptor = acceptor.clone();
            let ready = ready.clone();
            let cancellation = Arc::new(CancellationToken::new());
            pending.push_back(PendingHandshake {
                since: Instant::now(),
                cancellation: Arc::downgrade(&cancellation),
            });
            tokio::spawn(async move {
                let _slot = slot;
                let stream = tokio::select! {
                    stream = accept_tls(acceptor, tcp, from) => stream,
                    () = cancellation.cancelled() => {
                        tracing::debug!(%from, "canceled a slow TLS handshake to free its slot");
                        None
                    }
                };
                drop(cancellation);
                if let Some(stream) = stream {
                    // The receiver is gone during shutdown.
                    drop(ready.send(Ok(stream)).await);
                }
            });
        }
    };
    (ReceiverStream::new(incoming), task)
}

/// The listeners take turns, so that a flood at one holds up no other.
async fn accept_any(listeners: &mut [TcpListener]) -> std::io::Result<(TcpStream, SocketAddr)> {
    listeners.rotate_left(1);
    poll_fn(|task| {
        listeners.iter().map(|it| it.poll_accept(task)).find(Poll::is_ready).unwrap_or(Poll::Pending)
    })
    .await
}

/// Acquires a slot for a handshake. If none becomes free in time, it cancels the oldest handshake,
/// which then has exceeded the shorter timeout.
async fn acquire_handshake_slot(
    slots: &Arc<Semaphore>,
    pending: &mut VecDeque<PendingHandshake>,
) -> OwnedSemaphorePermit {
    pending.retain(|handshake| handshake.cancellation.strong_count() > 0);
    let slot = slots.clone().acquire_owned();
    let Some(oldest) = pending.front() else { return slot.await.expect("semaphore is never closed") };
    if let Ok(slot) = tokio::time::timeout_at(oldest.since + CONTENDED_HANDSHAKE_TIMEOUT, slot).await {
        return slot.expect("semaphore is never closed");
    }
    if let Some(oldest) = pending.pop_front().and_then(|oldest| oldest.cancellation.upgrade()) {
        oldest.cancel();
    }
    slots.clone().acquire_owned().await.expect("semaphore is never closed")
}

/// Performs a handshake within the timeout. On failure the client receives a TLS alert.
async fn accept_tls(acceptor: TlsAcceptor, tcp: TcpStream, from: SocketAddr) -> Option<TlsStream<TcpStream>> {
    match tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake(acceptor, tcp)).await {
        Ok(Ok(stream)) => return Some(stream),
        // Nodes and load balancers connect only to see whether they can.
        Ok(Err((error, _))) if error.kind() == std::io::ErrorKind::UnexpectedEof => {
            tracing::debug!(%from, "the client left before the TLS handshake");
        }
        Ok(Err((error, tcp))) => {
            tracing::warn!(%from, %error, "refused: the TLS handshake failed");
            let _ = tokio::time::timeout(ALERT_TIMEOUT, drain_after_alert(tcp)).await;
        }
        Err(_) => tracing::debug!(%from, "TLS handshake timed out"),
    }
    None
}

/// Performs a handshake. On failure it returns the connection with the error.
async fn handshake(
    acceptor: TlsAcceptor,
    tcp: TcpStream,
) -> Result<TlsStream<TcpStream>, (std::io::Error, TcpStream)> {
    if let Err(error) = tcp.set_nodelay(true) {
        return Err((error, tcp));
    }
    acceptor.accept(tcp).into_fallible().await
}

/// Lets the client read the TLS alert. If the socket were closed with unread data, the kernel would
/// reset the connection, and the client might never see the alert.
async fn drain_after_alert(mut tcp: TcpStream) -> std::io::Result<()> {
    tcp.shutdown().await?;
    let mut unread = [0; 4096];
    while tcp.read(&mut unread).await? > 0 {}
    Ok(())
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::pki::{CertificateAuthority, ServingCertificate, TrustedAuthorities};

    pub(crate) fn config_for(
        port: MasterPort,
        certificate: Arc<ServingCertificate>,
        ca: &CertificateAuthority,
    ) -> ServerConfig {
        let trust = TrustedAuthorities::from_pem(ca.certificate()).expect("a CA");
        server_config(&PortTls { port, certificate, trust }).expect("a configuration")
    }

    #[tokio::test]
    async fn masters_of_one_host_share_a_port_but_no_address() {
        let first = bind("a", "127.0.0.1:0").await.expect("bound");
        let port = first.local_addr().expect("bound").port();
        let of_first = extend_to_all_addresses(first);
        assert!(of_first.len() > 1);
        let second = bind("a", &format!("127.0.0.2:{port}")).await.expect("the address is free");
        let of_second = extend_to_all_addresses(second);
        assert_eq!(of_second.len(), 1);
        for taken in ["127.0.0.1", "127.0.0.2"] {
            bind("a", &format!("{taken}:{port}")).await.expect_err(taken);
        }
    }
}
