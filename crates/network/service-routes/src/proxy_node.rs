//! The node that a route table is compiled for, and the hosts around it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Json};
use xebec_model::{node, node_address, object};

use crate::host_port_routes::HostPortRoute;
use crate::host_resolver::HOST_RESOLVER;
use crate::ipv6_edge::PUBLISHES_IPV6;
use crate::peer_ports::PeerPorts;
use crate::service_pods::ZONE_LABEL;

/// What a proxy knows of its node and cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProxyNode {
    /// The name of the Node. If it is empty, no endpoint counts as local.
    pub name: String,
    /// Its zone, or nothing.
    pub zone: String,
    /// The family of all addresses here, and of the routes.
    pub family: IpFamily,
    /// The networks of pods and ClusterIPs.
    pub cluster_networks: Vec<IpNet>,
    /// The addresses of the node's interfaces.
    pub own_addresses: BTreeSet<IpAddr>,
    /// The addresses of all Nodes, including this one.
    pub node_addresses: BTreeSet<IpAddr>,
    /// The network of this node's pods.
    pub pod_range: Option<IpNet>,
    /// The host ports of this node's pods. Of two that overlap, the first one counts.
    pub host_ports: Vec<HostPortRoute>,
    /// The addresses of other nodes that this proxy serves to its pods.
    pub peers: BTreeMap<IpAddr, PeerPorts>,
    /// The loopback address of [the host's resolver](crate::host_resolver), of either family.
    pub host_resolver: Option<IpAddr>,
}

impl ProxyNode {
    /// Finds the peers among all nodes, including this one.
    #[must_use]
    pub fn with_peers<'a>(self, nodes: impl IntoIterator<Item = &'a NodeNetwork>) -> Self {
        let all = nodes.into_iter().flat_map(|node| node.as_peer.clone()).filter(|(address, _)| {
            self.family.has(*address) && !self.cluster_networks.iter().any(|it| it.contains(address))
        });
        let peers = all.filter(|(address, _)| !self.own_addresses.contains(address)).collect();
        Self { peers, ..self }
    }

    /// The addresses of all hosts: those in the status of Nodes, and all interfaces of this node.
    #[must_use]
    pub fn host_addresses(&self) -> BTreeSet<IpAddr> {
        &self.node_addresses | &self.own_addresses
    }
}

/// The parts of a Node that proxies use.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeNetwork {
    /// Its zone, or nothing.
    pub zone: String,
    /// The addresses in its status.
    pub addresses: BTreeSet<IpAddr>,
    /// The networks of its pods.
    pub pod_ranges: Vec<IpNet>,
    /// The host ports of its pods.
    pub host_ports: Vec<HostPortRoute>,
    /// What the proxies of other nodes need to serve its addresses.
    #[serde(default)]
    pub as_peer: BTreeMap<IpAddr, PeerPorts>,
    /// Whether it has an [edge for IPv6](crate::ipv6_edge).
    #[serde(default)]
    pub publishes_ipv6: bool,
    /// The address of its resolver, if that is on loopback.
    pub host_resolver: Option<IpAddr>,
}

impl NodeNetwork {
    /// The fields that [`Self::from_node`] reads.
    pub const FIELDS: [Field<Object, Json>; 5] = [
        object::metadata::LABELS.untyped(),
        object::metadata::ANNOTATIONS.untyped(),
        node::spec::POD_CIDR.untyped(),
        node::spec::POD_CIDRS.untyped(),
        node::status::ADDRESSES.untyped(),
    ];

    /// Extracts the parts.
    #[must_use]
    pub fn from_node(node: &Object) -> Self {
        let addresses = node::status::ADDRESSES.get(node);
        let ranges =
            std::iter::once(node::spec::POD_CIDR.get(node)).chain(node::spec::POD_CIDRS.get(node).skip(1));
        Self {
            addresses: addresses
                .filter_map(|address| node_address::ADDRESS.get(address).parse().ok())
                .collect(),
            pod_ranges: ranges.filter_map(|text| text.parse().ok()).collect(),
            host_ports: HostPortRoute::for_node(node),
            as_peer: PeerPorts::for_node(node),
            publishes_ipv6: node.annotation(PUBLISHES_IPV6) == Some("true"),
            host_resolver: node
                .annotation(HOST_RESOLVER)
                .and_then(|text| text.parse().ok())
                .filter(IpAddr::is_loopback),
            zone: object::metadata::LABELS.get(node).text(ZONE_LABEL).to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::endpoints::Protocol;

    /// A proxy that restarts without masters reads it from its saved copy.
    #[test]
    fn node_network_survives_saving() {
        let address = |text: &str| text.parse().expect("an address");
        let route = HostPortRoute {
            protocol: Protocol::Udp,
            host: address("0.0.0.0:53"),
            pod: address("10.42.1.2:5353"),
        };
        let network = NodeNetwork {
            addresses: [IpAddr::from([192, 0, 2, 1])].into(),
            zone: String::new(),
            pod_ranges: vec!["10.42.1.0/24".parse().expect("a network")],
            host_ports: vec![route],
            publishes_ipv6: false,
            host_resolver: None,
            as_peer: [(IpAddr::from([192, 0, 2, 1]), PeerPorts::default())].into(),
        };
        let saved = serde_json::to_string(&network).expect("it is saved");
        assert_eq!(serde_json::from_str::<NodeNetwork>(&saved).expect("it is read"), network);
    }
}
