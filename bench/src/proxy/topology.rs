//! The network of the proxy benchmark: `client` (10.60.0.2), `node` (10.60.0.1,
//! 10.61.0.1, and 10.98.0.21 toward the masters), `server` (10.61.0.2).

use anyhow::Result;

use crate::hosts::{self, run};

pub(crate) const IPERF_PORT: u16 = 5201;
pub(crate) const HTTP_PORT: u16 = 8080;
pub(crate) const ECHO_PORT: u16 = 9000;
pub(crate) const IDLE_PORT: u16 = 9001;
/// All ports that the server listens on.
pub(crate) const PORTS: [u16; 4] = [IPERF_PORT, HTTP_PORT, ECHO_PORT, IDLE_PORT];

/// The server's own address, which bypasses all proxies.
pub(crate) fn server_address(port: u16) -> String {
    format!("10.61.0.2:{port}")
}

/// Creates the hosts and routes the client to the server through the node.
pub(crate) fn create() -> Result<()> {
    hosts::create(&["client", "node", "server"])?;
    hosts::connect_to_masters("node", "10.98.0.21")?;
    for (host, network) in [("client", "10.60.0"), ("server", "10.61.0")] {
        run(&format!("ip -n node link add xbc{host} type veth peer name eth0 netns {host}"))?;
        run(&format!("ip -n node addr add {network}.1/24 dev xbc{host}"))?;
        run(&format!("ip -n node link set xbc{host} up"))?;
        run(&format!("ip -n {host} addr add {network}.2/24 dev eth0"))?;
        run(&format!("ip -n {host} link set eth0 up"))?;
        run(&format!("ip -n {host} route add default via {network}.1"))?;
    }
    hosts::run_on("node", || std::fs::write("/proc/sys/net/ipv4/ip_forward", "1"))??;
    // The proxy connects from the client's address with the ports below these.
    hosts::run_on("client", || std::fs::write("/proc/sys/net/ipv4/ip_local_port_range", "30000 65535"))??;
    hosts::run_on("client", || std::fs::write("/proc/sys/net/ipv4/tcp_tw_reuse", "1"))??;
    hosts::run_on("node", || std::fs::write("/proc/sys/net/ipv4/ip_local_port_range", "10240 65535"))??;
    // Several paths reach the server from the node's address, each with other TCP timestamps. A socket that one
    // leaves in TIME_WAIT would reject the SYN of the next.
    hosts::run_on("server", || std::fs::write("/proc/sys/net/ipv4/tcp_max_tw_buckets", "0"))??;
    Ok(())
}
