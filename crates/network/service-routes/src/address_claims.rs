//! Decides which Service serves an address and port that its user chose, by `externalIPs` or
//! through the status of a load balancer.
//!
//! A user who may edit Services in one namespace must not take over the clients of others. Hence
//! the rules:
//! - An address in the networks of pods and ClusterIPs is never served, nor one that is special on
//!   every host.
//! - An address of another host of the cluster is left to that host, as only its proxy knows which
//!   ports are free there. Only pods are served at that of a [peer](crate::peer_ports).
//! - The port of a master belongs to the master, also while it is down.
//! - If several Services name an address and port, the oldest one gets it. A node port counts for
//!   every address, as any may belong to a node.
//! - Host ports, the ingress and the ports that the leader granted to load balancers are open on
//!   all addresses of this node, loopback included. Host ports come before every Service.
//!
//! The proxy's nftables rules protect the sockets of this node itself.

use std::collections::{BTreeSet, HashSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use xebec_apimachinery::ip::is_special;

use crate::endpoints::Protocol;
use crate::host_resolver::relay_address;
use crate::load_balancer::TransportPort;
use crate::peer_ports::PeerPorts;
use crate::proxy_node::ProxyNode;
use crate::route_table::ServicePort;

/// The addresses and ports that are claimed so far.
pub(crate) struct AddressClaims<'a> {
    node: &'a ProxyNode,
    masters: BTreeSet<SocketAddr>,
    other_hosts: BTreeSet<IpAddr>,
    cluster_ips: HashSet<IpAddr>,
    claimed: HashSet<(Protocol, SocketAddr)>,
    node_ports: BTreeSet<(Protocol, u16)>,
    on_all_peers: BTreeSet<TransportPort>,
}

impl<'a> AddressClaims<'a> {
    /// `masters` are the addresses and ports where clients reach the masters. `cluster_ips` are those of all
    /// Services.
    pub(crate) fn new(
        node: &'a ProxyNode,
        masters: BTreeSet<SocketAddr>,
        cluster_ips: HashSet<IpAddr>,
    ) -> Self {
        let hosts = node.node_addresses.iter().copied().chain(masters.iter().map(SocketAddr::ip));
        let other_hosts = hosts.filter(|host| !node.own_addresses.contains(host)).collect();
        Self {
            node,
            masters,
            other_hosts,
            cluster_ips,
            claimed: HashSet::new(),
            node_ports: BTreeSet::new(),
            on_all_peers: BTreeSet::new(),
        }
    }

    /// Removes addresses that belong to others from the port, and claims the rest. Call this for
    /// the oldest Service first. A port with only free ClusterIPs, as most are, stays shared.
    pub(crate) fn claim(&mut self, port: &mut Arc<ServicePort>) {
        let protocol = port.protocol;
        let is_taken = |address: &SocketAddr| self.claimed.contains(&(protocol, *address));
        let has_chosen_addresses =
            !port.external_addresses.is_empty() || !port.load_balancer_addresses.is_empty();
        if has_chosen_addresses || port.addresses.iter().any(is_taken) {
            self.claim_free_addresses(Arc::make_mut(port));
        } else {
            self.claimed.extend(port.addresses.iter().map(|address| (protocol, *address)));
        }
        self.node_ports.extend(port.node_port.map(|number| (protocol, number)));
    }

    fn claim_free_addresses(&mut self, port: &mut ServicePort) {
        let protocol = port.protocol;
        for requested in [&mut port.external_addresses, &mut port.load_balancer_addresses] {
            requested.retain(|address| !self.cluster_ips.contains(&address.ip()));
        }
        port.peer_addresses.clone_from(&port.external_addresses);
        port.peer_load_balancer_addresses.clone_from(&port.load_balancer_addresses);
        for requested in [&mut port.peer_addresses, &mut port.peer_load_balancer_addresses] {
            requested.retain(|address| self.claim_on_peer(protocol, *address));
        }
        for requested in [&mut port.external_addresses, &mut port.load_balancer_addresses] {
            requested.retain(|address| !self.belongs_to_other(protocol, *address));
        }
        for addresses in
            [&mut port.addresses, &mut port.external_addresses, &mut port.load_balancer_addresses]
        {
            addresses.retain(|address| self.claimed.insert((protocol, *address)));
        }
    }

    /// Claims a port on one address of this node, or on all for the unspecified one. Returns where it was free.
    pub(crate) fn claim_on_node(&mut self, protocol: Protocol, requested: SocketAddr) -> Vec<SocketAddr> {
        let own = &self.node.own_addresses;
        let mut addresses = match requested.ip() {
            host if host.is_unspecified() => {
                own.iter().map(|host| SocketAddr::new(*host, requested.port())).collect()
            }
            host if host.is_loopback() || own.contains(&host) => vec![requested],
            _ => Vec::new(),
        };
        addresses.retain(|address| {
            !self.is_master(protocol, *address) && self.claimed.insert((protocol, *address))
        });
        addresses
    }

    /// Claims a port at one address of a peer. Returns whether it was free.
    pub(crate) fn claim_on_peer(&mut self, protocol: Protocol, address: SocketAddr) -> bool {
        let port = TransportPort { number: address.port(), protocol };
        self.node.peers.get(&address.ip()).is_some_and(|peer| !peer.host_sockets.contains(&port))
            && PeerPorts::can_include(port)
            && !self.is_master(protocol, address)
            && !self.node_ports.contains(&(protocol, port.number))
            && !self.on_all_peers.contains(&port)
            && self.claimed.insert((protocol, address))
    }

    /// Claims a port on every peer where it is still free. Returns `false` if another Service has done so.
    pub(crate) fn claim_on_all_peers(&mut self, port: TransportPort) -> bool {
        PeerPorts::can_include(port) && self.on_all_peers.insert(port)
    }

    fn is_master(&self, protocol: Protocol, address: SocketAddr) -> bool {
        protocol == Protocol::Tcp && self.masters.contains(&address)
    }

    fn belongs_to_other(&self, protocol: Protocol, address: SocketAddr) -> bool {
        let host = address.ip();
        is_special(host)
            || host == relay_address(self.node.family)
            || self.node.cluster_networks.iter().any(|network| network.contains(&host))
            || self.other_hosts.contains(&host)
            || self.is_master(protocol, address)
            || self.node_ports.contains(&(protocol, address.port()))
    }
}
