//! Opens a connection to a master: TCP, then TLS 1.3 unless the address is plain HTTP. HTTP/2 pings
//! keep it busy, so that the master's silence and the loss of its host are noticed within seconds.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
#[cfg(target_os = "linux")]
use nix::sys::socket::{setsockopt, sockopt};
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::failover::http2_connection::{Http2Connection, PING_TIMEOUT};
use crate::failover::ping_pace::PingPace;
use crate::failover::silence::{SilenceGuard, SilenceLimit};
use crate::server::Server;

/// How long to wait for a TCP connection. The kernel retransmits a SYN after a second, so that one lost
/// packet does no harm.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1500);
/// How long the master's kernel may take to acknowledge data. It does so even if the master is overloaded,
/// until the master's receive buffer is full. On other systems, only the [`SilenceLimit`] notices a lost host.
#[cfg(target_os = "linux")]
const ACKNOWLEDGE_TIMEOUT_MS: u32 = 2000;

trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

/// Connects, and returns when the connection is established. Without a limit, only [`PING_TIMEOUT`] ends it.
///
/// Without the box, every crate that makes a request would compile the HTTP/2 client again.
pub(super) fn connect<'a>(
    server: &'a Server,
    program: &'a str,
    tls: Arc<ClientConfig>,
    limit: Option<Arc<SilenceLimit>>,
    pace: PingPace,
) -> BoxFuture<'a, io::Result<Http2Connection>> {
    Box::pin(async move {
        Http2Connection::open(connect_stream(server, tls, limit).await?, server, program, pace).await
    })
}

async fn connect_stream(
    server: &Server,
    tls: Arc<ClientConfig>,
    limit: Option<Arc<SilenceLimit>>,
) -> io::Result<Box<dyn ByteStream>> {
    let tcp = connect_tcp(server).await?;
    let Some(limit) = limit else {
        return timeout(PING_TIMEOUT, secure(server, tls, tcp)).await?;
    };
    #[cfg(target_os = "linux")]
    setsockopt(&tcp, sockopt::TcpUserTimeout, &ACKNOWLEDGE_TIMEOUT_MS)?;
    let stream = limit.wait_for(secure(server, tls, tcp)).await?;
    Ok(Box::new(SilenceGuard::new(stream, limit)))
}

async fn secure(server: &Server, tls: Arc<ClientConfig>, tcp: TcpStream) -> io::Result<Box<dyn ByteStream>> {
    if server.is_plain() {
        return Ok(Box::new(tcp));
    }
    let name = ServerName::try_from(server.tls_name.as_deref().unwrap_or(server.host()).to_owned())
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
    Ok(Box::new(TlsConnector::from(tls).connect(name, tcp).await?))
}

async fn connect_tcp(server: &Server) -> io::Result<TcpStream> {
    let tcp = timeout(CONNECT_TIMEOUT, TcpStream::connect((server.host(), server.port()))).await;
    let tcp = tcp.map_err(|_| io::Error::new(io::ErrorKind::TimedOut, "timed out connecting"))??;
    tcp.set_nodelay(true)?;
    Ok(tcp)
}
