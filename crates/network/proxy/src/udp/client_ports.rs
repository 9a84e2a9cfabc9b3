//! Decides which flows reach their endpoint from the client's own port.
//!
//! Some servers, such as those of TFTP, answer from a new socket to the port that they saw. That answer passes by the
//! proxy, so the port must be the client's. But the flow's socket then has that port on the host, and gets all that the
//! endpoint's port sends to it.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};

use xebec_netlink::pod_tunnel;

use super::FlowKey;

const FIRST_UNPRIVILEGED_PORT: u16 = 1024;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct FlowEnds {
    client: SocketAddr,
    endpoint: SocketAddr,
}

/// The flows that have their client's port. Two with the same ends could not tell their replies apart.
#[derive(Clone, Default)]
pub(super) struct ClientPorts(Arc<Mutex<HashSet<FlowEnds>>>);

/// The right to use a client's port, until it is dropped.
pub(super) struct ClientPortClaim {
    ends: FlowEnds,
    all: ClientPorts,
}

impl ClientPorts {
    /// Returns `None` if the flow must take another port.
    pub(super) fn claim(&self, key: FlowKey, endpoint: SocketAddr) -> Option<ClientPortClaim> {
        let port = key.client.port();
        let is_for_host =
            port < FIRST_UNPRIVILEGED_PORT || [pod_tunnel::PORT, pod_tunnel::WIREGUARD_PORT].contains(&port);
        // A client that sends from the server's port is its peer, and may talk to it directly from the same socket.
        let is_peer = port == endpoint.port() || port == key.destination.port();
        if is_for_host || is_peer {
            return None;
        }
        let ends = FlowEnds { client: key.client, endpoint };
        let is_free = self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(ends);
        is_free.then(|| ClientPortClaim { ends, all: self.clone() })
    }
}

impl Drop for ClientPortClaim {
    fn drop(&mut self) {
        self.all.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.ends);
    }
}
