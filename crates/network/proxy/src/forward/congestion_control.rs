//! Keeps BBR off the links to this node's pods. They have no bottleneck to find, and BBR's pacing costs a timer for each packet.
//!
//! A socket that has started with BBR is paced for good. So listeners use the local algorithm, and a client from elsewhere gets
//! the host's after it is accepted.

use std::os::fd::AsFd;

use socket2::SockRef;

/// Every kernel has it, and everybody may use it.
const UNPACED: &str = "reno";

pub(crate) struct CongestionControl {
    host_default: String,
}

impl CongestionControl {
    pub(super) fn from_host() -> Self {
        let name = std::fs::read_to_string("/proc/sys/net/ipv4/tcp_congestion_control").unwrap_or_default();
        Self { host_default: name.trim().to_owned() }
    }

    /// Also on a host without BBR: a predecessor may have opened the listener while the host had it.
    pub(crate) fn set_for_listener(&self, listener: &impl AsFd) {
        set_algorithm(listener, if self.is_paced() { UNPACED } else { &self.host_default });
    }

    pub(super) fn set_for_client(&self, accepted: &impl AsFd, is_local: bool) {
        if self.is_paced() && !is_local {
            set_algorithm(accepted, &self.host_default);
        }
    }

    pub(super) fn set_for_endpoint(&self, unconnected: &impl AsFd, is_local: bool) {
        if self.is_paced() && is_local {
            set_algorithm(unconnected, UNPACED);
        }
    }

    fn is_paced(&self) -> bool {
        self.host_default.starts_with("bbr")
    }
}

fn set_algorithm(socket: &impl AsFd, name: &str) {
    if let Err(error) = SockRef::from(socket).set_tcp_congestion(name.as_bytes()) {
        tracing::debug!(%error, name, "cannot set the congestion control");
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn only_local_clients_lose_the_hosts_algorithm() {
        let control = CongestionControl::from_host();
        let listener = TcpListener::bind("127.0.0.1:0").expect("loopback");
        control.set_for_listener(&listener);
        let [local, remote] = [true, false].map(|is_local| {
            let _client = TcpStream::connect(listener.local_addr().expect("bound")).expect("connected");
            let (accepted, _) = listener.accept().expect("accepted");
            control.set_for_client(&accepted, is_local);
            let name = SockRef::from(&accepted).tcp_congestion().expect("a name");
            String::from_utf8_lossy(&name).trim_end_matches('\0').to_owned()
        });
        assert_eq!(remote, control.host_default);
        assert_eq!(local, if remote.starts_with("bbr") { "reno" } else { &remote });
    }
}
