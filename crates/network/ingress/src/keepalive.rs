//! Detects dead peers. A power failure closes no connection, and an idle one, as most WebSockets
//! are, would stay open forever.

use std::os::fd::AsFd;

use nix::sys::socket::{setsockopt, sockopt};

/// How long a connection may be idle before the kernel sends a probe.
const IDLE_SECONDS: u32 = 60;
/// The interval of further probes.
const PROBE_SECONDS: u32 = 10;
/// How many unanswered probes close the connection.
const PROBES: u32 = 3;

/// Enables keepalive probes. Accepted sockets inherit them from their listener.
pub(crate) fn enable_keepalive(socket: &impl AsFd) {
    let set = || {
        setsockopt(socket, sockopt::KeepAlive, &true)?;
        setsockopt(socket, sockopt::TcpKeepIdle, &IDLE_SECONDS)?;
        setsockopt(socket, sockopt::TcpKeepInterval, &PROBE_SECONDS)?;
        setsockopt(socket, sockopt::TcpKeepCount, &PROBES)
    };
    if let Err(error) = set() {
        tracing::debug!(%error, "cannot enable TCP keepalive");
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use nix::sys::socket::getsockopt;

    use super::*;
    use crate::downstream::listener::bind;
    use crate::upstream::endpoint_connections::{connect_timeout, open};

    #[tokio::test]
    async fn keepalive_is_enabled_on_both_sides() {
        let listener = bind(SocketAddr::from(([127, 0, 0, 1], 0))).expect("a free port");
        let address = listener.local_addr().expect("bound");
        let endpoint = open(address, connect_timeout(0)).await.expect("the server is listening");
        let (client, _) = listener.accept().await.expect("a client");
        for stream in [endpoint, client] {
            assert_eq!(getsockopt(&stream, sockopt::KeepAlive), Ok(true));
            assert_eq!(getsockopt(&stream, sockopt::TcpKeepIdle), Ok(IDLE_SECONDS));
        }
    }
}
