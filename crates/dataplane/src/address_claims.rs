//! Decides which Service serves an address and port that its user chose, by `externalIPs` or
//! through the status of a load balancer.
//!
//! A user who may edit Services in one namespace must not take over the clients of others. Hence
//! the rules:
//! - An address in the networks of pods and ClusterIPs is never served, nor one that is special on
//!   every host.
//! - An address of another host of the cluster is left to that host, as only its proxy knows which
//!   ports are free there.
//! - The port of a master belongs to the master, also while it is down.
//! - If several Services name an address and port, the oldest one gets it. A node port counts for
//!   every address, as any may belong to a node.
//! - Host ports, the ingress and the ports that the leader granted to load balancers are open on
//!   all addresses of this node, loopback included. Host ports come before every Service.
//!
//! The proxy's nftables rules protect the sockets of this node itself.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};

use crate::endpoints::Protocol;
use crate::proxy_node::ProxyNode;
use crate::route_table::ServicePort;

/// The addresses and ports that are claimed so far.
pub(crate) struct AddressClaims<'a> {
    node: &'a ProxyNode,
    masters: BTreeSet<SocketAddrV4>,
    other_hosts: BTreeSet<Ipv4Addr>,
    claimed: BTreeSet<(Protocol, SocketAddrV4)>,
    node_ports: BTreeSet<(Protocol, u16)>,
}

impl<'a> AddressClaims<'a> {
    /// `masters` are the addresses and ports where clients reach the masters.
    pub(crate) fn new(node: &'a ProxyNode, masters: BTreeSet<SocketAddrV4>) -> Self {
        let hosts = node.node_addresses.iter().chain(masters.iter().map(SocketAddrV4::ip));
        let other_hosts = hosts.filter(|host| !node.own_addresses.contains(host)).copied().collect();
        Self { node, masters, other_hosts, claimed: BTreeSet::new(), node_ports: BTreeSet::new() }
    }

    /// Removes addresses that belong to others from the port, and claims the rest. Call this for
    /// the oldest Service first.
    pub(crate) fn claim(&mut self, port: &mut ServicePort) {
        let protocol = port.protocol;
        for requested in [&mut port.external_addresses, &mut port.load_balancer_addresses] {
            requested.retain(|address| !self.belongs_to_other(protocol, *address));
        }
        for addresses in
            [&mut port.addresses, &mut port.external_addresses, &mut port.load_balancer_addresses]
        {
            addresses.retain(|address| self.claimed.insert((protocol, *address)));
        }
        self.node_ports.extend(port.node_port.map(|number| (protocol, number)));
    }

    /// Claims a port on one address of this node, or on all for `0.0.0.0`. Returns where it was free.
    pub(crate) fn claim_on_node(&mut self, protocol: Protocol, requested: SocketAddrV4) -> Vec<SocketAddrV4> {
        let own = &self.node.own_addresses;
        let mut addresses = match requested.ip() {
            &Ipv4Addr::UNSPECIFIED => {
                own.iter().map(|host| SocketAddrV4::new(*host, requested.port())).collect()
            }
            host if host.is_loopback() || own.contains(host) => vec![requested],
            _ => Vec::new(),
        };
        addresses.retain(|address| {
            !self.is_master(protocol, *address) && self.claimed.insert((protocol, *address))
        });
        addresses
    }

    fn is_master(&self, protocol: Protocol, address: SocketAddrV4) -> bool {
        protocol == Protocol::Tcp && self.masters.contains(&address)
    }

    fn belongs_to_other(&self, protocol: Protocol, address: SocketAddrV4) -> bool {
        let host = address.ip();
        is_special_address(*host)
            || self.node.cluster_networks.iter().any(|network| network.contains(host))
            || self.other_hosts.contains(host)
            || self.is_master(protocol, address)
            || self.node_ports.contains(&(protocol, address.port()))
    }
}

/// Whether an address means the host itself, its link, or many hosts at once.
fn is_special_address(address: Ipv4Addr) -> bool {
    address.is_unspecified()
        || address.is_loopback()
        || address.is_link_local()
        || address.is_multicast()
        || address.is_broadcast()
}
