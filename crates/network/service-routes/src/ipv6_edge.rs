//! Opens a node's published ports on its IPv6 addresses too, in a cluster that has only IPv4.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use crate::proxy_node::ProxyNode;
use crate::route_table::ServicePort;

/// The annotation of a Node that does so.
pub const PUBLISHES_IPV6: &str = "xebec.io/publishes-ipv6";

/// Derives the routes of IPv6 from those of IPv4. They keep their endpoints.
#[must_use]
pub fn compile(ipv4_ports: &[Arc<ServicePort>], ipv6_node: &ProxyNode) -> Vec<Arc<ServicePort>> {
    // A port that is open on all addresses of the node is open on loopback and on another one.
    let on_all = |addresses: &[SocketAddr]| match addresses.iter().find(|address| address.ip().is_loopback())
    {
        Some(open) if addresses.len() > 1 => {
            ipv6_node.own_addresses.iter().map(|own| SocketAddr::new(*own, open.port())).collect()
        }
        _ => Vec::new(),
    };
    let is_open = |port: &ServicePort| {
        port.node_port.is_some()
            || !port.external_addresses.is_empty()
            || !port.load_balancer_addresses.is_empty()
    };
    let ports = ipv4_ports.iter().filter(|port| is_open(port)).map(|port| ServicePort {
        addresses: Vec::new(),
        external_addresses: on_all(&port.external_addresses),
        load_balancer_addresses: on_all(&port.load_balancer_addresses),
        pool_addresses: Vec::new(),
        peer_addresses: Vec::new(),
        peer_load_balancer_addresses: Vec::new(),
        peer_port: None,
        ..ServicePort::clone(port)
    });
    ports.filter(is_open).map(Arc::new).collect()
}

/// The address under which an endpoint and its policies see a client. A client with IPv6 gets one in the reserved range
/// 240.0.0.0/5, by its /64. The node's address would let it pass every rule that trusts the own network.
#[must_use]
pub fn client_as_seen_by(endpoint: IpAddr, client: IpAddr) -> IpAddr {
    match (endpoint, client) {
        (IpAddr::V4(_), IpAddr::V6(client)) if !client.is_loopback() => {
            let network = (client.to_bits() >> 64) as u64;
            // Fibonacci hashing: the 27 highest bits of the product depend on all bits of the network.
            let hash = network.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 37;
            Ipv4Addr::from_bits(0xf000_0000 | hash as u32).into()
        }
        _ => client,
    }
}
