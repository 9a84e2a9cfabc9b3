//! Lets the cluster's DNS servers ask a resolver that listens only on their host's loopback address.
//!
//! The agent names that address in its Node, and gives those pods a [`relay_address`] as their nameserver. The proxy
//! relays for them alone, because a resolver may allow `localhost` more than queries.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use ipnet::IpNet;
use xebec_apimachinery::ip::IpFamily;

use crate::endpoints::{Endpoint, Protocol};
use crate::proxy_node::ProxyNode;
use crate::route_table::ServicePort;

/// The annotation of a Node with the loopback address of its resolver.
pub const HOST_RESOLVER: &str = "xebec.io/host-resolver";
const DNS_PORT: u16 = 53;

/// The address that stands for the host's resolver on every node.
#[must_use]
pub fn relay_address(family: IpFamily) -> IpAddr {
    family.pick(
        Ipv4Addr::new(169, 254, 1, 53).into(),
        Ipv6Addr::new(0xfd78, 0x6562, 0x6563, 0, 0, 0, 0, 0x53).into(),
    )
}

/// The relay's ports, given those of all Services.
pub(crate) fn compile(node: &ProxyNode, services: &[Arc<ServicePort>]) -> Vec<ServicePort> {
    let Some(resolver) = node.host_resolver else { return Vec::new() };
    let of_dns = services.iter().filter(|port| port.name.starts_with("kube-system/kube-dns:"));
    let servers = of_dns.flat_map(|port| port.endpoints.iter().chain(&port.retired)).filter(|it| it.local);
    let clients: Vec<IpNet> = servers.map(|server| server.address.ip().into()).collect();
    // An empty list would allow everybody.
    if clients.is_empty() {
        return Vec::new();
    }
    let port = |protocol: Protocol| ServicePort {
        name: format!("the host's resolver by {}", protocol.name()),
        protocol,
        load_balancer_addresses: vec![SocketAddr::new(relay_address(node.family), DNS_PORT)],
        source_ranges: clients.clone(),
        inside_endpoints: vec![Endpoint { address: SocketAddr::new(resolver, DNS_PORT), local: true }],
        ..ServicePort::default()
    };
    vec![port(Protocol::Udp), port(Protocol::Tcp)]
}
