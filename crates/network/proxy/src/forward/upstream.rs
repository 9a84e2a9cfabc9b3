//! Connects to endpoints, and sets the socket options that all connections share.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::ops::Range;
use std::os::fd::AsFd;
use std::time::Duration;

use nix::sys::socket::{setsockopt, sockopt};
use rand::RngExt as _;
use socket2::Type;
use tokio::net::{TcpSocket, TcpStream};
use xebec_apimachinery::ip::IpFamily;

use super::{CongestionControl, SourceAddress};
use crate::routes::Backend;
use crate::transparent_socket::open_socket;

/// How long to wait for an endpoint when others remain to be tried.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1500);
/// How long to wait for the last endpoint. A busy endpoint drops SYNs when its backlog is full; the
/// kernel retransmits after one, three and seven seconds.
const LAST_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a peer may be idle before the kernel sends keepalive probes.
const IDLE_SECONDS: u32 = 120;
/// Source ports for connections that use a client's address. They lie below the ports that the
/// client's own kernel picks (`ip_local_port_range`): neither kernel knows the other's connections,
/// and two with the same port and endpoint would break each other.
const CLIENT_SOURCE_PORTS: Range<u16> = 1024..30_000;
/// How many source ports to try.
const MAX_PORT_ATTEMPTS: usize = 8;
/// A silent peer has 15 minutes, as long as the kernel repeats data.
const PROBE_SECONDS: u32 = 30;
const PROBES: u32 = 30;

/// How long to wait for an endpoint, given how many remain to be tried after it.
pub(super) fn connect_timeout(remaining_attempts: usize) -> Duration {
    if remaining_attempts == 0 { LAST_CONNECT_TIMEOUT } else { CONNECT_TIMEOUT }
}

/// Connects within `connect_timeout`. A connection from the client's address gets a random port, and the kernel
/// applies the client's policies to it. The kernel cannot do that for one from the node's address, so `is_allowed` is
/// asked first.
pub(super) async fn connect(
    backend: &Backend,
    source: SourceAddress,
    is_allowed: impl FnOnce() -> bool,
    connect_timeout: Duration,
    congestion_control: &CongestionControl,
) -> io::Result<TcpStream> {
    let connecting = connect_from(backend, source, is_allowed, congestion_control);
    let stream = tokio::time::timeout(connect_timeout, connecting).await.map_err(io::Error::from)??;
    set_tcp_options(&stream);
    Ok(stream)
}

async fn connect_from(
    backend: &Backend,
    source: SourceAddress,
    is_allowed: impl FnOnce() -> bool,
    congestion_control: &CongestionControl,
) -> io::Result<TcpStream> {
    let endpoint = backend.endpoint.address;
    let connect = |socket: TcpSocket| {
        congestion_control.set_for_endpoint(&socket, backend.endpoint.local);
        socket.connect(endpoint)
    };
    if let SourceAddress::Client(address) = source {
        for _ in 0..MAX_PORT_ATTEMPTS {
            let port = rand::rng().random_range(CLIENT_SOURCE_PORTS);
            let connected = match open_from_client_address(SocketAddr::new(address, port)) {
                Ok(socket) => connect(socket).await,
                Err(error) => Err(error),
            };
            match connected {
                // The port is in use by a listener of this host or by another connection to this
                // endpoint.
                Err(error) if matches!(error.kind(), ErrorKind::AddrInUse | ErrorKind::AddrNotAvailable) => {}
                outcome => return outcome,
            }
        }
        tracing::debug!(%endpoint, "cannot preserve the client's address: no free source port");
    }
    if !is_allowed() {
        return Err(ErrorKind::PermissionDenied.into());
    }
    connect(open(endpoint, source.is_transparent())?).await
}

fn open(address: SocketAddr, is_transparent: bool) -> io::Result<TcpSocket> {
    Ok(TcpSocket::from_std_stream(
        open_socket(IpFamily::of(address.ip()), Type::STREAM, is_transparent)?.into(),
    ))
}

/// A socket bound to a client's address. Others may share the port if they connect elsewhere.
fn open_from_client_address(source: SocketAddr) -> io::Result<TcpSocket> {
    let socket = open(source, true)?;
    socket.set_reuseaddr(true)?;
    socket.bind(source)?;
    Ok(socket)
}

/// Disables Nagle's algorithm and enables keepalive probes. Accepted sockets inherit both from
/// their listener.
pub(crate) fn set_tcp_options(stream: &impl AsFd) {
    let set = || {
        setsockopt(stream, sockopt::TcpNoDelay, &true)?;
        setsockopt(stream, sockopt::KeepAlive, &true)?;
        setsockopt(stream, sockopt::TcpKeepIdle, &IDLE_SECONDS)?;
        setsockopt(stream, sockopt::TcpKeepInterval, &PROBE_SECONDS)?;
        setsockopt(stream, sockopt::TcpKeepCount, &PROBES)
    };
    if let Err(error) = set() {
        tracing::debug!(%error, "cannot set TCP_NODELAY and keepalive");
    }
}

/// Whole milliseconds.
pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, SocketAddr};

    use nix::sys::socket::getsockopt;
    use tokio::net::TcpListener;
    use xebec_service_routes::Endpoint;
    use xebec_tests::skips::root_or_skip;

    use super::*;

    /// `TCP_USER_TIMEOUT` would close a connection whose endpoint keeps its window closed.
    #[tokio::test]
    async fn a_closed_window_never_times_out() {
        if !root_or_skip("a transparent socket") {
            return;
        }
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
        let port = listener.local_addr().expect("bound").port();
        let address = SocketAddr::new(IpAddr::from([127, 0, 0, 1]), port);
        let backend = Backend::new(Endpoint { address, local: true });
        let stream =
            connect(&backend, SourceAddress::Node, || true, CONNECT_TIMEOUT, &CongestionControl::from_host())
                .await
                .expect("connected");
        assert_eq!(getsockopt(&stream, sockopt::TcpUserTimeout), Ok(0));
        assert_eq!(getsockopt(&stream, sockopt::KeepAlive), Ok(true));
    }
}
