//! Finds out whether an endpoint still lives, once the cluster has begun to give it up. Before that, lost packets end
//! a connection no sooner than without a proxy.
//!
//! `TCP_USER_TIMEOUT` does not fit: it also closes connections to an endpoint that is alive but
//! keeps its window closed. Such an endpoint answers window probes, and may keep its window closed
//! as long as it likes (RFC 9293, 3.8.6.1).

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

use nix::sys::socket::{setsockopt, sockopt};

use super::socket_state::read_tcp_info;
use crate::forward::upstream::set_tcp_options;

/// How often a connection is checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// After this many checks, the endpoint counts as alive.
const CHECKS: usize = 12;
/// The minimum time without an acknowledgment before an endpoint counts as dead.
const DEAD_AFTER_MS: u32 = 2_000;
/// The minimum number of unanswered retransmissions or window probes for a dead endpoint.
const MIN_UNANSWERED: u8 = 3;

/// The kernel's view of a connection (`TCP_INFO`).
#[derive(Clone, Copy, Debug, Default)]
struct ConnectionHealth {
    /// Time since the last acknowledgment.
    silent_ms: u32,
    /// Unanswered retransmissions of the same data.
    retransmits: u8,
    /// Unanswered probes of a closed window.
    probes: u8,
}

impl ConnectionHealth {
    fn from_socket(stream: &impl AsFd) -> io::Result<Self> {
        let info = read_tcp_info(stream)?;
        let retransmits = info.tcpi_retransmits;
        let probes = info.tcpi_probes;
        Ok(Self { silent_ms: info.tcpi_last_ack_recv, retransmits, probes })
    }

    fn is_dead(self) -> bool {
        self.silent_ms >= DEAD_AFTER_MS && self.retransmits.max(self.probes) >= MIN_UNANSWERED
    }
}

/// Probes the peer every second for a while.
pub(crate) async fn is_dead(socket: OwnedFd) -> io::Result<bool> {
    let socket = ProbingSocket(socket);
    setsockopt(&socket.0, sockopt::TcpKeepInterval, &1)?;
    setsockopt(&socket.0, sockopt::TcpKeepIdle, &1)?;
    for _ in 0..CHECKS {
        tokio::time::sleep(CHECK_INTERVAL).await;
        if ConnectionHealth::from_socket(&socket.0)?.is_dead() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns to the usual probes when it is dropped.
struct ProbingSocket(OwnedFd);

impl Drop for ProbingSocket {
    fn drop(&mut self) {
        set_tcp_options(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_peer_is_dead_only_after_unanswered_retransmits_or_probes() {
        let cases = [
            ("an idle peer", 3_600_000, 0, 0, false),
            ("the first probe after a long pause", 60_000, 0, 1, false),
            ("a closed window with answered probes", 100, 0, 0, false),
            ("a lossy path", 1_900, 5, 0, false),
            ("unacknowledged retransmissions", 15_000, 3, 0, true),
            ("a closed window with unanswered probes", 15_000, 0, 3, true),
        ];
        for (case, silent_ms, retransmits, probes, is_dead) in cases {
            assert_eq!(ConnectionHealth { silent_ms, retransmits, probes }.is_dead(), is_dead, "{case}");
        }
    }

    /// The peer's kernel answers although no process reads.
    #[tokio::test]
    async fn a_full_connection_is_not_dead() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
        let client = TcpStream::connect(listener.local_addr().expect("bound")).await.expect("connected");
        let (_server, _) = listener.accept().await.expect("accepted");
        while client.try_write(&[0; 1 << 16]).is_ok() {}
        let health = ConnectionHealth::from_socket(&client).expect("the socket option is readable");
        assert!(health.silent_ms < DEAD_AFTER_MS && !health.is_dead(), "{health:?}");
    }
}
