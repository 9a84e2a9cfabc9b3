//! Opens a connection to a master: TCP, then TLS 1.3 unless the address is plain HTTP. HTTP/2 pings
//! keep it busy, so that the master's silence and the loss of its host are noticed within seconds.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use hyper_util::rt::TokioIo;
#[cfg(target_os = "linux")]
use nix::sys::socket::{setsockopt, sockopt};
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint, Error};
use tower::service_fn;

use crate::failover::silence::{SilenceGuard, SilenceLimit, TICK};
use crate::server::Server;

/// How long to wait for a TCP connection. The kernel retransmits a SYN after a second, so that one lost
/// packet does no harm.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1500);
/// How long the master's kernel may take to acknowledge data. It does so even if the master is overloaded,
/// until the master's receive buffer is full. On other systems, only the [`SilenceLimit`] notices a lost host.
#[cfg(target_os = "linux")]
const ACKNOWLEDGE_TIMEOUT_MS: u32 = 2000;
/// Longer than any [`SilenceLimit`], which decides instead.
const PING_TIMEOUT: Duration = Duration::from_secs(60);
/// Flow control windows of a stream and of a connection.
const STREAM_WINDOW: u32 = 1 << 20;
const CONNECTION_WINDOW: u32 = 4 << 20;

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
) -> BoxFuture<'a, Result<Channel, Error>> {
    Box::pin(async move {
        let endpoint = endpoint(server)?.user_agent(format!("{program}/{}", env!("CARGO_PKG_VERSION")))?;
        let server = server.clone();
        let connector = service_fn(move |_| connect_stream(server.clone(), tls.clone(), limit.clone()));
        endpoint.connect_with_connector(connector).await
    })
}

fn endpoint(server: &Server) -> Result<Endpoint, Error> {
    // The connector performs the TLS handshake, so tonic must see a plain address.
    let address = format!("http://{}", server.to_string().rsplit("//").next().unwrap_or_default());
    let origin = server.to_string().parse().expect("a server address is a valid URI");
    Ok(Endpoint::from_shared(address)?
        .origin(origin)
        .http2_keep_alive_interval(TICK)
        .keep_alive_timeout(PING_TIMEOUT)
        .keep_alive_while_idle(true)
        .max_frame_size(xebec_rpc::MAX_HTTP2_FRAME_BYTES)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW))
}

async fn connect_stream(
    server: Server,
    tls: Arc<ClientConfig>,
    limit: Option<Arc<SilenceLimit>>,
) -> io::Result<TokioIo<Box<dyn ByteStream>>> {
    let tcp = connect_tcp(&server).await?;
    let Some(limit) = limit else {
        return Ok(TokioIo::new(timeout(PING_TIMEOUT, secure(&server, tls, tcp)).await??));
    };
    #[cfg(target_os = "linux")]
    setsockopt(&tcp, sockopt::TcpUserTimeout, &ACKNOWLEDGE_TIMEOUT_MS)?;
    let stream = limit.wait_for(secure(&server, tls, tcp)).await?;
    Ok(TokioIo::new(Box::new(SilenceGuard::new(stream, limit))))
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
